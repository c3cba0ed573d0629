// Package onsite runs the drill on real machines: an operator causes the fault, and the package measures the detection (from
// Prometheus and the receiver), the commands (from the receiver's incident), the outage (with transactions) and the service's stop
// and start (from the guest's event log). It sends no command itself.
//
//	report, err := onsite.Run(ctx, onsite.Options{…})
//
// It starts only if all its checks pass. Times count from the moment at which the operator presses Enter. It creates its own tables
// in the given database and removes them at the end; see package load. It does not import the lab.
//
// It follows the fault with drill.Trialling, as internal/lab/experiment does. But a real cluster has no counters that say what truly
// happened, so commands, failovers and the outage come from other sources here (measure.go).
package onsite

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/common/version"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/internal/setup/drill/load"
)

// Options are what a drill needs. Config, Logger, Memory, Cluster, VM, Endpoints' Receiver and Prometheus, Fault, the load's
// database, In and Out are required.
type Options struct {
	Config    *config.Config
	Logger    log.Logger
	Memory    string // file with the passwords that earlier commands found to be wrong
	Endpoints drill.Endpoints
	// Cluster, VM and Instance are inventory names. Instance may be empty if the VM has only one.
	Cluster, VM, Instance string
	Fault                 string // one of Faults
	Era                   string // one of drill.Eras; the default is today
	Load                  Load
	// IncidentTimeout is how long after the fault an incident may take to come; the default is 5 min. Limit is how long the whole trial may
	// take; the default is 30 min.
	IncidentTimeout, Limit time.Duration
	In                     io.Reader // the operator's keyboard
	Out                    io.Writer // what the operator reads
	Command                string    // the words that repeat the drill, for the report

	// ping replaces the function of that name in tests.
	ping func(ctx context.Context, host string, answered func()) error
}

// Load is the load during the fault.
type Load struct {
	Credential string // of hypervigil.yml; the default is the instance's own
	Database   string
	Shape      load.Shape
	Rows       int
	Hold       time.Duration
}

// The times of a drill besides those of Options.
const (
	defaultIncidentTimeout = 5 * time.Minute
	defaultLimit           = 30 * time.Minute
	checkTimeout           = 30 * time.Second // of the checks
	countTimeout           = 5 * time.Minute  // of the count afterwards
	removeTimeout          = 2 * time.Minute  // of the removal of the tables
)

// profile replaces the lab's profile in the report: no duration is a parameter here.
const profile = "real"

// ErrRefused is the error of a drill whose checks did not pass: nothing was done.
var ErrRefused = errors.New("the drill did not start")

// Run makes the checks, starts the load, asks the operator to cause the fault, and measures what follows. If the error is nil, the report
// has one trial, whose Failures list what went wrong.
func Run(ctx context.Context, o Options) (_ drill.Report, err error) {
	if err := o.complete(); err != nil {
		return drill.Report{}, err
	}
	s, err := open(o)
	if err != nil {
		return drill.Report{}, err
	}
	defer func() {
		closeErr := s.close()
		err = errors.Join(s.clients.Explain(err), closeErr)
	}()
	began := time.Now()
	list := check(s.readFacts(ctx), began)
	s.print(list)
	if slices.ContainsFunc(list, func(c Check) bool { return !c.OK }) {
		return drill.Report{}, ErrRefused
	}
	if err := s.load.Prepare(ctx); err != nil {
		return drill.Report{}, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	defer func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), removeTimeout)
		defer cancel()
		err = errors.Join(err, s.load.Remove(ctx))
	}()
	trial, err := s.trial(ctx)
	if err != nil {
		return drill.Report{}, err
	}
	return drill.Report{
		Trials: []drill.Trial{trial}, Command: o.Command, Began: began.UTC().Format(time.RFC3339),
		Program: version.Info(), Machine: fmt.Sprintf("%s/%s, %d processors; the drill ran on site", runtime.GOOS, runtime.GOARCH,
			runtime.NumCPU()),
	}, nil
}

