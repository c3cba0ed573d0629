package dependencies

import (
	"bytes"
	"encoding/json"
	"flag"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "write the lists in testdata, and the licences")

// listedPackage is a package as "go list" describes it.
type listedPackage struct {
	ImportPath string
	DepOnly    bool // false for a program
	Deps       []string
	Module     struct{ Path, Version, Dir string }
}

func (p listedPackage) thirdParty() bool { return p.Module.Version != "" }

var listOnce = sync.OnceValues(func() (all []listedPackage, _ error) {
	for _, platform := range []string{"linux/amd64", "linux/arm64", "windows/amd64", "windows/arm64"} {
		system, arch, _ := strings.Cut(platform, "/")
		list := exec.Command("go", "list", "-deps", "-json=ImportPath,DepOnly,Deps,Module", "../../../cmd/...")
		list.Env, list.Stderr = append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0"), os.Stderr
		out, err := list.Output()
		if err != nil {
			return nil, err
		}
		for packages := json.NewDecoder(bytes.NewReader(out)); packages.More(); {
			var p listedPackage
			if err := packages.Decode(&p); err != nil {
				return nil, err
			}
			all = append(all, p)
		}
	}
	return all, nil
})

// linkedPackages returns the packages of the programs, for each platform of a release. A package comes after those that it imports.
func linkedPackages(t *testing.T) []listedPackage {
	t.Helper()
	packages, err := listOnce()
	if err != nil {
		t.Fatal(err)
	}
	return packages
}

// linked returns the modules of each program.
func linked(t *testing.T) map[string][]string {
	t.Helper()
	modules := map[string][]string{}
	moduleOf := map[string]string{}
	for _, p := range linkedPackages(t) {
		if p.thirdParty() {
			moduleOf[p.ImportPath] = p.Module.Path
		}
		if p.DepOnly {
			continue
		}
		program := path.Base(p.ImportPath)
		for _, imported := range p.Deps {
			if module, ok := moduleOf[imported]; ok {
				modules[program] = append(modules[program], module)
			}
		}
	}
	for program, list := range modules {
		slices.Sort(list)
		modules[program] = slices.Compact(list)
	}
	return modules
}

func TestEachProgramLinksTheModulesOfItsList(t *testing.T) { // not parallel: other tests read what -update writes
	modules := linked(t)
	for _, program := range slices.Sorted(maps.Keys(modules)) {
		file := filepath.Join("testdata", program+".txt")
		if *update {
			if err := os.WriteFile(file, []byte(strings.Join(modules[program], "\n")+"\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		listed, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(strings.Fields(string(listed)), modules[program]); diff != "" {
			t.Errorf("%s links other modules (-listed +linked); if you want that, run make generate:\n%s", program, diff)
		}
	}
	if files, _ := filepath.Glob("testdata/*.txt"); len(files) != len(modules) {
		t.Errorf("%d lists for %d programs", len(files), len(modules))
	}
}
