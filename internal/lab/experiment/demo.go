package experiment

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/neighbours"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// The files of a demo in its folder.
const (
	reportFile = "report.json"
	envFile    = "env"
	stageFile  = "stage.log" // what was started
)

// patience is how long the demo waits for the end of an incident, and then for its mail. It only ends a demo that is stuck. On a
// busy machine, late answers can look like a storm, after which Hypervigil waits for 5 min.
const patience = 10 * time.Minute

// DemoOptions are the flags of the demo.
type DemoOptions struct {
	Fault  string // one of demoFaults or serviceFaults, or with Keep any fault of the lab; empty: twoActs, or none with Keep
	Policy string // empty or heal-clean-stop
	Keep   string // KEEP=1
	Delays string // empty: DefaultDelays
	Dir    string

	programs func() (stack.Programs, error)
}

// demoFaults are one of each way in which SQL Server is lost. The drill has them all.
func demoFaults() []string {
	return []string{
		model.ServiceCrash, model.ServiceStop, model.SQLHang, model.GuestCrash, model.GuestHang, model.HostPowerOff,
		model.LANBoard,
	}
}

// DemoFlags adds the demo's flags. Each can be given by the environment too, as make does.
func DemoFlags(c *kingpin.CmdClause) *DemoOptions {
	o := &DemoOptions{}
	c.Flag("fault", "Fault of SQL01: "+strings.Join(demoFaults(), ", ")+
		". Or of another Windows service: "+strings.Join(serviceFaults(), ", ")+". The default is "+model.SQLHang+
		" of SQL02, together with "+model.LANBoard+". With --keep 1 it can be any fault of the lab, and the default is none.").
		Envar("FAULT").StringVar(&o.Fault)
	c.Flag("policy", "heal-clean-stop also starts a SQL Server that was stopped on purpose.").Envar("POLICY").StringVar(&o.Policy)
	c.Flag("keep", "1: keep everything running until Ctrl-C, and report the faults that you cause.").Envar("KEEP").StringVar(&o.Keep)
	delaysFlag(c).Envar("DELAYS").StringVar(&o.Delays)
	c.Flag("dir", "Folder for the report, logs and configuration files.").Default(filepath.Join("build", "demo")).StringVar(&o.Dir)
	o.programs = stack.ChainFlags(c, stack.OneProgram)
	return o
}

// check names what cannot be meant.
func (o DemoOptions) check() error {
	var errs []error
	all := append(demoFaults(), serviceFaults()...)
	ofLab := slices.ContainsFunc(model.Faults(), func(f model.Fault) bool { return f.Name == o.Fault })
	switch {
	case o.Fault == "", slices.Contains(all, o.Fault), ofLab && o.Keep == "1":
	case ofLab:
		errs = append(errs, fmt.Errorf("FAULT=%s needs KEEP=1: add it, or use one of %s", o.Fault, strings.Join(all, ", ")))
	default:
		errs = append(errs, fmt.Errorf("unknown fault FAULT=%s: use one of %s", o.Fault, strings.Join(all, ", ")))
	}
	if o.Policy != "" && o.Policy != drill.HealCleanStopPolicy {
		errs = append(errs, fmt.Errorf("unknown policy POLICY=%s: use %s, or omit it", o.Policy, drill.HealCleanStopPolicy))
	}
	if !slices.Contains([]string{"", "0", "1"}, o.Keep) {
		errs = append(errs, fmt.Errorf("invalid value KEEP=%s: use 1, or omit it", o.Keep))
	}
	return errors.Join(errs...)
}

// first is the fault that a demo causes before it keeps running; it has no name if none was chosen.
func (o DemoOptions) first() model.Request {
	switch {
	case slices.Contains(serviceFaults(), o.Fault):
		return serviceDemoOf(o.Fault).fault
	case o.Fault == model.SQLInternal:
		return model.Request{Fault: o.Fault, VM: "SQL01", Component: "query_processing"}
	}
	return model.Request{Fault: o.Fault, VM: "SQL01"}
}

