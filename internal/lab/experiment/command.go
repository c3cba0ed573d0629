package experiment

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/version"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// Options are the flags of the drill.
type Options struct {
	Faults         []string // names of shipped scenarios
	All            bool
	File           string // a scenario of the user's own
	Configurations []string
	Eras           []string
	Profile        string // empty: paper in virtual time, quick on the real clock
	Clock          string // empty: both with All, otherwise the real one
	Delays         string // empty: DefaultDelays
	Trials         int
	Out            string
	List           bool

	programs func() (stack.Programs, error)
}

// Flags adds the drill's flags.
func Flags(c *kingpin.CmdClause) *Options {
	o := &Options{}
	c.Flag("fault", "Scenario to run; can be repeated. --list shows them.").StringsVar(&o.Faults)
	c.Flag("all", "Run every scenario in virtual time, and one of each fault class and configuration in real time.").BoolVar(&o.All)
	c.Flag("scenario", "Run a scenario file of your own.").PlaceHolder("FILE").StringVar(&o.File)
	c.Flag("configuration", "Only this configuration ("+strings.Join(drill.Configurations(), ", ")+"); can be repeated.").
		EnumsVar(&o.Configurations, drill.Configurations()...)
	c.Flag("era", "Only this era ("+strings.Join(drill.Eras(), ", ")+"); can be repeated.").
		EnumsVar(&o.Eras, drill.Eras()...)
	c.Flag("profile", "Durations of boots, moves and service starts: paper (those of the white paper) or quick (short). "+
		"Default: paper in virtual time, quick in real time.").EnumVar(&o.Profile, model.Paper().Name, model.Quick().Name)
	c.Flag("clock", "real: the real programs. virtual: only Hypervigil's decisions, without waiting. "+
		"Default: both with --all, otherwise real.").EnumVar(&o.Clock, drill.VirtualClock, drill.RealClock, bothClocks)
	delaysFlag(c).StringVar(&o.Delays)
	c.Flag("trials", "Repetitions of each scenario.").Default("1").IntVar(&o.Trials)
	c.Flag("out", "Folder for report.txt, .md, .html and .json, and for logs.").
		Default(filepath.Join("build", "drill")).StringVar(&o.Out)
	c.Flag("list", "List the scenarios.").BoolVar(&o.List)
	o.programs = stack.ChainFlags(c, stack.FourPrograms)
	return o
}

const bothClocks = "both"

// ErrDiffers is the error of a drill with an unexpected result.
var ErrDiffers = errors.New("unexpected result")

// Run runs the drill, shows its progress and writes the reports. It returns ErrDiffers if a result is not as expected; the
// reports are complete then, too.
func (o *Options) Run(ctx context.Context, out io.Writer) error {
	scenarios, err := drill.Scenarios()
	if err != nil {
		return err
	}
	if o.List {
		for _, s := range scenarios {
			fmt.Fprintf(out, "%-26s %s\n", s.Name, s.Title)
		}
		return nil
	}
	plan, notes, err := o.plan(scenarios)
	if err != nil {
		return err
	}
	if o.Out, err = filepath.Abs(o.Out); err != nil {
		return err
	}
	if err := os.MkdirAll(o.Out, 0o755); err != nil {
		return err
	}
	p := newProgress(out, plan)
	r := drill.Report{
		Program: "hypervigil-lab " + version.Info(),
		Machine: fmt.Sprintf("%d processors, %s/%s", runtime.NumCPU(), runtime.GOOS, runtime.GOARCH),
		Command: "hypervigil-lab " + strings.Join(os.Args[1:], " "), Began: time.Now().UTC().Format(time.RFC3339),
	}
	fmt.Fprintf(out, "%d trials, which take about %s.\n", len(plan), p.left.Round(time.Second))
	for _, n := range notes {
		fmt.Fprintln(out, n)
	}
	on := &real{dir: o.Out, out: out}
	if slices.ContainsFunc(plan, func(c setting) bool { return c.Clock == drill.RealClock }) {
		if on.programs, err = o.programs(); err != nil {
			return err
		}
	}
	r.Trials, err = playAll(ctx, plan, on, p)
	if err != nil && len(r.Trials) == 0 {
		return err
	}
	r.Parameters = append(parametersOf(plan), on.parameters...)
	if err := errors.Join(err, r.Save(o.Out, "report")); err != nil {
		return err
	}
	if err := r.Print(out); err != nil {
		return err
	}
	if err := o.as2010(out, plan, r); err != nil {
		return err
	}
	fmt.Fprintf(out, "\nFull report: %s\n", filepath.Join(o.Out, "report.html"))
	return differences(r)
}

