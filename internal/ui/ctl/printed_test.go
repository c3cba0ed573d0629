package ctl

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// printedLine is a command line in a text. It follows a colon, a quote, "run" or nothing, and ends with the sentence, the line or the quote.
var printedLine = regexp.MustCompile("(?m)(?:^ *|: |[\"`]|\\b[Rr]un )hypervigil(?:ctl)? ([a-z].*?)(?:[.,;:]? *$|[.,;:] |[\"`]| [|>(])")

// values stand for what a message fills in, or what its reader does.
var values = regexp.MustCompile(`%(\[\d\])?[sqdv]|\{\{.*?\}\}`)

// TestEveryPrintedCommandParses: the command lines in messages, findings, alerts and runbooks are those of the real parser, also
// with the flags of an installation that needs them all.
func TestEveryPrintedCommandParses(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	// These are sentences about the program, or name a command without being a command line.
	sentences := regexp.MustCompile(`^(started|does not answer|ledger move|silence)$`)
	// The rest of these is added at run time, and other tests run them.
	pieces := regexp.MustCompile(`^run (X X|restart_service X X X --reason 'no alert')$`)
	examples := strings.NewReplacer("--speed X", "--speed fast", "--fault X", "--fault service-crash", " --load.shape X", " --out X")
	unusual := installation.Installation{Config: "/srv/h.yml", Receiver: "https://hv:1", Connection: "c", HTTPConfig: "h", Token: "t"}
	found := 0
	for file, texts := range printedTexts(t) {
		for _, text := range texts {
			text = strings.ReplaceAll(text, "{{ else }}", "\n") // an alert shows only one branch
			for _, m := range printedLine.FindAllStringSubmatch(values.ReplaceAllString(text, "X"), -1) {
				args := strings.Fields(examples.Replace(strings.ReplaceAll(m[1], "'", "")))
				// serve and service have a parser of their own.
				if args[0] == "serve" || args[0] == "service" || sentences.MatchString(m[1]) || pieces.MatchString(m[1]) {
					continue
				}
				found++
				namesBothFiles := slices.Contains(args, "--prometheus") && slices.Contains(args, "--alertmanager")
				if strings.HasPrefix(m[1], "generate all") && !namesBothFiles {
					t.Errorf("%s: hypervigil %s: Windows requires --prometheus and --alertmanager", file, m[1])
				}
				fitted := strings.Fields(unusual.Fit("hypervigil " + strings.Join(args, " ")))[1:]
				for _, args := range [][]string{args, fitted} {
					line := Program{Name: "hypervigil"}.commandLine(t.Context(), &connection{}, io.Discard, io.Discard)
					line.app.Terminate(nil)
					if _, err := line.parse(args); err != nil {
						t.Errorf("%s: hypervigil %s: %v", file, strings.Join(args, " "), err)
					}
				}
			}
		}
	}
	if found < 100 {
		t.Errorf("only %d command lines were found", found)
	}
}

// printedTexts returns the runbooks, the rules, the console's pages and the strings of the programs, by file.
func printedTexts(t *testing.T) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	for _, dir := range []string{"docs/runbooks", "rules/standard", "cmd", "exporter", "receiver", "dashboards", "internal"} {
		err := filepath.WalkDir(filepath.Join("../../..", dir), func(path string, d fs.DirEntry, err error) error {
			switch ext := filepath.Ext(path); {
			case err != nil:
				return err
			case d.IsDir() && slices.Contains([]string{"testdata", "test", "tools", "lab", "scenarios"}, d.Name()):
				return fs.SkipDir
			case ext == ".go" && !strings.HasSuffix(path, "_test.go"):
				all[path], err = stringsOf(path)
			case ext == ".md", ext == ".yml", ext == ".html":
				var text []byte
				text, err = os.ReadFile(path)
				all[path] = []string{wrapped.ReplaceAllString(string(text), "$1 ")}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return all
}

// wrapped is the first line of a command that goes on in the next one.
var wrapped = regexp.MustCompile("(`hypervigil[^`\n]*)\n *")

// stringsOf returns the strings of a Go file. Those that are joined with + are one.
func stringsOf(path string) (list []string, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	var text func(ast.Expr) string
	text = func(e ast.Expr) string {
		switch e := e.(type) {
		case *ast.BasicLit:
			s, _ := strconv.Unquote(e.Value)
			return s
		case *ast.BinaryExpr:
			return text(e.X) + text(e.Y)
		case *ast.SelectorExpr:
			return text(e.Sel)
		case *ast.Ident:
			if strings.EqualFold(e.Name, "program") {
				return "hypervigilctl"
			}
		}
		return "X"
	}
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr: // a format with the program among its arguments
			for k, arg := range n.Args {
				if format := text(arg); strings.Contains(format, "%") {
					rest := n.Args[k+1:]
					list = append(list, values.ReplaceAllStringFunc(format, func(string) string {
						if len(rest) == 0 {
							return "X"
						}
						next := rest[0]
						rest = rest[1:]
						return text(next)
					}))
				}
			}
		case *ast.BinaryExpr:
			if n.Op == token.ADD {
				list = append(list, text(n))
				return false
			}
		case *ast.BasicLit:
			list = append(list, text(n))
		}
		return true
	})
	return list, nil
}
