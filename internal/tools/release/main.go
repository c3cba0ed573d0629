// Command release builds what users install, from one commit: an archive for each platform, packages for Debian and RPM, the list of
// modules that the programs are built from (SBOM), a page of release notes, and checksums. The same commit gives the same bytes.
//
//	release --version=0.1.0 --time=1760000000 --ldflags='…' --out=build/release linux/amd64 windows/amd64
//
// It runs in the repository's root and needs Go and git. The environment names the tools: NFPM and CYCLONEDX.
package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
)

// release is one release, and where it is written.
type release struct {
	version string
	time    time.Time // of every file in it
	ldflags string
	out     string
	files   []string // what was written so far, without the folder
}

func main() {
	app := kingpin.New("release", "Build the archives and packages of a release.")
	version := app.Flag("version", "Version of the programs, such as 1.2.3.").Required().String()
	unix := app.Flag("time", "The commit's time in Unix seconds. Every file gets it.").Required().Int64()
	ldflags := app.Flag("ldflags", "Linker flags of the programs.").String()
	out := app.Flag("out", "Folder to write to.").Default("build/release").String()
	platforms := app.Arg("platform", "Platforms such as linux/amd64.").Required().Strings()
	kingpin.MustParse(app.Parse(os.Args[1:]))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	r := &release{version: *version, time: time.Unix(*unix, 0).UTC(), ldflags: *ldflags, out: *out}
	if err := r.build(ctx, *platforms); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// build writes everything. Checksums come last, so that a release without them is known to be incomplete.
func (r *release) build(ctx context.Context, platforms []string) error {
	if err := errors.Join(os.RemoveAll(r.out), os.MkdirAll(r.out, 0o755)); err != nil {
		return err
	}
	work, err := os.MkdirTemp("", "hypervigil-release-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	common, err := tracked(ctx)
	if err != nil {
		return err
	}
	for _, p := range platforms {
		goos, arch, ok := strings.Cut(p, "/")
		if !ok {
			return fmt.Errorf("platform %q: want OS/ARCHITECTURE, such as linux/amd64", p)
		}
		fmt.Println("building for", p)
		programs := filepath.Join(work, goos+"-"+arch)
		if err := r.compile(ctx, programs, goos, arch); err != nil {
			return err
		}
		files, err := contents(common, programs, goos)
		if err != nil {
			return err
		}
		if err := r.pack(ctx, files, goos, arch); err != nil {
			return err
		}
	}
	if err := r.modules(ctx); err != nil {
		return err
	}
	if err := r.notes(); err != nil {
		return err
	}
	return r.checksums()
}

func (r *release) compile(ctx context.Context, dir, goos, arch string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	env := []string{"CGO_ENABLED=0", "GOOS=" + goos, "GOARCH=" + arch}
	to := dir + string(filepath.Separator)
	return run(ctx, "", env, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w "+r.ldflags, "-o", to, "./cmd/...")
}

// pack writes the archive of a platform, and for Linux the packages.
func (r *release) pack(ctx context.Context, files map[string]file, goos, arch string) error {
	name := fmt.Sprintf("hypervigil-%s.%s-%s", r.version, goos, arch)
	if goos == "windows" {
		return r.write(name+".zip", func(path string) error { return writeZip(path, name, files, r.time) })
	}
	if err := r.write(name+".tar.gz", func(path string) error { return writeTar(path, name, files, r.time) }); err != nil {
		return err
	}
	for _, format := range []string{"deb", "rpm"} {
		err := r.write(name+"."+format, func(path string) error { return r.install(ctx, path, format, arch, files) })
		if err != nil {
			return err
		}
	}
	return nil
}

// modules writes the list of modules that the programs are built from.
func (r *release) modules(ctx context.Context) error {
	return r.write("hypervigil-"+r.version+".cdx.json", func(path string) error {
		cyclonedx := tool("CYCLONEDX", "cyclonedx-gomod")
		return run(ctx, "", nil, cyclonedx, "mod", "-json", "-std", "-licenses", "-noserial", "-notimestamp", "-output", path)
	})
}

func (r *release) checksums() error {
	var lines strings.Builder
	for _, name := range r.files {
		b, err := os.ReadFile(filepath.Join(r.out, name))
		if err != nil {
			return err
		}
		fmt.Fprintf(&lines, "%x  %s\n", sha256.Sum256(b), name)
	}
	fmt.Print(lines.String())
	return os.WriteFile(filepath.Join(r.out, "SHA256SUMS"), []byte(lines.String()), 0o644)
}

// write has one file of the release written.
func (r *release) write(name string, to func(path string) error) error {
	if err := to(filepath.Join(r.out, name)); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	r.files = append(r.files, name)
	return nil
}

// tool is a program that the environment names, or that is on the PATH.
func tool(variable, name string) string {
	if path := os.Getenv(variable); path != "" {
		return path
	}
	return name
}

// run runs a program in dir, with env beside our own environment.
func run(ctx context.Context, dir string, env []string, name string, args ...string) error {
	c := exec.CommandContext(ctx, name, args...)
	c.Dir = dir
	c.Env = append(os.Environ(), env...)
	if out, err := c.CombinedOutput(); err != nil {
		return fmt.Errorf("%s %s: %w\n%s", filepath.Base(name), args[0], err, out)
	}
	return nil
}
