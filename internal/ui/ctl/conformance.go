package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/conformance"
)

// addConformance adds "preflight conformance". The name is a parameter, because the command also keeps its earlier name
// (addEarlierNames).
func (l *commandLine) addConformance(ctx context.Context, name string) {
	c := l.app.Command(name, "Check whether your machines behave as Hypervigil expects, and write a report without names for its "+
		"developers. Nothing is changed, unless you pass --change-vm. The exit status is 1 if a machine behaves differently.")
	file := configFlag(c).String()
	out := c.Flag("out", "Output folder for report.txt and report.json.").Default("conformance").String()
	options := conformance.Options{Logger: log.NewNopLogger()}
	c.Flag("change-vm", "Machine that nobody needs, as CLUSTER/VM. CLUSTER is the name of its cluster or group. "+
		"Its SQL Server is ended. In a failover cluster, it is also reset, "+
		"moved, and made to fail.").
		StringVar(&options.ChangeVM)
	c.Flag("confirm", "The same VM again, to confirm.").StringVar(&options.Confirm)
	c.Flag("drill", "Output folder of a drill, whose figures the report should contain. Repeatable.").PlaceHolder("FOLDER").
		StringsVar(&options.Drills)
	examples(c, "preflight conformance --out conformance")
	l.run[c.FullCommand()] = func() error {
		cfg, err := config.Load(*file)
		if err != nil {
			return err
		}
		if options.ChangeVM != options.Confirm {
			return fmt.Errorf("--change-vm %q and --confirm %q differ; pass the VM that may be changed in both", options.ChangeVM, options.Confirm)
		}
		if slices.ContainsFunc(options.Drills, func(folder string) bool { return sameFolder(folder, *out) }) {
			return fmt.Errorf("--out %s would replace the report of the drill; choose another folder", *out)
		}
		cleanup := "writing the report"
		if options.ChangeVM != "" {
			cleanup = "restoring the VM if it was changed, for up to ten minutes"
			// Ctrl-C also ends a tee that reads our output. Writing to it would then end this program before the VM is restored.
			signal.Ignore(syscall.SIGPIPE)
		}
		stop := announceInterrupt(ctx, l.stderr, cleanup)
		defer stop()
		options.Memory = rejectedFile(cfg)
		clusters, err := conformance.Open(cfg, options)
		if err != nil {
			return errors.Join(err, clusters.Close())
		}
		err = runConformance(ctx, clusters, *out, l.stdout)
		closeErr := clusters.Close()
		return errors.Join(clusters.Explain(err), closeErr)
	}
}

func sameFolder(a, b string) bool {
	first, firstErr := os.Stat(a)
	second, secondErr := os.Stat(b)
	return firstErr == nil && secondErr == nil && os.SameFile(first, second)
}

// announceInterrupt says what the command is still doing when ctx ends. Nothing is written after stop has returned.
func announceInterrupt(ctx context.Context, w io.Writer, cleanup string) (stop func()) {
	announced := make(chan struct{})
	cancel := context.AfterFunc(ctx, func() {
		defer close(announced)
		_ = say(w, "interrupted; %s", cleanup)
	})
	return func() {
		cancelledInTime := cancel()
		if !cancelledInTime {
			<-announced // the message is being written, or has been
		}
	}
}

// runConformance checks everything, prints a line for each assertion, and writes the report.
func runConformance(ctx context.Context, clusters *conformance.Clusters, out string, stdout io.Writer) error {
	// Writing an empty report finds an unusable folder now, and not after minutes of work.
	if err := (conformance.Report{}).Write(out); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	p := &printer{w: stdout}
	total := len(clusters.Assertions())
	count := map[conformance.Result]int{}
	done := 0
	report := clusters.Run(ctx, func(a conformance.Assertion, results []conformance.Outcome) {
		done++
		result := combinedResult(results)
		count[result]++
		p.line("%2d/%d %s: %s", done, total, a.Name, describeResult(result))
		if result == conformance.Fails {
			p.prose("        ", "Expected: "+a.Expects)
		}
		writeProblems(p, results)
		if p.err != nil {
			stop() // the operator can no longer see what happens to the VM
		}
	})
	if err := errors.Join(p.err, report.Write(out)); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	p.line("\nOpen questions. Hypervigil works with either answer:")
	for _, a := range report.Answers {
		p.prose("  ", a.Text())
	}
	p.line("\n%d of %d assertions were checked: %d hold, %d fail.", count[conformance.Holds]+count[conformance.Fails], total,
		count[conformance.Holds], count[conformance.Fails])
	p.line("Report: %s. It contains no names, addresses or passwords.", filepath.Join(out, "report.txt"))
	if ctx.Err() != nil {
		return errors.Join(p.err, errors.New("interrupted; the report contains what was checked before"))
	}
	p.line("Please attach this file to an issue at https://github.com/hypervigil/hypervigil/issues, even if everything holds.")
	switch {
	case p.err != nil:
		return p.err
	case count[conformance.Fails] > 0:
		return fmt.Errorf("%d assertions fail", count[conformance.Fails])
	}
	return nil
}

// combinedResult is the result of an assertion on all machines. It fails if it fails on one, and otherwise holds if it holds on one.
func combinedResult(results []conformance.Outcome) conformance.Result {
	all := conformance.Unseen
	for _, o := range results {
		if o.Result == conformance.Fails {
			return conformance.Fails
		}
		if o.Result == conformance.Holds {
			all = conformance.Holds
		}
	}
	return all
}

// describeResult writes a result as people read it.
func describeResult(r conformance.Result) string {
	switch r {
	case conformance.Holds:
		return "holds"
	case conformance.Fails:
		return "FAILS"
	default:
		return "not checked"
	}
}

// writeProblems prints why an assertion fails or could not be checked, with the names that the report does not have.
// It stops after maxErrors different texts, and counts the rest.
func writeProblems(p *printer, results []conformance.Outcome) {
	omitted := 0
	reported := map[string]bool{} // the texts that were printed, without the name of the machine
	for _, o := range results {
		if o.Result == conformance.Holds {
			continue
		}
		text := o.Says
		if o.Err != nil {
			text += ": " + o.Err.Error()
		}
		if o.Result == conformance.Unseen && reported[text] {
			continue // the same on every machine
		}
		if len(reported) == maxErrors {
			omitted++
			continue
		}
		reported[text] = true
		if o.Machine != "" {
			text = o.Machine + ": " + text
		}
		p.prose("        ", text)
	}
	if omitted > 0 {
		p.line("        and %d more, see the report", omitted)
	}
}
