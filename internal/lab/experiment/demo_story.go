package experiment

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/neighbours"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/rules"
)

const (
	storyWidth = 120
	// storySilence is after how many seconds without a line the story shows that it goes on.
	storySilence = 45
	// storyLines is more than an act ever has, so that no act waits until its lines are printed.
	storyLines = 1000
)

// story has the moments of an act that a newcomer needs. The report has all of them.
type story struct {
	summary
	lab func(look func(*model.Model))

	lines chan storyLine // closed after trial and err are set
	trial drill.Trial
	err   error

	last      float64 // the time of the newest line
	alerted   bool
	confirmed bool
}

type storyLine struct{ prefix, text string }

func newStory(s summary, lab func(func(*model.Model))) *story {
	return &story{summary: s, lab: lab, lines: make(chan storyLine, storyLines)}
}

// paragraph prints a text after a prefix, and indents its further lines.
func paragraph(out io.Writer, prefix, s string) {
	for line := range strings.Lines(text.WrapSoft(display.Line(s), storyWidth-len(prefix))) {
		fmt.Fprintln(out, prefix+strings.TrimSpace(line))
		prefix = strings.Repeat(" ", len(prefix))
	}
}

// sinceFault is the prefix of a line.
func sinceFault(seconds float64) string { return fmt.Sprintf("%5.0f s  ", seconds) }

func (s *story) line(seconds float64, text string) {
	s.last = max(s.last, seconds)
	s.lines <- storyLine{prefix: sinceFault(seconds), text: text}
}

// continued adds a line without a time of its own.
func (s *story) continued(text string) {
	s.lines <- storyLine{prefix: strings.Repeat(" ", len(sinceFault(0))), text: text}
}

func (s *story) play(ctx context.Context, a act, stage *stack.Stage) {
	defer close(s.lines)
	s.trial, s.err = a.run(ctx, stage, s.add)
	if s.err == nil {
		s.end(s.trial)
	}
}

// add follows an act up to the decision.
func (s *story) add(m drill.Moment) {
	switch m.Event {
	case drill.EventAlert:
		if s.alerted { // a restart raises further alerts
			return
		}
		s.alerted = true
		s.line(m.AtSeconds, "The alert "+strings.Fields(m.Detail)[0]+" fires.")
		s.lab(s.askCluster)
	case string(incident.Acting):
		if s.confirmed {
			return
		}
		s.confirmed = true
		s.line(m.AtSeconds, s.confirmation)
	case drill.EventFailover:
		s.line(m.AtSeconds, "The cluster moves the VM: "+m.Detail+".")
	case string(incident.Refused), string(incident.Proposed), string(incident.Escalated):
		s.line(m.AtSeconds, m.Detail)
	case drill.EventStill:
		if m.AtSeconds-s.last >= storySilence {
			s.last = m.AtSeconds
			s.continued("…")
		}
	}
}

// askCluster adds a line if the simulated cluster reports the VM as healthy right now.
func (s *story) askCluster(m *model.Model) {
	v := m.VM(s.vm)
	if v.GroupNow() == wmi.GroupOnline && v.Heartbeat == wmi.HeartbeatOK {
		s.continued(fmt.Sprintf("The cluster calls %s healthy: its role is online on %s, and its heartbeat is OK.", s.vm, v.Owner))
	}
}

// end adds the commands, and the result by the counters of the simulated cluster.
func (s *story) end(t drill.Trial) {
	var commands []string
	var issued float64
	for _, m := range slices.Backward(t.Timeline) {
		if m.Event == "issued" {
			commands = slices.Insert(commands, 0, m.Detail)
			issued = m.AtSeconds
		}
	}
	if len(commands) > 0 {
		s.line(issued, "Hypervigil acts: "+strings.Join(commands, ", ")+".")
	}
	result := fmt.Sprintf("Result: %s, %s.", display.Plural(len(t.Commands), "command"),
		display.Plural(t.FailoversCommanded+t.FailoversByCluster, "failover"))
	if t.Lost != nil {
		result += fmt.Sprintf(" %d of %d committed transactions were lost.", *t.Lost, *t.Acknowledged)
	}
	for _, m := range slices.Backward(t.Timeline) {
		if m.Event == drill.EventUp {
			s.line(m.AtSeconds, "SQL Server answers again. "+result)
			return
		}
	}
	if len(t.Plan) > 0 && len(t.Commands) == 0 {
		s.continued("To do it yourself: " + strings.Join(t.Plan, "; "))
	}
	s.continued(result)
}

// printMail waits until the mail about a recovery is in the mailbox, and prints its subject.
func printMail(ctx context.Context, out io.Writer, t drill.Trial, mailbox func() []neighbours.Mail) error {
	faultAt, err := time.Parse(time.RFC3339, t.FaultAt)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, patience, fmt.Errorf("%s have passed", patience))
	defer cancel()
	aboutRecovery := func(m neighbours.Mail) bool {
		return strings.Contains(m.Text, rules.Healed) && strings.Contains(m.Subject, t.VM)
	}
	if err := drill.Until(ctx, func() bool { return slices.ContainsFunc(mailbox(), aboutRecovery) }); err != nil {
		return fmt.Errorf("wait for the mail about %s: %w", t.VM, err)
	}
	all := mailbox()
	mail := all[slices.IndexFunc(all, aboutRecovery)]
	paragraph(out, sinceFault(mail.At.Sub(faultAt).Seconds()), `You get a mail: "`+mail.Subject+`"`)
	return nil
}