// Run starts everything, causes the faults, prints and measures what follows, and stops everything. With KEEP=1 it causes a fault only
// if one was chosen, and reports all faults until ctx ends. It returns nil only if the result is as expected.
func (o DemoOptions) Run(ctx context.Context, out io.Writer) (err error) {
	began := time.Now()
	p, err := o.plot()
	if err != nil {
		return err
	}
	delays, err := parseDelays(o.Delays)
	if err != nil {
		return err
	}
	programs, err := o.programs()
	if err != nil {
		return err
	}
	if err := alone(ctx, filepath.Join(o.Dir, envFile)); err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(filepath.Join(o.Dir, reportFile)), os.RemoveAll(filepath.Join(o.Dir, envFile))); err != nil {
		return err
	}
	if err := os.MkdirAll(o.Dir, 0o755); err != nil {
		return err
	}
	progress, err := os.Create(filepath.Join(o.Dir, stageFile))
	if err != nil {
		return err
	}
	defer progress.Close()
	fmt.Fprintf(out, "Starting Hypervigil and a simulated Hyper-V cluster with %d hosts and %d VMs …\n", len(p.spec.Nodes), len(p.spec.VMs))
	stage := stack.Options{Dir: o.Dir, Programs: programs, Out: progress, Spec: p.spec, Policy: p.policy, Delays: delays}
	var mail *neighbours.MailServer
	if o.Keep == "1" {
		stage.Charts = true
		stage.Past = simulatedMonth(p.spec)
	} else {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return fmt.Errorf("start the mail server: %w", err)
		}
		mail = neighbours.StartMail(listener, neighbours.MailOptions{})
		defer mail.Close()
		stage.Smarthost = mail.Address
	}
	s, err := stack.Start(ctx, stage)
	if err != nil {
		return interrupted(ctx, err)
	}
	defer func() {
		err = errors.Join(err, s.Stop())
		if err == nil {
			fmt.Fprintf(out, "Everything has stopped. The demo took %.0f s.\n", time.Since(began).Seconds())
		}
	}()
	if err := s.Write(filepath.Join(o.Dir, envFile)); err != nil {
		return err
	}
	running, stop := s.While(ctx)
	defer stop()
	if o.Keep == "1" {
		return keep(running, s, o.first(), o.Dir, out)
	}
	return interrupted(ctx, p.play(running, s, mail, filepath.Join(o.Dir, reportFile), out))
}

// interrupted makes an error that only says that someone pressed Ctrl-C a plain one.
func interrupted(ctx context.Context, err error) error {
	if err != nil && ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return errors.New("interrupted")
	}
	return err
}

// alone refuses to start where another demo runs with the same folder: it would take its files away from under it.
func alone(ctx context.Context, env string) error {
	b, err := os.ReadFile(env)
	if err != nil {
		return nil // no file, no demo
	}
	_, control, _ := strings.Cut(string(b), "export HYPERVIGIL_LAB_CONTROL=")
	control, _, _ = strings.Cut(control, "\n")
	if s, err := (drill.Endpoints{LabControl: control}).State(ctx); err == nil && len(s.Nodes) > 0 {
		return fmt.Errorf("another demo is running (%s answers): stop it first", control)
	}
	return nil
}

// play plays the acts at the same time, prints them one after the other, and reports them at path. The error says how one differs from
// what was expected.
func (p plot) play(ctx context.Context, s *stack.Stage, mail *neighbours.MailServer, path string, out io.Writer) error {
	overridden, err := ofStage(s)
	if err != nil {
		return err
	}
	r := drill.Report{Parameters: append(parametersOf([]setting{{Era: drill.EraToday, Profile: p.spec.Profile}}), overridden...)}
	var acts sync.WaitGroup
	defer acts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var stories []*story
	for _, a := range p.acts {
		st := newStory(a.summary(), s.Lab.With)
		stories = append(stories, st)
		acts.Go(func() { st.play(ctx, a, s) })
	}
	for n, st := range stories {
		fmt.Fprintln(out)
		paragraph(out, heading(n, len(stories)), st.fault)
		for line := range st.lines {
			paragraph(out, line.prefix, line.text)
		}
		if st.err != nil {
			return st.err
		}
		r.Trials = append(r.Trials, st.trial)
		if err := r.Write(path); err != nil {
			return err
		}
		if len(st.trial.Failures) > 0 {
			return fmt.Errorf("%w: %s; %s has the details", ErrDiffers, strings.Join(st.trial.Failures, "; "), path)
		}
		if st.trial.Acts != drill.ByHypervigil {
			continue
		}
		if err := printMail(ctx, out, st.trial, mail.Mailbox); err != nil {
			return err
		}
	}
	fmt.Fprintf(out, "\nThe demo allows recovery and shortens some waits. %s has these settings and each safety check.\n", path)
	if len(p.acts) > 1 {
		fmt.Fprint(out, "To see a crash: make demo FAULT=service-crash. ")
	}
	fmt.Fprintln(out, "To open the console and cause faults yourself: make demo KEEP=1")
	return nil
}

// heading introduces the fault with the index n.
func heading(n, total int) string {
	switch {
	case total == 1:
		return "Fault: "
	case n == 0:
		return fmt.Sprintf("Fault 1 of %d: ", total)
	}
	return fmt.Sprintf("Fault %d of %d, at the same time: ", n+1, total)
}
