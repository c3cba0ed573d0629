package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestOnlyGuardsCompareTheirCodes: elsewhere, the numbers, reasons and sentences of safety checks are labels. What they mean is asked of
// guard.Verdict.Means, so that a new check or reason needs no change of pages, metrics and decisions.
func TestOnlyGuardsCompareTheirCodes(t *testing.T) {
	t.Parallel()
	set := token.NewFileSet()
	err := filepath.WalkDir(root, func(file string, d fs.DirEntry, err error) error {
		if err != nil || !d.IsDir() {
			return err
		}
		if d.Name() == "guard" || d.Name() == "build" || strings.HasPrefix(d.Name(), ".") && d.Name() != ".." {
			return fs.SkipDir
		}
		files, err := filepath.Glob(filepath.Join(file, "*.go"))
		if err != nil {
			return err
		}
		var parsed []*ast.File
		for _, name := range files {
			if strings.HasSuffix(name, "_test.go") {
				continue
			}
			f, err := parser.ParseFile(set, name, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			hasVerdicts := func(i *ast.ImportSpec) bool {
				return strings.Contains(i.Path.Value, "/internal/recovery/") || strings.Contains(i.Path.Value, "/internal/reporting/")
			}
			if slices.ContainsFunc(f.Imports, hasVerdicts) {
				parsed = append(parsed, f) // the others know no verdicts
			}
		}
		for _, at := range codesCompared(parsed) {
			t.Errorf("%s: compares the code or the text of a safety check; ask guard.Verdict.Means", set.Position(at))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestACodeThatIsComparedIsFound in each form.
func TestACodeThatIsComparedIsFound(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]int{
		`v.Guard == "G14"`: 1, `"storm" != v.Reason`: 1, `i.HeldBy == "G21 paused"`: 1, `v.Reason == code`: 1, `id == "G9"`: 1, `strings.HasPrefix(v.Unblock, "wait;")`: 1,
		`slices.Contains([]string{"backup"}, v.Reason)`: 1, `slices.Contains(list, v.Reason)`: 1,
		`func() bool { switch v.Reason { case "storm", code: return true }; return false }()`: 2,
		`v.Guard == o.Guard`: 0, `v.Detail == ""`: 0, `label("G14")`: 0, `v.Means(guard.Storm)`: 0,
	} {
		f, err := parser.ParseFile(token.NewFileSet(), "", "package p\nconst code = \"storm\"\nvar list = []string{code}\nvar _ = "+code, 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := codesCompared([]*ast.File{f}); len(got) != want {
			t.Errorf("%s: found %d times, want %d", code, len(got), want)
		}
	}
}

var guardNumber = regexp.MustCompile(`^"G[0-9]+\b`)

// codesCompared finds where the files of a package compare a field of a verdict with a fixed text.
func codesCompared(files []*ast.File) []token.Pos {
	fixed := map[string]bool{} // the constants and lists of texts in the package
	isText := func(e ast.Expr) bool {
		switch e := e.(type) {
		case *ast.BasicLit:
			return e.Kind == token.STRING && e.Value != `""`
		case *ast.CompositeLit:
			return len(e.Elts) > 0 && slices.ContainsFunc(e.Elts, func(e ast.Expr) bool {
				l, ok := e.(*ast.BasicLit)
				return ok && l.Kind == token.STRING
			})
		case *ast.Ident:
			return fixed[e.Name]
		}
		return false
	}
	isNumber := func(e ast.Expr) bool {
		l, ok := e.(*ast.BasicLit)
		return ok && guardNumber.MatchString(l.Value)
	}
	isCode := func(e ast.Expr) bool {
		s, ok := e.(*ast.SelectorExpr)
		return ok && slices.Contains([]string{"Guard", "Reason", "Detail", "Unblock", "HeldBy"}, s.Sel.Name)
	}
	each := func(look func(ast.Node)) {
		for _, f := range files {
			ast.Inspect(f, func(n ast.Node) bool {
				look(n)
				return true
			})
		}
	}
	each(func(n ast.Node) {
		if spec, ok := n.(*ast.ValueSpec); ok {
			for i, v := range spec.Values {
				_, list := v.(*ast.CompositeLit)
				fixed[spec.Names[i].Name] = isText(v) || list
			}
		}
	})
	var found []token.Pos
	each(func(n ast.Node) {
		switch n := n.(type) {
		case *ast.BinaryExpr:
			compares := n.Op == token.EQL || n.Op == token.NEQ
			if compares && (isCode(n.X) && isText(n.Y) || isCode(n.Y) && isText(n.X) || isNumber(n.X) || isNumber(n.Y)) {
				found = append(found, n.Pos())
			}
		case *ast.CallExpr:
			compares := []string{"Contains", "HasPrefix", "HasSuffix", "CutPrefix", "CutSuffix", "EqualFold", "Index"}
			if slices.Contains(compares, nameOf(n.Fun)) && slices.ContainsFunc(n.Args, isCode) && slices.ContainsFunc(n.Args, isText) {
				found = append(found, n.Pos())
			}
		case *ast.SwitchStmt:
			for _, c := range n.Body.List {
				for _, e := range c.(*ast.CaseClause).List {
					if n.Tag != nil && isCode(n.Tag) && isText(e) {
						found = append(found, e.Pos())
					}
				}
			}
		}
	})
	return found
}

// TestAFaultClassIsDescribedInItsFile: what the receiver does differently for a class follows from its description (guard.FaultClass), so that a
// new class changes no other file.
func TestAFaultClassIsDescribedInItsFile(t *testing.T) {
	t.Parallel()
	named := regexp.MustCompile(`\bevidence\.(Host|Storage|Network|Guest|Resource|Hang|Internal|Service|Database)\b`)
	really := []string{
		"guard/class_*.go",
		"incident/early.go",   // a lost connection or heartbeat is taken for one of two classes until the alert arrives
		"incident/migrate.go", // an old record lacks the class
		"remedy/*.go",         // only a service that has stopped is started without ending a process first
	}
	err := filepath.WalkDir(filepath.Join(root, "internal"), func(file string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return err
		}
		inInternal := strings.TrimPrefix(filepath.ToSlash(file), root+"/internal/")
		if !below(inInternal, "recovery", "reporting", "alerting", "gateway", "setup/preflight", "ui/console") {
			return nil
		}
		if slices.ContainsFunc(really, func(pattern string) bool {
			ok, _ := filepath.Match(filepath.Join(root, "internal", "recovery", pattern), file)
			return ok
		}) {
			return nil
		}
		text, err := os.ReadFile(file)
		for n, line := range strings.Split(string(text), "\n") {
			if name := named.FindString(line); name != "" {
				t.Errorf("%s:%d: names %s; describe what is special about it in guard.FaultClass", file, n+1, name)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
