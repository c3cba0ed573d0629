package main

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestFind(t *testing.T) {
	t.Parallel()
	tooLong := "// " + strings.Repeat("ä", 138)
	for statement, want := range map[string][]kind{
		"_ = a && b && c":             nil,
		"_ = a && b && c && d":        {manyTerms},
		"_ = a && !(b && (c || d))":   {manyTerms},
		"_ = a && f(b && c && d)":     nil,
		"_ = a || b && c":             {mixed},
		"_ = a || (b && c)":           nil,
		"if v, ok := f(); ok {}":      nil,
		"if err = f(); err != nil {}": nil,
		"if n++; n > 3 {}":            {busyHead},
		"switch f(); a {}":            {busyHead},
		"a, b = 1, 2":                 {assignments},
		"a, b = f()":                  nil,
		"a, b = b, a":                 nil,
		"for a, b := 0, 1; ; {}":      nil,
		tooLong:                       {long},
		tooLong[:len(tooLong)-2]:      nil,
	} {
		found, err := find("x.go", []byte("package x\nfunc _() {\n"+statement+"\n}"))
		if err != nil {
			t.Fatal(err)
		}
		var got []kind
		for _, f := range found {
			got = append(got, f.kind)
		}
		if !slices.Equal(got, want) {
			t.Errorf("find(%q) = %v, want %v", statement, got, want)
		}
	}
}

func TestAnOlderFileMayOnlyGetBetter(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) {
		t.Helper()
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	hardLines := func(n int) { write("x.go", "package x\n"+strings.Repeat("var _ = a || b && c\n", n)) }
	var out strings.Builder
	check := func(update bool) error { return run(&out, []string{"."}, "known", update) }
	write("known", "2 x.go\n")

	hardLines(2)
	if err := check(false); err != nil {
		t.Errorf("as many as known: %v", err)
	}
	hardLines(3)
	if err := check(true); err == nil || !strings.Contains(out.String(), "x.go:4: && is mixed") {
		t.Errorf("one more: error %v and output %q, want both, also with -update", err, out.String())
	}
	hardLines(1)
	if err := check(false); err == nil {
		t.Error("one fewer: no error, so that the next change could add one")
	}
	if err := check(true); err != nil {
		t.Errorf("one fewer, with -update: %v", err)
	}
	if known, _ := os.ReadFile("known"); string(known) != "1 x.go\n" {
		t.Errorf("known = %q, want 1", known)
	}
}
