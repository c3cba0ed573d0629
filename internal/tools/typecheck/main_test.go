package main

import (
	"os"
	"strings"
	"testing"
)

func TestAFunctionThatOnePlatformLacks(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, text := range map[string]string{
		"go.mod":     "module example\n",
		"a.go":       "package a\nimport \"math/bits\"\nvar N = bits.Len(size())\n",
		"a_amd64.go": "package a\nfunc size() uint { return 8 }\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := check("windows", "amd64", []string{"."}); err != nil {
		t.Errorf("amd64: %v", err)
	}
	if err := check("windows", "arm64", []string{"."}); err == nil || !strings.Contains(err.Error(), "undefined: size") {
		t.Errorf("arm64: %v, want undefined: size", err)
	}
	if err := os.WriteFile("a_test.go", []byte("package a\nimport \"syscall\"\nfunc stop() { syscall.Kill(1, 9) }\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := check("windows", "amd64", []string{"."}); err == nil || !strings.Contains(err.Error(), "undefined: syscall.Kill") {
		t.Errorf("a test for Linux: %v, want undefined: syscall.Kill", err)
	}
}
