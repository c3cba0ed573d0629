// Typecheck checks that packages and their tests are valid Go for another platform. It generates no code, and reads only the declarations
// of libraries. So it takes a small part of the time of "go vet" with an empty cache.
//
//	typecheck windows/arm64 ./...
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) < 3 || !strings.Contains(os.Args[1], "/") {
		fmt.Fprintln(os.Stderr, "usage: typecheck OS/ARCHITECTURE PACKAGE...")
		os.Exit(2)
	}
	goos, arch, _ := strings.Cut(os.Args[1], "/")
	if err := check(goos, arch, os.Args[2:]); err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
}

// listed is a package as "go list" describes it.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	ImportMap       map[string]string
	DepOnly         bool

	checked map[string]*types.Package
}

// Import implements types.Importer. "go list -deps" lists a package after those that it imports.
func (l listed) Import(path string) (*types.Package, error) {
	if found := l.checked[cmp.Or(l.ImportMap[path], path)]; found != nil {
		return found, nil
	}
	return nil, fmt.Errorf("go list did not list %s", path)
}

func check(goos, arch string, patterns []string) error {
	list := exec.Command("go", append([]string{"list", "-deps", "-test", "-json=ImportPath,Dir,GoFiles,ImportMap,DepOnly"}, patterns...)...)
	list.Env, list.Stderr = append(os.Environ(), "GOOS="+goos, "GOARCH="+arch, "CGO_ENABLED=0"), os.Stderr
	out, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list: %w", err)
	}
	positions, checked := token.NewFileSet(), map[string]*types.Package{"unsafe": types.Unsafe}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
		p := listed{checked: checked}
		if err := packages.Decode(&p); err != nil {
			return err
		}
		generatedMain := strings.HasSuffix(p.ImportPath, ".test")
		if p.ImportPath == "unsafe" || generatedMain {
			continue
		}
		files := make([]*ast.File, len(p.GoFiles))
		for n, name := range p.GoFiles {
			if files[n], err = parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution); err != nil {
				return err
			}
		}
		config := types.Config{Importer: p, Sizes: types.SizesFor("gc", arch), IgnoreFuncBodies: p.DepOnly}
		path, _, _ := strings.Cut(p.ImportPath, " ") // "a [a.test]" is the package a with its tests
		if checked[p.ImportPath], err = config.Check(path, positions, files, nil); err != nil {
			return err
		}
	}
	return nil
}
