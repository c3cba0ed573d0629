package display

import (
	"os/exec"
	"strings"
	"testing"
	"unicode/utf8"
)

var words = []string{
	"SQL01", "", "SQL 01", "DBA's ‘new’ SQL", "it's", `a'b"c$d`, "‘", "’x‚y‛", `C:\x y`, "$(touch x)", "`x`", "a;b", "-x", "a\nb", "#x", "~", "@x", "x!y's",
}

// literal parses a string in single quotes as PowerShell does; rest is the text after it.
func literal(s string) (value, rest string) {
	quote := func(r rune) bool { return strings.ContainsRune("'‘’‚‛", r) }
	runes := []rune(s)
	for n := 1; n < len(runes); n++ {
		if quote(runes[n]) {
			if n+1 == len(runes) || !quote(runes[n+1]) {
				return value, string(runes[n+1:])
			}
			n++
		}
		value += string(runes[n])
	}
	return value, "no end"
}

func TestPowerShell(t *testing.T) {
	t.Parallel()
	for _, w := range words {
		if got, rest := literal(PowerShell(w)); got != w || rest != "" {
			t.Errorf("PowerShell reads %s as %q and then %q, want %q", PowerShell(w), got, rest, w)
		}
	}
}

func TestShell(t *testing.T) {
	t.Parallel()
	sh, err := exec.LookPath("sh")
	if err != nil {
		t.Skip("no POSIX shell")
	}
	for _, w := range words {
		cmd := exec.CommandContext(t.Context(), sh)
		cmd.Stdin = strings.NewReader("printf '%s|' " + Shell(w)) // on Windows, an argument would be quoted and parsed once more
		out, err := cmd.Output()
		if string(out) != w+"|" || err != nil {
			t.Errorf("sh reads %s as %q, %v, want %q", Shell(w), out, err, w)
		}
	}
	for w, want := range map[string]string{"hv-cl1/SQL01": "hv-cl1/SQL01", "SQL 01": "'SQL 01'", "DBA's SQL": `"DBA's SQL"`} {
		if got := Shell(w); got != want {
			t.Errorf("Shell(%q) = %s, want %s, which PowerShell reads alike", w, got, want)
		}
	}
}

func TestCut(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		s       string
		maximum int
		want    string
	}{
		{"abc", 3, "abc"}, {"abcd", 3, "abc…"}, {"Zürich", 2, "Z…"}, {"仮想マシン", 7, "仮想…"}, {"cafe\u0301s", 4, "caf…"}, {"x", 0, "…"}, {"\x80\x80\x80", 2, "…"},
	} {
		if got := Cut(tc.s, tc.maximum); got != tc.want || !utf8.ValidString(got) {
			t.Errorf("Cut(%q, %d) = %q, want %q", tc.s, tc.maximum, got, tc.want)
		}
	}
}

func TestLine(t *testing.T) {
	t.Parallel()
	for s, want := range map[string]string{
		"仮想 Zürich":                   "仮想 Zürich",
		"a\r\nINC-2\thealed":          "a  INC-2 healed",
		"\x1b[2Jx\u009b1m\x00\u202ey": "\uFFFD[2Jx\uFFFD1m\uFFFD\uFFFDy",
		"\xff":                        "\uFFFD",
	} {
		if got := Line(s); got != want {
			t.Errorf("Line(%q) = %q, want %q", s, got, want)
		}
	}
}
