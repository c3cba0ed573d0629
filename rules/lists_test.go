package rules

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// alternatives finds a part of a regular expression such as A|B, or Prefix(A|B) with its prefix.
var alternatives = regexp.MustCompile(`(?:(\w+)\()?(\w+(?:\|\w+)+)`)

// alertsNamedBy returns the alerts that are direct parts of an expression: a name, a constant of this package, the key of a map, an
// operand, or an alternative in a regular expression. A name as the value of a field belongs to its own entry of a table, and is left out.
func alertsNamedBy(expr ast.Expr) []string {
	var names []string
	switch e := expr.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		names = append(names, text)
		for _, m := range alternatives.FindAllStringSubmatch(text, -1) {
			for name := range strings.SplitSeq(m[2], "|") {
				names = append(names, m[1]+name)
			}
		}
	case *ast.SelectorExpr:
		if pkg, ok := e.X.(*ast.Ident); ok && pkg.Name == "rules" {
			names = append(names, "Hypervigil"+e.Sel.Name)
		}
	case *ast.KeyValueExpr:
		names = alertsNamedBy(e.Key)
	case *ast.ParenExpr:
		names = alertsNamedBy(e.X)
	case *ast.BinaryExpr:
		names = append(alertsNamedBy(e.X), alertsNamedBy(e.Y)...)
	}
	return slices.DeleteFunc(names, func(name string) bool { return Describe(name).Name == "" })
}

// listsIn returns the lists of alert names in a Go file, each with its place. src is nil, or the text of the file.
func listsIn(t *testing.T, path string, src any) []string {
	t.Helper()
	files := token.NewFileSet()
	file, err := parser.ParseFile(files, path, src, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var lists []string
	ast.Inspect(file, func(node ast.Node) bool {
		var parts []ast.Expr
		switch n := node.(type) {
		case *ast.CompositeLit:
			parts = n.Elts
		case *ast.CallExpr:
			parts = n.Args
		case *ast.SwitchStmt:
			for _, clause := range n.Body.List {
				parts = append(parts, clause.(*ast.CaseClause).List...)
			}
		case *ast.BasicLit, *ast.BinaryExpr:
			parts = []ast.Expr{n.(ast.Expr)}
		}
		var names []string
		for _, part := range parts {
			names = append(names, alertsNamedBy(part)...)
		}
		slices.Sort(names)
		if names = slices.Compact(names); len(names) > 1 {
			lists = append(lists, files.Position(node.Pos()).String()+": "+strings.Join(names, ", "))
			return false
		}
		return true
	})
	return lists
}

func TestNoOtherPackageListsAlerts(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	read := 0
	err := filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		hidden := path != ".." && strings.HasPrefix(entry.Name(), ".")
		if entry.IsDir() && (hidden || path == filepath.Join("..", "rules") || entry.Name() == "testdata") {
			return fs.SkipDir
		}
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			read++
			for _, list := range listsIn(t, path, nil) {
				t.Errorf("%s: derive this list from the descriptions of the alerts, with rules.Names or rules.Describe", list)
			}
		}
		return nil
	})
	if err != nil || read == 0 {
		t.Errorf("read %d files: %v", read, err)
	}
}

func TestAListOfAlertsIsFound(t *testing.T) {
	t.Parallel()
	for code, want := range map[string]int{
		`_ = []string{"SQLServerDown", "SQLServerHung"}`:                      1,
		`_ = map[string]bool{"SQLServerDown": true, rules.Healed: true}`:      1,
		`_ = "alertname=~\"SQLServerDown|SQLServerHung\""`:                    1,
		`_ = "SQLServer(Down|Hung)"`:                                          1,
		`_ = name == "SQLServerDown" || name == "SQLServerHung"`:              1,
		`_ = oneOf("SQLServerDown", "SQLServerHung")`:                         1,
		`switch name { case "SQLServerDown": ; case "SQLServerHung": }`:       1,
		`_ = []check{{name: "SQLServerDown"}, {name: "SQLServerHung"}}`:       0,
		`_ = "Act if SQLServerUnreachable or SQLServerFaultUnknown follows."`: 0,
	} {
		if got := listsIn(t, "x.go", "package x\nfunc _() {\n"+code+"\n}"); len(got) != want {
			t.Errorf("%s: found %q, want %d", code, got, want)
		}
	}
}
