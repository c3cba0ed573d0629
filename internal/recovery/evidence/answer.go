package evidence

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// Answer is a reading without its value: when it was asked for, and how long it took.
type Answer struct {
	Field   Field
	Node    string // the node of a view or a load, or the instance of a login in Snapshot.Siblings
	At      time.Time
	Took    time.Duration
	Failure dial.Reason
}

// End is when the answer arrived, or when the reading was given up.
func (a Answer) End() time.Time { return a.At.Add(a.Took) }

// Known reports whether the reading succeeded.
func (a Answer) Known() bool { return a.Failure == dial.Answered && !a.At.IsZero() }

// Late reports whether a machine accepted the connection, but did not answer in time. It may be dead, or only slow.
func (a Answer) Late() bool {
	return a.Failure == dial.QueryTimeout || a.Failure == dial.LoginTimeout || a.Failure == dial.ProviderHung
}

// Late reports whether the answer of a reading was late.
func Late[T any](r Reading[T]) bool { return Answer{Failure: r.Failure}.Late() }

func answerOf[T any](r *Reading[T], f Field, node string) Answer {
	return Answer{Field: f, Node: node, At: r.At, Took: r.Took, Failure: r.Failure}
}

// Source is who answers a reading.
type Source int

// The sources.
const (
	FromOthers Source = iota // SQL Server, Alertmanager, or a port
	FromGuest
	FromHosts // a host, or the cluster through one of its nodes
)

// Source says who answers a field.
func (f Field) Source() Source {
	switch f {
	case FieldService, FieldDependents, FieldProcess, FieldEvents, FieldGuest, FieldDumps, FieldSetup, FieldStartErrors, FieldStopEvents,
		FieldRecovery, FieldGuestGroups, FieldGuestHost, FieldRequired:
		return FromGuest
	case FieldHost, FieldViews, FieldActivity, FieldUplinks, FieldMonitoring, FieldPlacement, FieldJob, FieldMigrated, FieldLoads,
		FieldCopies:
		return FromHosts
	}
	return FromOthers
}

// OfEachHost reports whether each host of Query.Nodes answers the field for itself.
func (f Field) OfEachHost() bool { return f == FieldViews || f == FieldCopies }

// Answers lists the readings of a snapshot that ask SQL Server or Windows for a state, in a fixed order. Event logs are left out, because
// their time depends on the size of the log.
func (s *Snapshot) Answers() []Answer {
	// This function is small enough to be inlined, so the list stays on the caller's stack. That is why appendAnswers is separate.
	return s.appendAnswers(make([]Answer, 0, 24))
}

func (s *Snapshot) appendAnswers(all []Answer) []Answer {
	all = append(all,
		answerOf(&s.Login, FieldLogin, ""),
		answerOf(&s.Diagnostics, FieldDiagnostics, ""),
		answerOf(&s.Service, FieldService, ""),
		answerOf(&s.Process, FieldProcess, ""),
		answerOf(&s.Dependents, FieldDependents, ""),
		answerOf(&s.Required, FieldRequired, ""),
		answerOf(&s.Guest, FieldGuest, ""),
		answerOf(&s.Dumps, FieldDumps, ""),
		answerOf(&s.Setup, FieldSetup, ""),
		answerOf(&s.Recovery, FieldRecovery, ""),
		answerOf(&s.GuestGroups, FieldGuestGroups, ""),
		answerOf(&s.GuestHost, FieldGuestHost, ""),
		answerOf(&s.Host, FieldHost, ""),
		answerOf(&s.Activity, FieldActivity, ""),
		answerOf(&s.Uplinks, FieldUplinks, ""),
		answerOf(&s.Monitoring, FieldMonitoring, ""),
		answerOf(&s.Placement, FieldPlacement, ""),
		answerOf(&s.Job, FieldJob, ""),
		answerOf(&s.Migrated, FieldMigrated, ""),
	)
	all = slices.DeleteFunc(all, func(a Answer) bool { return a.At.IsZero() })
	all = appendByName(all, FieldSiblings, s.Siblings)
	all = appendByName(all, FieldViews, s.Views)
	all = appendByName(all, FieldCopies, s.Copies)
	return appendByName(all, FieldLoads, s.Loads)
}

func appendByName[T any](all []Answer, f Field, readings map[string]Reading[T]) []Answer {
	first := len(all)
	for name, r := range readings {
		all = append(all, answerOf(&r, f, name))
	}
	slices.SortFunc(all[first:], func(a, b Answer) int { return strings.Compare(a.Node, b.Node) })
	return all
}
