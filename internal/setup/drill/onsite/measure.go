package onsite

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/internal/setup/drill/load"
)

// measured is what was read after the trial. What could not be read is a note, and its figures stay unknown.
type measured struct {
	vm        evidence.VM
	load      load.Result
	counted   bool                // Verify succeeded, so that load is complete
	incidents []incident.Incident // all that the receiver has, also those of other VMs
	pingLost  *time.Duration      // nil: not measured
	owners    []drill.Series      // wsfc_group_owner_info of the virtual machine, by node
	events    []wmi.Event         // of SQL Server's service since the fault, newest first
	errors    []wmi.Event         // in the guest's logs since the fault
	expected  *drill.Expected     // nil if the table has no row for this drill
	notes     []string            // what could not be read, and why
}

// ownersBefore is how long before the fault the owner is looked for.
const ownersBefore = 2 * time.Minute

// measure reads what the trial left: the load's count, the receiver's incidents, the owners, the guest's logs.
func (s *scene) measure(ctx context.Context, faultAt time.Time) measured {
	m := measured{vm: evidence.VM{Cluster: s.Cluster, Name: s.VM}}
	noteIfFailed := func(what string, err error) {
		if err != nil {
			m.notes = append(m.notes, what+": "+strings.Join(strings.Fields(err.Error()), " "))
		}
	}
	var err error
	m.load, err = s.load.Verify(ctx)
	noteIfFailed("count the transactions", err)
	m.counted = err == nil
	m.pingLost, err = s.pings.result(s.stopped)
	noteIfFailed("ping is not measured", err)
	m.incidents, err = s.Endpoints.Incidents(ctx)
	noteIfFailed("Hypervigil's incidents", err)
	ownerQuery := fmt.Sprintf("wsfc_group_owner_info{cluster=%q,vm=%q}", s.Cluster, s.VM)
	m.owners, err = s.Endpoints.Range(ctx, ownerQuery, time.Since(faultAt)+ownersBefore)
	noteIfFailed("the owners of the group", err)
	if s.guest != nil {
		m.events, err = s.guest.ServiceEvents(ctx, faultAt, s.service)
		noteIfFailed("the service's events", err)
		m.errors, err = s.guest.StartErrors(ctx, faultAt, s.service)
		noteIfFailed("errors in the guest's logs", err)
	}
	table, err := drill.Table()
	noteIfFailed("what is expected", err)
	n := slices.IndexFunc(table, func(e drill.Expected) bool {
		return e.Fault == s.scenario.Name && e.Configuration == s.configuration && e.Era == s.Era
	})
	if n >= 0 {
		m.expected = &table[n]
	}
	return m
}

// complete fills the trial with what was measured, and adds its failures. The order of the steps matters, because later ones read what
// earlier ones wrote to the trial.
func (m measured) complete(t *drill.Trial, faultAt time.Time) {
	m.addCommands(t, faultAt)
	m.addOutage(t, faultAt)
	m.addServiceTimes(t, faultAt)                // reads SQLDownSeconds, which addOutage sets
	firstByCluster := m.addFailovers(t, faultAt) // reads FailoversCommanded, which addCommands sets

	// The operator's start of SQL Server is not measured, so the end of the outage stands for it.
	var firstByOperator *float64
	if t.HealedBy == string(incident.ByPerson) && t.SQLDownSeconds != nil {
		firstByOperator = secondsBetween(faultAt, m.load.GapTo)
	}
	t.Acts = t.Actor(t.FirstCommandSeconds, firstByCluster, firstByOperator)

	for _, e := range m.errors {
		t.UnexpectedErrors = append(t.UnexpectedErrors, fmt.Sprintf("%d %s: %.200s", e.ID, e.Source, strings.Join(e.Strings, " ")))
	}
	for _, note := range m.notes {
		t.Timeline = append(t.Timeline, drill.Moment{AtSeconds: 0, Event: "not known", Detail: note})
	}

	// Conclude and Measure read the timeline, so it has to be complete and sorted by now.
	slices.SortStableFunc(t.Timeline, func(a, b drill.Moment) int { return cmp.Compare(a.AtSeconds, b.AtSeconds) })
	t.Conclude()
	t.Measure()
	if m.expected != nil {
		t.Expected = m.expected.Outcome
		t.Because = strings.TrimSpace(m.expected.Because)
		t.Paper = m.expected.Paper
	}
	m.addFailures(t)
}

// secondsBetween is the time from one moment to another, as a figure of the report.
func secondsBetween(from, to time.Time) *float64 { return inSeconds(to.Sub(from)) }

// inSeconds is a duration as a figure of the report. Figures are pointers, because nil means unknown.
func inSeconds(d time.Duration) *float64 {
	seconds := drill.Seconds(d.Seconds())
	return &seconds
}

// addMoment adds a line to the trial's timeline.
func addMoment(t *drill.Trial, sinceFault time.Duration, event, detail string) {
	t.Timeline = append(t.Timeline, drill.Moment{AtSeconds: *inSeconds(sinceFault), Event: event, Detail: detail})
}

