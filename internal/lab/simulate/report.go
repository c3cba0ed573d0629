package simulate

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
)

// Failure is a schedule that broke an invariant. Explain adds Schedule and History.
type Failure struct {
	Violation
	Number   int // position of the schedule in its run
	Seed     uint64
	RunsOn   config.Layer
	Schedule Schedule
	History  string
}

// Write prints the steps that are necessary to break the invariant, and everything that happened.
func (f Failure) Write(out io.Writer) {
	fmt.Fprintf(out, "\nschedule %d (--runs-on %s) broke: %s\n", f.Seed, f.RunsOn, f.Violation)
	if f.History == "" {
		return
	}
	fmt.Fprintf(out, "necessary steps, for %s:\n%s", failedFile, store(string(f.Invariant), f.Schedule))
	fmt.Fprintf(out, "history:\n%s", f.History)
}

// The tables of a report, by their titles.
const (
	layersTable   = "schedules by layer"
	eventsTable   = "events"
	commandsTable = "commands that may have been sent, by action and method"
	pointsTable   = "steps of the receiver"
	phasesTable   = "incidents by state entered"
	curesTable    = "closed incidents, by what ended the fault"
	refusalsTable = "blocked or waiting, by guard"
)

// counts are the lines of each table.
type counts map[string]map[string]int

func (c counts) add(table, name string, n int) {
	if c[table] == nil {
		c[table] = map[string]int{}
	}
	c[table][name] += n
}

// Report is the result of many schedules.
type Report struct {
	Seed      uint64
	Schedules int
	Failures  []Failure
	Reached   map[string]int // by event: the number of schedules in which it happened
	Crashes   int
	Span      time.Duration
	counts    counts
}

func (r *Report) add(n int, s result) {
	r.merge(Report{Schedules: 1, Crashes: s.crashes, Span: s.span, counts: s.counts})
	r.counts.add(layersTable, s.layer.String(), 1)
	for what := range s.reached {
		if canReach(s.layer, what) { // an entry that mixes layers counts as host
			r.Reached[what]++
		}
	}
	if len(s.violations) > 0 {
		r.Failures = append(r.Failures, Failure{Violation: s.violations[0], Number: n, Seed: s.seed, RunsOn: s.layer})
	}
}

func (r *Report) merge(o Report) {
	if r.counts == nil {
		r.counts = counts{}
		r.Reached = map[string]int{}
	}
	r.Schedules += o.Schedules
	r.Crashes += o.Crashes
	r.Span += o.Span
	r.Failures = append(r.Failures, o.Failures...)
	for table, lines := range o.counts {
		for name, n := range lines {
			r.counts.add(table, name, n)
		}
	}
	for what, n := range o.Reached {
		r.Reached[what] += n
	}
}

// Write prints the report.
func (r *Report) Write(out io.Writer) {
	fmt.Fprintf(out, "seed %d, %d schedules, %.0f simulated hours, %d crashes of the receiver\n",
		r.Seed, r.Schedules, r.Span.Hours(), r.Crashes)
	for _, table := range []string{layersTable, eventsTable, commandsTable, pointsTable, phasesTable, curesTable, refusalsTable} {
		fmt.Fprintln(out, table)
		for _, name := range slices.Sorted(maps.Keys(r.counts[table])) {
			fmt.Fprintf(out, "  %-42s %9d\n", strings.TrimSpace(name), r.counts[table][name])
		}
	}
	fmt.Fprintln(out, "share of schedules with")
	reached := slices.Concat(goals(), slices.Collect(maps.Keys(r.Reached)))
	slices.Sort(reached)
	for _, name := range slices.Compact(reached) {
		fmt.Fprintf(out, "  %-42s %6.2f %%\n", name, r.share(name))
	}
	fmt.Fprintf(out, "failed: %d\n", len(r.Failures))
}

// A run proves something only if it has seen enough: each action was sent, and each kind of unknown result occurred, in
// leastShare percent of the schedules. Runs with fewer than enough schedules can miss that by chance. With 10,000, an action
// that 1 % of the schedules reach falls below half of that once in millions of runs.
const (
	leastShare = 0.5
	enough     = 10_000
	unknown    = "UNKNOWN"
	sentByHand = "by hand, sent"
)

// goals are the events that leastShare applies to.
func goals() []string {
	list := []string{unknown, sentByHand, besideService}
	for _, rung := range config.Rungs() {
		list = append(list, sentOf(rung))
	}
	return list
}

// sentOf is the name in Report.Reached for a command of an action that may have been sent.
func sentOf(rung string) string { return rung + ", sent" }

// share is the percentage of schedules in which something happened, among those in which it can.
func (r *Report) share(name string) float64 {
	return 100 * float64(r.Reached[name]) / float64(max(1, r.possible(name)))
}

// possible counts the schedules in which something can happen.
func (r *Report) possible(name string) int {
	n := r.Schedules
	for _, layer := range config.Layers() {
		if !canReach(layer, name) {
			n -= r.counts[layersTable][layer.String()]
		}
	}
	return n
}

// canReach reports whether something can happen in a layer: an action is sent only where it exists.
func canReach(layer config.Layer, name string) bool {
	rung, _ := strings.CutSuffix(name, sentOf(""))
	_, isRung := config.RungNamed(rung)
	return !isRung || layer.HasRung(rung)
}

// Thin lists the goals that too few schedules reached, if there were enough schedules to judge.
func (r *Report) Thin() []string {
	var thin []string
	for _, name := range goals() {
		if r.Schedules >= enough && r.possible(name) > 0 && r.share(name) < leastShare {
			thin = append(thin, fmt.Sprintf("%s by %.2f %%", name, r.share(name)))
		}
	}
	return thin
}