// complete checks the options and fills in what may be left out.
func (o *Options) complete() error {
	switch {
	case o.Config == nil, o.Logger == nil, o.In == nil, o.Out == nil:
		return errors.New("drill: Config, Logger, In and Out are needed")
	case o.Endpoints.Receiver == "" || o.Endpoints.Prometheus == "":
		return errors.New("drill: the URLs of Hypervigil and Prometheus are required")
	case o.Endpoints.LabControl != "":
		return errors.New("drill: use hypervigil-lab drill for the lab")
	}
	vm := o.Config.VirtualMachine(o.Cluster, o.VM)
	if vm == nil {
		return fmt.Errorf("drill: %s/%s is not in hypervigil.yml", o.Cluster, o.VM)
	}
	if len(vm.SQLServers) == 0 {
		return fmt.Errorf("drill: %s/%s has no SQL Server", o.Cluster, o.VM)
	}
	if o.Instance == "" && len(vm.SQLServers) == 1 {
		o.Instance = vm.SQLServers[0].Instance
	}
	if o.Config.SQLServer(o.Cluster, o.VM, o.Instance) == nil {
		var names []string
		for _, q := range vm.SQLServers {
			names = append(names, q.Instance)
		}
		return fmt.Errorf("drill: %s/%s has no instance %q: use one of %s", o.Cluster, o.VM, o.Instance, strings.Join(names, ", "))
	}
	if _, err := faultNamed(o.Fault); err != nil {
		return err
	}
	if possible := faultsOn(vm.RunsOn); !slices.Contains(possible, o.Fault) {
		return fmt.Errorf(`drill: Hypervigil does not recover %s/%s from %s, because it has "runs_on: %s": use one of %s`,
			o.Cluster, o.VM, o.Fault, vm.RunsOn, strings.Join(possible, ", "))
	}
	o.Era = cmp.Or(o.Era, drill.EraToday)
	if !slices.Contains(drill.Eras(), o.Era) {
		return fmt.Errorf("drill: unknown era %q: use %s", o.Era, strings.Join(drill.Eras(), " or "))
	}
	if c := o.Load.Credential; c != "" && o.Config.Credentials[c] == nil {
		return fmt.Errorf("drill: credential %q is not in hypervigil.yml", c)
	}
	if o.ping == nil {
		o.ping = ping
	}
	o.IncidentTimeout = cmp.Or(o.IncidentTimeout, defaultIncidentTimeout)
	o.Limit = cmp.Or(o.Limit, defaultLimit)
	return nil
}

// print writes the checks.
func (s *scene) print(list []Check) {
	s.printLine("Drill on %s/%s, instance %s: %s.\n\nChecks:", s.Cluster, s.VM, s.Instance, s.scenario.Title)
	for _, c := range list {
		word := "ok"
		if !c.OK {
			word = "FAILED"
		}
		s.printLine("  %-8s %s: %s", word, c.Name, c.Detail)
		if !c.OK && c.Unblock != "" {
			s.printLine("           do this: %s", c.Unblock)
		}
	}
}

