package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
)

// install writes a package that installs the files: nfpm does, by package/nfpm.yaml, from a folder that looks like the archive.
func (r *release) install(ctx context.Context, path, format, arch string, archive map[string]file) error {
	files := maps.Clone(archive)
	dir, err := os.MkdirTemp("", "hypervigil-"+format+"-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	for _, name := range []string{"nfpm.yaml", "postinstall.sh", "preremove.sh", "postremove.sh"} {
		files["package/"+name] = file{source: "internal/tools/release/package/" + name}
	}
	for name, f := range files {
		b, err := f.read()
		if err != nil {
			return err
		}
		to := filepath.Join(dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
			return err
		}
		if err := errors.Join(os.WriteFile(to, b, 0o600), os.Chmod(to, f.mode())); err != nil {
			return err
		}
	}
	// nfpm copies the modes of folders, and new ones depend on the umask.
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			err = os.Chmod(path, 0o755)
		}
		return err
	})
	if err != nil {
		return err
	}
	target, err := filepath.Abs(path)
	if err != nil {
		return err
	}
	env := []string{"ARCH=" + arch, "VERSION=" + r.packageVersion(), fmt.Sprintf("SOURCE_DATE_EPOCH=%d", r.time.Unix())}
	return run(ctx, dir, env, tool("NFPM", "nfpm"), "package", "--config", "package/nfpm.yaml", "--packager", format, "--target", target)
}

// packageVersion is the version for Debian and RPM. It ends with the time of the commit, so that a later commit is an update even if its
// version is the same. With "~", a release candidate such as 0.4.0-rc.1 is older than its release.
func (r *release) packageVersion() string {
	return strings.ReplaceAll(r.version, "-", "~") + "+" + r.time.UTC().Format("20060102150405")
}
