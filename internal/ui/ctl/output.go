package ctl

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"time"

	"github.com/rivo/uniseg"

	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// output is a file to write.
type output struct {
	path    string
	content []byte
	force   bool                    // replace an existing file that differs
	rights  func(file string) error // of a file that did not exist; nil: all users may read it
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

// putAll writes all of the files, or changes none of them: whatever can fail, such as a full disk, comes before the first one is replaced.
// Files that belong together, such as rules and the routes for their alerts, must not be of different releases.
func putAll(stdout io.Writer, files []output) error {
	parts := make([]string, len(files))
	defer func() {
		for _, part := range parts {
			os.Remove(part) // fails for a file that has got its name
		}
	}()
	targets := make([]string, len(files))
	for n, f := range files {
		var err error
		if parts[n], targets[n], err = f.write(); err != nil {
			return err
		}
	}
	var errs []error
	for n, f := range files {
		if parts[n] != "" {
			if err := os.Rename(parts[n], targets[n]); err != nil {
				errs = append(errs, fmt.Errorf("write %s: %w", f.path, err))
				continue
			}
		}
		_, err := fmt.Fprintln(stdout, f.path)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// write writes the content beside the file that it will replace in one step, because Prometheus may reload at any time. part is empty if the
// file has this content already. An existing file that differs can contain the site's own jobs or receivers, so only force replaces it. The
// new one gets its owner, mode and ACL.
func (o output) write() (part, target string, err error) {
	if err := os.MkdirAll(filepath.Dir(o.path), 0o755); err != nil {
		return "", "", fmt.Errorf("create folder --out: %w", err)
	}
	target = o.path
	if to, err := filepath.EvalSymlinks(o.path); err == nil { // a link stays, and the file that it leads to changes
		target = to
	}
	rights := o.rights
	if rights == nil {
		// Prometheus and Alertmanager run as other users and have to read it. It contains no secrets.
		rights = func(file string) error { return os.Chmod(file, 0o644) }
	}
	switch old, err := os.ReadFile(o.path); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return "", "", fmt.Errorf("write %s: %w", o.path, err)
	case bytes.Equal(old, o.content):
		return "", target, nil
	case !o.force:
		return "", "", fmt.Errorf("%s %w; write to another folder and compare, or overwrite it with --force", o.path, errDiffers)
	default:
		info, err := os.Stat(o.path)
		if err != nil {
			return "", "", fmt.Errorf("write %s: %w", o.path, err)
		}
		rights = func(file string) error { return copyRights(file, target, info) }
	}
	temporary, err := os.CreateTemp(filepath.Dir(target), "."+filepath.Base(o.path)+".*") // nobody else can read it
	if err != nil {
		return "", "", fmt.Errorf("write %s: %w", o.path, err)
	}
	_, err = temporary.Write(o.content)
	if err == nil {
		err = rights(temporary.Name())
	}
	// Without Sync, a power failure could leave an empty file in the place of the old one.
	if err = errors.Join(err, temporary.Sync(), temporary.Close()); err != nil {
		os.Remove(temporary.Name())
		return "", "", fmt.Errorf("write %s: %w", o.path, err)
	}
	return temporary.Name(), target, nil
}

// moment formats a time in UTC, to the second; "-" is no time.
func moment(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return t.UTC().Format("2006-01-02 15:04:05 UTC")
}

// shown returns the arguments of a message, safe to print. Most texts come from Windows, Alertmanager or operators, and must not start a
// line of their own or control the terminal.
func shown(args []any) []any {
	out := make([]any, len(args))
	for n, a := range args {
		switch reflect.ValueOf(a).Kind() {
		case reflect.String, reflect.Struct, reflect.Pointer, reflect.Slice:
			a = display.Line(fmt.Sprint(a))
		}
		out[n] = a
	}
	return out
}

// lines returns the text of an error, safe to print. It keeps the line ends, because an error can list several problems.
func lines(err error) string {
	all := strings.Split(err.Error(), "\n")
	for n := range all {
		all[n] = display.Line(all[n])
	}
	return strings.Join(all, "\n")
}

// say writes one line.
func say(w io.Writer, format string, args ...any) error {
	_, err := fmt.Fprintf(w, format+"\n", shown(args)...)
	return err
}

// table writes rows in aligned columns.
func table(w io.Writer, rows [][]string) error {
	widths := map[int]int{}
	for _, r := range rows {
		for n := range len(r) - 1 { // nothing stands behind the last cell
			widths[n] = max(widths[n], uniseg.StringWidth(display.Line(r[n])))
		}
	}
	for _, r := range rows {
		var line strings.Builder
		for n, cell := range r {
			cell = display.Line(cell)
			line.WriteString(cell + strings.Repeat(" ", max(widths[n]-uniseg.StringWidth(cell), 0)+2))
		}
		if _, err := fmt.Fprintln(w, strings.TrimRight(line.String(), " ")); err != nil {
			return err
		}
	}
	return nil
}

// printer writes lines and remembers the first error.
type printer struct {
	w   io.Writer
	err error
}

func (p *printer) line(format string, args ...any) {
	if p.err == nil {
		p.err = say(p.w, format, args...)
	}
}

func (p *printer) table(rows [][]string) {
	if p.err == nil {
		p.err = table(p.w, rows)
	}
}
