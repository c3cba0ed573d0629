package incident

import (
	"bytes"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// sameRecord reports whether two versions of an incident need no new record in the ledger. What the next snapshot replaces does not
// count: that is written with the next change of anything else. Step asks this for each incident that it touches, which is why the fields
// are listed. TestEveryFieldOfAnIncidentIsRecorded finds one that is missing here.
func (i *Incident) sameRecord(o *Incident) bool {
	return i.ID == o.ID && i.Subject == o.Subject && i.Phase == o.Phase && i.HealedBy == o.HealedBy && i.Summary == o.Summary &&
		i.OpenedAt == o.OpenedAt && i.ClosedAt == o.ClosedAt && i.HealthyAt == o.HealthyAt && i.EndUnknown == o.EndUnknown &&
		i.ExplainedBy == o.ExplainedBy && i.Alert.same(&o.Alert) && i.Policy == o.Policy && i.OwnerBefore == o.OwnerBefore &&
		same(i.Ladder, o.Ladder) && i.Rung == o.Rung &&
		same(i.Plan, o.Plan) && i.GroupBefore == o.GroupBefore && slices.EqualFunc(i.Commands, o.Commands, CommandRecord.sameRecord) &&
		same(i.Attempts, o.Attempts) && i.Latches == o.Latches && same(i.Timeline, o.Timeline) && i.Dropped == o.Dropped &&
		i.Deliberate == o.Deliberate && i.HeldBy == o.HeldBy && i.Failed == o.Failed && i.FailedCause == o.FailedCause &&
		sameStop(&i.StopEvent, &o.StopEvent) && i.Acked == o.Acked && i.Noted == o.Noted && i.AttendedAt == o.AttendedAt && i.Offers == o.Offers && alike(i.Offer, o.Offer) &&
		(len(i.Approvals)+len(o.Approvals) == 0 || reflect.DeepEqual(i.Approvals, o.Approvals)) && alike(i.ByHand, o.ByHand) && alike(i.Rejected, o.Rejected) &&
		alike(i.TakenOver, o.TakenOver) && i.Capturing == o.Capturing && same(i.Kept, o.Kept) && i.BroughtBack == o.BroughtBack &&
		i.Course == o.Course
}

func (a *Alert) same(b *Alert) bool {
	return a.Name == b.Name && a.Fingerprint == b.Fingerprint && a.StartsAt == b.StartsAt && a.Firing == b.Firing && a.FirstAt == b.FirstAt &&
		a.FirstSign == b.FirstSign && sameMap(a.Labels, b.Labels)
}

func (r CommandRecord) sameRecord(b CommandRecord) bool {
	if !alike(r.Result, b.Result) || !alike(r.Failing, b.Failing) {
		return false
	}
	for _, c := range []*CommandRecord{&r, &b} {
		c.Result, c.Failing = nil, nil
		c.Claimed, c.Queued, c.Percent, c.Progressed, c.Agreed = time.Time{}, time.Time{}, 0, time.Time{}, 0
	}
	return r == b
}

func sameStop(a, b *guard.StopEvent) bool {
	return a.Log == b.Log && a.ID == b.ID && a.Source == b.Source && a.At == b.At && slices.Equal(a.Strings, b.Strings) &&
		a.Record == b.Record && bytes.Equal(a.Data, b.Data) && a.Past == b.Past && a.Down == b.Down && a.Read == b.Read
}

// alike compares what two pointers lead to, which mostly is the same.
func alike[T any](a, b *T) bool { return a == b || reflect.DeepEqual(a, b) }

// sameMap compares two maps, which mostly are the same one.
func sameMap(a, b map[string]string) bool {
	return reflect.ValueOf(a).Pointer() == reflect.ValueOf(b).Pointer() || maps.Equal(a, b)
}

// same compares two slices, which mostly are the same one.
func same[E comparable](a, b []E) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b))
}
