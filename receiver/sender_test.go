package receiver

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestNothingElseCanSendACommand reads the sources: commands can be sent in one way only, by Step's Send effect, the driver,
// the site, and the typed command of package cluster. The exception is "hypervigilctl conformance": an operator names the VM
// that it may change twice, and no safety check runs.
func TestNothingElseCanSendACommand(t *testing.T) {
	t.Parallel()
	// Each name may be called in these files only. The lab has functions with the same names.
	const conformance, ended = "internal/setup/conformance/changes.go", "internal/setup/conformance/process.go"
	allowed := map[string][]string{
		"StartService":     {"internal/gateway/command.go", ended},
		"StopService":      {"internal/gateway/command.go"},
		"TerminateProcess": {"internal/gateway/command.go", ended},
		"ResetVM":          {"internal/gateway/command.go", conformance},
		"InjectNMI":        {"internal/gateway/command.go"},
		"RebootGuest":      {"internal/gateway/command.go"},
		"Invoke":           {"internal/clients/wmi/command.go", "internal/clients/wmi/group.go", conformance},
		"Do":               {"receiver/driver.go", "receiver/gateway.go"},
	}
	callers := map[string][]string{}
	err := filepath.WalkDir("..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel := filepath.ToSlash(strings.TrimPrefix(path, ".."+string(filepath.Separator)))
		switch {
		case d.IsDir() && (rel == "internal/lab" || rel == "internal/lab/simulate" || rel == "build" || strings.HasPrefix(d.Name(), ".git")):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(rel, ".go") || strings.HasSuffix(rel, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, imported := range file.Imports {
			if strings.HasSuffix(strings.Trim(imported.Path.Value, `"`), "/internal/setup/conformance") && rel != "internal/ui/ctl/conformance.go" {
				t.Errorf("%s imports internal/setup/conformance, whose commands have no safety checks; only hypervigilctl conformance may", rel)
			}
		}
		ast.Inspect(file, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok {
				return true
			}
			s, ok := call.Fun.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			name := s.Sel.Name
			if name == "Do" && len(call.Args) < 3 {
				return true // of an HTTP client or a sync.Once
			}
			if _, watched := allowed[name]; watched && !slices.Contains(callers[name], rel) {
				callers[name] = append(callers[name], rel)
			}
			return true
		})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range allowed {
		got := callers[name]
		slices.Sort(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s is called in %v, want in %v alone", name, got, want)
		}
	}
}