// differences is the error that names every unexpected result.
func differences(r drill.Report) error {
	var errs []error
	for _, t := range r.Trials {
		for _, f := range t.Failures {
			errs = append(errs, fmt.Errorf("%w: %s, trial %d: %s", ErrDiffers, drill.KeyOf(t), t.Repetition, f))
		}
	}
	return errors.Join(errs...)
}

// plan lists the trials, those in virtual time first. The notes say what is played otherwise than it was asked for.
func (o *Options) plan(scenarios []drill.Scenario) (list []setting, notes []string, err error) {
	chosen, err := o.choose(scenarios)
	if err != nil {
		return nil, nil, err
	}
	if o.Trials < 1 {
		return nil, nil, fmt.Errorf("--trials=%d: must be 1 or more", o.Trials)
	}
	if _, err := parseDelays(o.Delays); err != nil {
		return nil, nil, fmt.Errorf("--delays: %w", err)
	}
	table, err := drill.Table()
	if err != nil {
		return nil, nil, err
	}
	clock := o.Clock
	if clock == "" {
		clock = drill.RealClock
		if o.All {
			clock = bothClocks
		}
	}
	var virtually, alone, monitored []setting // those without a receiver come first: several of them run at once
	for _, s := range chosen {
		noted := false
		for _, c := range o.rows(s, table) {
			why := playable(s, c.Expected, o.profile(model.Quick()))
			inReal := clock != drill.VirtualClock && why == "" && (!o.All || represents(c))
			if !noted && !o.All && clock == drill.RealClock && why != "" {
				notes = append(notes, fmt.Sprintf("%s runs in virtual time only: %s.", s.Name, why))
				noted = true
			}
			for n := range o.Trials {
				c.Repetition = n + 1
				if clock != drill.RealClock || why != "" && !o.All {
					c.Clock, c.Profile = drill.VirtualClock, o.profile(model.Paper())
					virtually = append(virtually, c)
				}
				if inReal {
					c.Clock, c.Profile, c.delays = drill.RealClock, o.profile(model.Quick()), o.Delays
					if c.monitored() {
						monitored = append(monitored, c)
					} else {
						alone = append(alone, c)
					}
				}
			}
		}
	}
	if list = slices.Concat(virtually, alone, monitored); len(list) == 0 {
		return nil, nil, errors.New("these scenarios do not exist in these configurations and eras")
	}
	return list, notes, nil
}

func (o *Options) profile(fallback model.Profile) model.Profile {
	if p, err := model.ProfileNamed(o.Profile); err == nil {
		return p
	}
	return fallback
}

// choose finds the scenarios that are meant.
func (o *Options) choose(scenarios []drill.Scenario) ([]drill.Scenario, error) {
	var list []drill.Scenario
	if o.All {
		list = append(list, scenarios...)
	}
	for _, name := range o.Faults {
		s, err := drill.ScenarioNamed(name)
		if err != nil {
			return nil, fmt.Errorf("--fault: %w", err)
		}
		list = append(list, s)
	}
	if o.File != "" {
		b, err := os.ReadFile(o.File)
		if err != nil {
			return nil, err
		}
		s, err := drill.ParseScenario(o.File, b)
		if err != nil {
			return nil, err
		}
		list = append(list, s)
	}
	if len(list) == 0 {
		return nil, errors.New("no scenario; use --fault=NAME, --scenario=FILE or --all")
	}
	return list, nil
}

