package ctl

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hypervigil/hypervigil/internal/platform/atomicfile"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// output is a file to write.
type output struct {
	path    string
	content []byte
	force   bool                    // replace an existing file that differs
	rights  func(file string) error // sets the permissions of a file that did not exist; if nil, all users may read it
}

// errDiffers says that a file was not replaced.
var errDiffers = errors.New("exists and differs")

// put writes a generated file to dir/name, or to stdout if dir is empty.
func put(stdout io.Writer, dir, name string, content []byte, force bool) error {
	if dir == "" {
		_, err := stdout.Write(content)
		return err
	}
	return putAll(stdout, []output{{path: filepath.Join(dir, name), content: content, force: force}})
}

// stagedFile is an output that is ready to take the place of its target.
type stagedFile struct {
	path      string // as the user gave it
	target    string // path, with its links resolved
	temporary string // has the new content; empty if the target has that content already
}

// putAll writes files that belong together, and prints their paths. Such files, for example rules and the routes for their alerts, must
// not be of different releases. So it first stages every file, which is where a full disk or a conflict shows, and replaces none if that
// fails. Only then does it rename them. A rename that fails is reported, and does not stop the others.
func putAll(stdout io.Writer, files []output) error {
	var staged []stagedFile
	defer func() {
		for _, file := range staged {
			os.Remove(file.temporary) // fails if it was renamed
		}
	}()
	for _, file := range files {
		ready, err := file.stage()
		if err != nil {
			return err
		}
		staged = append(staged, ready)
	}
	var errs []error
	for _, file := range staged {
		if file.temporary != "" {
			if err := atomicfile.Rename(file.temporary, file.target); err != nil {
				errs = append(errs, fmt.Errorf("write %s: %w", file.path, err))
				continue
			}
		}
		_, err := fmt.Fprintln(stdout, file.path)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// stage writes the content to a temporary file beside its target. A rename then replaces the target in one step, because Prometheus may
// reload at any time. Nothing is written if the target has this content already.
//
// An existing file that differs can contain the user's own jobs or receivers, so only force replaces it. The new file gets its owner, mode
// and ACL.
func (o output) stage() (stagedFile, error) {
	if err := installation.CheckFilledIn(o.path); err != nil {
		return stagedFile{}, err
	}
	if err := os.MkdirAll(filepath.Dir(o.path), 0o755); err != nil {
		return stagedFile{}, fmt.Errorf("create folder --out: %w", err)
	}
	target := o.path
	if to, err := filepath.EvalSymlinks(o.path); err == nil { // a link stays, and the file that it leads to changes
		target = to
	}
	setRights := o.rights
	if setRights == nil {
		// Prometheus and Alertmanager run as other users and have to read it. It contains no secrets.
		setRights = func(file string) error { return os.Chmod(file, 0o644) }
	}
	switch old, err := os.ReadFile(o.path); {
	case errors.Is(err, fs.ErrNotExist): // a new file
	case err != nil:
		return stagedFile{}, fmt.Errorf("write %s: %w", o.path, err)
	case bytes.Equal(old, o.content):
		return stagedFile{path: o.path, target: target}, nil
	case !o.force:
		return stagedFile{}, fmt.Errorf("%s %w; write to another folder and compare, or overwrite it with --force", o.path, errDiffers)
	default: // force replaces a file that differs
		info, err := os.Stat(o.path)
		if err != nil {
			return stagedFile{}, fmt.Errorf("write %s: %w", o.path, err)
		}
		setRights = func(file string) error { return copyRights(file, target, info) }
	}
	temporary, err := o.writeTemporary(filepath.Dir(target), setRights)
	if err != nil {
		return stagedFile{}, fmt.Errorf("write %s: %w", o.path, err)
	}
	return stagedFile{path: o.path, target: target, temporary: temporary}, nil
}

// writeTemporary writes the content to a new hidden file in dir, and returns its path. After an error it leaves no file behind.
func (o output) writeTemporary(dir string, setRights func(file string) error) (string, error) {
	temporary, err := os.CreateTemp(dir, "."+filepath.Base(o.path)+".*") // nobody else can read it
	if err != nil {
		return "", err
	}
	_, err = temporary.Write(o.content)
	if err == nil {
		err = setRights(temporary.Name())
	}
	// Without Sync, a power failure could leave an empty file in the place of the old one.
	if err = errors.Join(err, temporary.Sync(), temporary.Close()); err != nil {
		os.Remove(temporary.Name())
		return "", err
	}
	return temporary.Name(), nil
}
