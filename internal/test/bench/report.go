package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/prometheus/common/version"

	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// row is one line of the design's table.
type row struct {
	name, what string
	run        func(context.Context, *bench) (outcome, error)
}

// bench is what the rows need.
type bench struct {
	dir   string // of the programs
	out   io.Writer
	files string // an empty folder for the files of the row that runs
	// earlier says that dir has an earlier release.
	earlier bool
}

// say prints the progress, because a row can take minutes.
func (b *bench) say(format string, args ...any) { fmt.Fprintf(b.out, "  … "+format+"\n", args...) }

// folder makes an empty folder for a row's files.
func (b *bench) folder(name string) (string, error) {
	path, err := filepath.Abs(filepath.Join(b.dir, "files", name))
	if err != nil {
		return "", err
	}
	if err := os.RemoveAll(path); err != nil {
		return "", err
	}
	return path, os.MkdirAll(path, 0o700)
}

// outcome is what a row measured.
type outcome struct {
	Samples int      `json:"samples"`
	Figures []figure `json:"figures"`
	// Trials are the samples, where each is one of the drill.
	Trials []drill.Trial `json:"trials,omitempty"`
	// Note is what a reader of the figures has to know.
	Note string `json:"note,omitempty"`
}

// figure is one number, with its goal where there is one.
type figure struct {
	Name  string  `json:"name"`
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	// AtMost and AtLeast are the goal; nil where the figure is there to explain another.
	AtMost  *float64 `json:"at_most,omitempty"`
	AtLeast *float64 `json:"at_least,omitempty"`
	Met     bool     `json:"met"`
}

// fact is a figure without a goal.
func fact(name string, value float64, unit string) figure {
	return figure{Name: name, Value: value, Unit: unit, Met: true}
}

// atMost is a figure that may not be larger.
func atMost(name string, value float64, unit string, goal float64) figure {
	return figure{name, value, unit, &goal, nil, value <= goal}
}

// atLeast is a figure that may not be smaller.
func atLeast(name string, value float64, unit string, goal float64) figure {
	return figure{name, value, unit, nil, &goal, value >= goal}
}

// result is a row that was run.
type result struct {
	Name    string    `json:"name"`
	What    string    `json:"what"`
	At      time.Time `json:"at"`
	Load    string    `json:"load,omitempty"` // of the machine when the row began: /proc/loadavg
	Seconds float64   `json:"seconds"`
	Error   string    `json:"error,omitempty"` // why it could not be measured
	outcome
}

// met reports whether the row was measured and every goal reached.
func (r *result) met() bool {
	for _, f := range r.Figures {
		if !f.Met {
			return false
		}
	}
	return r.Error == ""
}

// run measures one row.
func (b *bench) run(ctx context.Context, r row) result {
	fmt.Fprintf(b.out, "%s: %s\n", r.name, r.what)
	runtime.GC()                            // the garbage of the row before is not this one's
	load, _ := os.ReadFile("/proc/loadavg") // only Linux has it
	began := time.Now()
	own, err := b.folder(r.name)
	var o outcome
	if err == nil {
		o, err = r.run(ctx, &bench{dir: b.dir, out: b.out, files: own})
	}
	res := result{
		Name: r.name, What: r.what, At: began.UTC().Truncate(time.Second), Load: strings.TrimSpace(string(load)),
		Seconds: time.Since(began).Seconds(), outcome: o,
	}
	if err != nil {
		res.Error = err.Error()
	}
	return res
}

// print shows a row.
func (r *result) print(out io.Writer) {
	for _, f := range r.Figures {
		verdict, goal := "  ", ""
		if f.AtMost != nil {
			goal = fmt.Sprintf("goal ≤ %.4g", *f.AtMost)
		}
		if f.AtLeast != nil {
			goal = fmt.Sprintf("goal ≥ %.4g", *f.AtLeast)
		}
		if goal != "" {
			verdict = "ok"
			if !f.Met {
				verdict = "MISSED"
			}
		}
		fmt.Fprintf(out, "  %-56s %10.4g %-10s %-12s %s\n", f.Name, f.Value, f.Unit, goal, strings.TrimSpace(verdict))
	}
	if r.Error != "" {
		fmt.Fprintf(out, "  NOT MEASURED: %s\n", r.Error)
	}
	fmt.Fprintf(out, "  %d samples in %.0f s, load %s", r.Samples, r.Seconds, r.Load)
	if r.Note != "" {
		fmt.Fprintf(out, "; %s", r.Note)
	}
	fmt.Fprint(out, "\n\n")
}

// report is what one commit measured on one machine, as report.json has it.
type report struct {
	Commit   string   `json:"commit,omitempty"` // with + where the tree had changes
	Go       string   `json:"go"`
	Platform string   `json:"platform"`
	Cores    int      `json:"cores"`
	Rows     []result `json:"rows"` // each by its newest run
}

// openReport is the report that lies in a folder, where this very commit wrote it, and an empty one otherwise: figures of two programs
// do not add up.
func openReport(dir string) (*report, error) {
	now := report{
		Commit: commit(version.Revision), Go: runtime.Version(), Platform: runtime.GOOS + "/" + runtime.GOARCH,
		Cores: runtime.NumCPU(),
	}
	b, err := os.ReadFile(filepath.Join(dir, reportFile))
	if errors.Is(err, fs.ErrNotExist) {
		return &now, os.MkdirAll(dir, 0o700)
	}
	var old report
	if err == nil && json.Unmarshal(b, &old) == nil && old.Commit == now.Commit && old.Go == now.Go && old.Platform == now.Platform &&
		old.Cores == now.Cores {
		return &old, nil
	}
	return &now, err
}

// commit is the revision from the Makefile, with a mark if the tree was changed. Go's build information is not used, because GOFLAGS or a
// linked work tree can leave the revision out of it.
func commit(revision string) string { return strings.Replace(revision, "-modified", "+", 1) }

const reportFile = "report.json"

// write keeps the report.
func (r *report) write(dir string) error { return drill.WriteJSON(filepath.Join(dir, reportFile), r) }

// finish says what was missed.
func (r *report) finish(out io.Writer, dir string) (met bool) {
	met = true
	for i := range r.Rows {
		if !r.Rows[i].met() {
			fmt.Fprintf(out, "goal missed: %s\n", r.Rows[i].Name)
			met = false
		}
	}
	if met {
		fmt.Fprintln(out, "all goals reached")
	}
	fmt.Fprintf(out, "%s, %d cores, %s, commit %s; report in %s\n", r.Platform, r.Cores, r.Go, r.Commit, filepath.Join(dir, reportFile))
	return met
}

func median[T cmp.Ordered](list []T) T { return drill.Percentile(list, 50) }