// rows are a scenario's, within the chosen configurations and eras. One of which nothing is expected is played in each.
func (o *Options) rows(s drill.Scenario, table []drill.Expected) []setting {
	in := func(list []string, word string) bool { return len(list) == 0 || slices.Contains(list, word) }
	expected := s.Expectations()
	if len(expected) == 0 {
		for _, e := range table {
			if e.Fault == s.Name {
				expected = append(expected, e)
			}
		}
	}
	var list []setting
	for _, e := range expected {
		if in(o.Configurations, e.Configuration) && in(o.Eras, e.Era) {
			list = append(list, setting{Scenario: s, Configuration: e.Configuration, Era: e.Era, Expected: &e})
		}
	}
	if len(expected) > 0 {
		return list
	}
	for _, c := range drill.Configurations() {
		for _, e := range drill.Eras() {
			if in(o.Configurations, c) && in(o.Eras, e) {
				list = append(list, setting{Scenario: s, Configuration: c, Era: e})
			}
		}
	}
	return list
}

// represents reports whether a row is its class' on the real clock: one scenario of each class, in today's era, and the
// plainest of those in which nothing is wrong with SQL Server.
func represents(s setting) bool {
	ofClass := map[string]string{
		"service": serviceCrash, "hang": "sql-hang", "guest": "guest-crash", "network": "lan-board", "host": powerOff,
		"storage": "volume-lost", "resource": "guest-starved", "internal": "sql-internal", "database": "database-suspect",
		"": "monitor-password",
	}
	return s.Era == drill.EraToday && ofClass[s.Scenario.Class] == s.Scenario.Name
}

// The scenarios of the white paper's measurement, and of the fault that it found in itself: two failovers.
const (
	serviceCrash = "service-crash"
	powerOff     = "host-power-off"
)

// as2010 plays what the white paper played with the receiver of 2010, beside ours, and writes a report of its own: the other
// one holds what is ours alone.
func (o *Options) as2010(out io.Writer, plan []setting, r drill.Report) error {
	v := &virtual{}
	both := r
	both.Trials, both.Parameters = nil, append(slices.Clip(r.Parameters), of2010s())
	for _, name := range []string{serviceCrash, powerOff} {
		i := slices.IndexFunc(plan, func(s setting) bool { return s.Scenario.Name == name && s.monitored() })
		if i < 0 {
			continue
		}
		theirs := len(both.Trials)
		for n := range max(o.Trials, 3) {
			c := of2010(setting{Scenario: plan[i].Scenario, Clock: drill.VirtualClock, Profile: model.Paper(), Repetition: n + 1})
			t, err := v.play(c)
			if err != nil {
				return fmt.Errorf("the receiver of 2010: %w", err)
			}
			both.Trials = append(both.Trials, t)
		}
		ours := len(both.Trials)
		for _, t := range r.Trials {
			if t.Scenario == name && t.Configuration == drill.MonitoredHostCluster {
				both.Trials = append(both.Trials, t)
			}
		}
		fmt.Fprintf(out, "\n%s:\n  with the monitoring of 2010: %s\n  with Hypervigil: %s\n", plan[i].Scenario.Title,
			came(both.Trials[theirs:ours]), came(both.Trials[ours:]))
	}
	if len(both.Trials) == 0 {
		return nil
	}
	fmt.Fprintf(out, "\nComparison with 2010: %s\n", filepath.Join(o.Out, "2010.html"))
	return both.Save(o.Out, "2010")
}

// came summarises trials: the most failovers, and how long SQL Server was down.
func came(trials []drill.Trial) string {
	failovers, n, least, maximum := 0, 0, 0.0, 0.0
	for _, t := range trials {
		failovers = max(failovers, t.FailoversByCluster+t.FailoversCommanded)
		if d := t.SQLDownSeconds; d != nil {
			if n == 0 || *d < least {
				least = *d
			}
			n, maximum = n+1, max(maximum, *d)
		}
	}
	if n == 0 {
		return fmt.Sprintf("%d failovers, SQL Server still down", failovers)
	}
	return fmt.Sprintf("%d failovers, SQL Server down for %.0f to %.0f s", failovers, least, maximum)
}
