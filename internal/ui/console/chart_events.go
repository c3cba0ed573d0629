package console

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/ui/chart"
)

// machine is what charts are about.
type machine struct {
	crumb
	subject chart.Subject
	cluster string
	// vms are those whose outages and actions the charts mark. If node is set, only while they were on that node.
	vms  []*config.VirtualMachine
	node string
}

// events lists what the charts of a period mark. The history has the outages with their first action, and the incidents have all commands
// of the last day. If the history cannot be read, the error comes with the commands.
func (c *console) events(ctx context.Context, m machine, p chart.Period) (events []chart.Event, err error) {
	s, book := c.State(), &history.Book{}
	if c.History != nil {
		read, failed := c.History(ctx, p.From, p.To)
		book, err = cmp.Or(read, book), failed
	}
	commands := map[evidence.VM][]chart.Event{}
	for i := range s.Incidents.All() {
		for _, sent := range i.Commands {
			if e := (chart.Event{From: sent.Issued, To: sent.Issued, Action: true, Text: sent.Command.Cmdlet}); !sent.Issued.IsZero() {
				if sent.Rung.Kind() == config.OnService {
					e.Of = i.Instance
				}
				commands[i.VM] = append(commands[i.VM], e)
			}
		}
	}
	for _, vm := range m.vms {
		own := commands[evidence.VM{Cluster: m.cluster, Name: vm.Name}]
		for _, subject := range history.SubjectsOf(m.cluster, vm) {
			for _, o := range book.Outages(subject, p.From, p.To) {
				if o.State == history.Down {
					own = append(own, chart.Event{From: o.From, To: cmp.Or(o.To, book.Until), Of: subject.Name, Text: o.Title(subject)})
				}
				if _, kept := s.Incidents.Get(o.Incident); o.Plan.Stage == history.Sent && !kept {
					own = append(own, chart.Event{From: o.Plan.At, To: o.Plan.At, Action: true, Of: subject.Name, Text: o.Response()})
				}
			}
		}
		for _, e := range own {
			if m.node == "" || strings.EqualFold(ownerBefore(s.Clusters[m.cluster].Owners[vm.GroupName()], e.From), m.node) {
				events = append(events, e)
			}
		}
	}
	slices.SortStableFunc(events, func(a, b chart.Event) int { return a.From.Compare(b.From) })
	return events, err
}

// ownerBefore is the node that had a group just before a time; empty if that is not known any more.
func ownerBefore(owners []guard.Ownership, t time.Time) (node string) {
	for _, o := range owners {
		if o.Since.Before(t) {
			node = o.Node
		}
	}
	return node
}