// addCommands adds the commands that were issued in the VM's incidents since the fault, and the ladder of the trial's own incident.
func (m measured) addCommands(t *drill.Trial, faultAt time.Time) {
	var issued []incident.CommandRecord
	for _, inc := range m.incidents {
		if inc.VM != m.vm || inc.OpenedAt.Before(faultAt) {
			continue
		}
		if t.Ladder == "" && inc.ID == t.Incident {
			t.Ladder = ladder(inc)
		}
		for _, record := range inc.Commands {
			if !record.Issued.IsZero() {
				issued = append(issued, record)
			}
		}
	}
	slices.SortFunc(issued, func(a, b incident.CommandRecord) int { return a.Issued.Compare(b.Issued) })
	if len(issued) > 0 {
		t.FirstCommandSeconds = secondsBetween(faultAt, issued[0].Issued)
	}
	for _, record := range issued {
		method := record.Command.Method
		t.Commands = append(t.Commands, string(method))
		addMoment(t, record.Issued.Sub(faultAt), drill.EventCommand, string(method))
		if method != remedy.MoveGroup {
			continue
		}
		t.FailoversCommanded++
		if record.State == incident.Verified && t.MoveSeconds == nil {
			t.MoveSeconds = secondsBetween(record.Issued, record.Ended)
		}
	}
}

// ladder lists the rungs of an incident's ladder in one line.
func ladder(inc incident.Incident) string {
	var rungs []string
	for _, rung := range inc.Ladder {
		rungs = append(rungs, string(rung))
	}
	return strings.Join(rungs, ", ")
}

// addFailovers adds the changes of the VM's owner. Those beyond t.FailoversCommanded count as the cluster's own. It returns nil if the
// cluster made none. Otherwise it returns the time of the first change of all, because the samples do not show who made which.
func (m measured) addFailovers(t *drill.Trial, faultAt time.Time) (firstByCluster *float64) {
	changes := m.ownerChangesSince(faultAt)
	for _, change := range changes {
		addMoment(t, change.seenAt.Sub(faultAt), "owner changed", change.from+" to "+change.to)
	}
	t.FailoversByCluster = max(0, len(changes)-t.FailoversCommanded)
	if t.FailoversByCluster == 0 {
		return nil
	}
	return secondsBetween(faultAt, changes[0].seenAt)
}

// ownerChange is a move of the VM from one node to another.
type ownerChange struct {
	from, to string
	seenAt   time.Time // of the first sample with the new owner
}

// ownerChangesSince lists the changes of the VM's owner that Prometheus has seen since the fault, oldest first.
func (m measured) ownerChangesSince(faultAt time.Time) []ownerChange {
	type ownerSample struct {
		node string
		at   time.Time
	}
	var samples []ownerSample
	for _, series := range m.owners {
		for _, sample := range series.Samples {
			if sample.Value == 1 {
				samples = append(samples, ownerSample{node: series.Labels["node"], at: sample.At})
			}
		}
	}
	slices.SortStableFunc(samples, func(a, b ownerSample) int { return a.at.Compare(b.at) })
	var changes []ownerChange
	for n := 1; n < len(samples); n++ {
		previous := samples[n-1]
		current := samples[n]
		if current.node != previous.node && !current.at.Before(faultAt) {
			changes = append(changes, ownerChange{from: previous.node, to: current.node, seenAt: current.at})
		}
	}
	return changes
}

// addOutage adds the outage as the load saw it: its longest gap between two commits. Every run has a longest gap, so it counts as an
// outage only if the load was disturbed and the gap ended after the fault.
func (m measured) addOutage(t *drill.Trial, faultAt time.Time) {
	result := m.load
	t.TCPLostSeconds = inSeconds(result.TCPLost)
	if m.pingLost != nil {
		t.PingLostSeconds = inSeconds(*m.pingLost)
	}
	t.Acknowledged = &result.Acknowledged
	t.Unknown = &result.Unknown
	if m.counted {
		t.Lost = &result.Lost
	}
	disturbed := result.Failed+result.Unknown > 0 || result.TCPLost > 0
	if !disturbed || !result.GapTo.After(faultAt) {
		return
	}
	addMoment(t, result.GapFrom.Sub(faultAt), drill.EventDown, "the load's last commit before it")
	if result.LastAcknowledged.Before(result.GapTo) {
		return // the gap ended with the run, not with a commit: SQL Server did not come back
	}
	t.SQLDownSeconds = secondsBetween(result.GapFrom, result.GapTo)
	addMoment(t, result.GapTo.Sub(faultAt), drill.EventUp, "the load's first commit after it")
}

// addServiceTimes reads the service's stop and start from the events, which are sorted newest first. The oldest one is the stop, and the
// last change of state is the start, if SQL Server runs again. The texts are localised, the numbers are not. Times are by the guest's
// clock. If the whole guest went down, there is no event for the stop.
func (m measured) addServiceTimes(t *drill.Trial, faultAt time.Time) {
	const stateChange = 7036 // the ID of the event that a service has entered another state
	if len(m.events) == 0 {
		return
	}
	oldest := m.events[len(m.events)-1]
	newest := m.events[0]
	startedAgain := t.SQLDownSeconds != nil && newest.ID == stateChange
	if startedAgain {
		t.ServiceStartSeconds = secondsBetween(faultAt, newest.At)
	}
	onlyEventIsStart := startedAgain && len(m.events) == 1
	if !onlyEventIsStart {
		t.ServiceStopSeconds = secondsBetween(faultAt, oldest.At)
	}
}

// addFailures adds the failures: lost or uncounted transactions, and more than one failover.
func (m measured) addFailures(t *drill.Trial) {
	if !m.counted {
		t.Failures = append(t.Failures, "the transactions could not be counted")
	}
	t.Failures = append(t.Failures, m.load.Failures()...)
	if n := t.FailoversByCluster + t.FailoversCommanded; n > 1 {
		t.Failures = append(t.Failures, fmt.Sprintf("%d failovers after one fault", n))
	}
}