// trial is the fault and what follows from it, under load.
func (s *scene) trial(ctx context.Context) (drill.Trial, error) {
	host, _, err := net.SplitHostPort(s.Config.SQLServer(s.Cluster, s.VM, s.Instance).Endpoint())
	if err != nil {
		return drill.Trial{}, err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	var work sync.WaitGroup
	var loadErr error
	work.Go(func() { loadErr = s.load.Run(running) })
	work.Go(func() { s.pings.run(running, host, s.ping) })
	stopLoad := func() error {
		s.stopped = time.Now()
		stop()
		work.Wait()
		return loadErr
	}
	s.printLine("\nRunning %v transactions in %s of database %s. Waiting for the first commit.", s.Load.Shape,
		strings.Join(s.load.Tables(), " and "), s.Load.Database)
	if err := s.waitForCommit(ctx, time.Time{}); err != nil {
		return drill.Trial{}, errors.Join(err, stopLoad())
	}
	faultAt, err := s.prompt(ctx)
	if err != nil {
		return drill.Trial{}, errors.Join(err, stopLoad())
	}
	trial, err := s.watch(ctx, faultAt)
	stopErr := stopLoad()
	if err := errors.Join(err, stopErr); err != nil {
		return drill.Trial{}, err
	}
	s.printLine("\nCounting the transactions …")
	counting, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	m := s.measure(counting, faultAt)
	m.complete(&trial, faultAt)
	return trial, nil
}

// waitForCommit waits for a commit that is acknowledged after a moment.
func (s *scene) waitForCommit(ctx context.Context, after time.Time) error {
	bounded, cancel := context.WithTimeout(ctx, s.Limit)
	defer cancel()
	if err := drill.Until(bounded, func() bool { return s.load.Tally().LastAcknowledged.After(after) }); err != nil {
		return cmp.Or(context.Cause(ctx), fmt.Errorf("no transaction was committed within %s: %v", s.Limit, s.load.Tally().Errors))
	}
	return nil
}

// prompt shows the operator the command that causes the fault, and returns when Enter is pressed.
func (s *scene) prompt(ctx context.Context) (time.Time, error) {
	s.printLine("\nNow cause the fault: %s.\n\n  %s\n", s.scenario.Title, s.fault.instruct(s))
	s.printLine("Press Enter at the same moment. Press Ctrl-C to cancel.")
	line := make(chan error, 1)
	// A read from the keyboard cannot be cancelled. If ctx ends first, this goroutine waits until the program ends.
	go func() {
		_, err := bufio.NewReader(s.In).ReadString('\n')
		line <- err
	}()
	select {
	case <-ctx.Done():
		return time.Time{}, context.Cause(ctx)
	case err := <-line:
		if err != nil {
			return time.Time{}, fmt.Errorf("nobody pressed Enter: %w", err)
		}
		return time.Now(), nil
	}
}

// watch follows the fault until its incident has ended and SQL Server serves the load again, or until Limit. It returns what is known then.
func (s *scene) watch(ctx context.Context, at time.Time) (drill.Trial, error) {
	bounded, cancel := context.WithTimeout(ctx, s.Limit)
	defer cancel()
	t := drill.Trialling{
		Endpoints: s.Endpoints, Out: s.Out, Cluster: s.Cluster, At: at, Profile: profile, IncidentTimeout: s.IncidentTimeout,
		Fault: drill.Fault{Fault: s.Fault, VM: s.VM, Instance: s.Instance},
	}
	trial, err := t.Watch(bounded)
	trial.Scenario = s.scenario.Name
	trial.Title = s.scenario.Title
	trial.Class = s.scenario.Class
	trial.Configuration = s.configuration
	trial.Era = s.Era
	trial.Clock = drill.RealClock
	trial.Repetition = 1
	if s.configuration != drill.Configuration { // most of these safety checks are about a cluster
		trial.Timeline = slices.DeleteFunc(trial.Timeline, func(m drill.Moment) bool {
			_, outcome := m.Verdict()
			return outcome == guard.NotApplicable
		})
	}
	switch {
	case ctx.Err() != nil:
		return trial, context.Cause(ctx)
	case err != nil:
		trial.Failures = append(trial.Failures, err.Error())
	}
	if trial.Outcome != string(incident.Healed) && trial.Outcome != "" {
		s.printLine("\n%s: %s\nIf SQL Server is down, start it. The drill waits until it works again.", trial.Outcome, trial.Summary)
	}
	if err := s.waitForCommit(bounded, time.Now()); err != nil {
		if ctx.Err() != nil {
			return trial, context.Cause(ctx)
		}
		trial.Failures = append(trial.Failures, "SQL Server does not work at the end")
	}
	return trial, nil
}

// pause waits for d. It returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

func (s *scene) printLine(format string, args ...any) {
	fmt.Fprintf(s.Out, format+"\n", args...)
}
