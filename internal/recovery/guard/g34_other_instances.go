package guard

import (
	"maps"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func siblingsGuard() Guard {
	return Guard{
		ID: "G34", Name: "other instances", For: ForSQLServer, Check: read(siblings), OfFault: true, OfGuest: true, ByHand: siblingsByHand,
		Needs: (*Input).siblingsNeeds,
		Hint:  "restart only the failed instance yourself",
	}
}

func (in *Input) siblingsNeeds() []evidence.Field {
	needs := add(nil, in.endsGuest(), evidence.FieldSiblings, evidence.FieldLogin)
	return add(needs, in.endsGuest() && in.asksAboutSiblings(), evidence.FieldSiblingWitnesses)
}

// asksAboutSiblings reports whether the guest has to agree that the other instances serve nobody. If the whole guest is silent, its host
// is the second witness.
func (in *Input) asksAboutSiblings() bool {
	return len(in.Instances) > 1 && in.ByHand == nil && !in.class().Silent
}

// siblings is G34. A rung that ends the whole VM ends every instance in it, so that an operator has to approve it if another
// instance still works.
func siblings(in *Input, snap *evidence.Snapshot) Verdict {
	var verdicts []Verdict
	var toApprove []InstanceReason
	others := 0
	for _, instance := range in.Instances {
		l, asked := snap.Siblings[instance]
		switch {
		case instance == in.Subject.Instance:
			continue
		case !asked && in.Subject.Instance == evidence.NoInstance && len(snap.Siblings) == len(in.Instances)-1:
			l = snap.Login // the snapshot's own login
		}
		others++
		for _, v := range in.aboutSibling(instance, l, snap) {
			verdicts = append(verdicts, v)
			if v.Outcome == Propose {
				toApprove = append(toApprove, InstanceReason{instance, v.Reason})
			}
		}
	}
	for _, instance := range slices.Sorted(maps.Keys(snap.Siblings)) {
		if !slices.Contains(in.Instances, instance) {
			verdicts = append(verdicts, hold(reasonUnreadable, in.retrySoon(), "instance %s is no longer in the inventory", instance))
		}
	}
	all := mostRestrictive(append(verdicts, pass("no healthy instance would be interrupted (%d checked)", others))...)
	if all.Outcome == Propose {
		all.Instances = toApprove
	}
	return all
}

// aboutSibling asks the port of another instance and, if it looks dead there, the guest.
func (in *Input) aboutSibling(instance string, l evidence.Reading[evidence.Login], snap *evidence.Snapshot) []Verdict {
	login := in.sibling(instance, l)
	works := in.siblingWorks(instance, l, snap)
	looksDead := login.Outcome == Pass && works.Outcome == Pass
	if looksDead && in.asksAboutSiblings() && !mutantIgnores("witness") {
		return []Verdict{login, works, in.siblingWitnessed(instance, snap)}
	}
	return []Verdict{login, works}
}

// siblingsByHand is G34 for an action by hand. If the VM has several instances, each one that may be working must be confirmed.
func siblingsByHand(in *Input) Verdict {
	if len(in.Instances) < 2 {
		return pass("the VM has no other instance")
	}
	snap, ok := in.last()
	if !ok {
		return in.noEvidence()
	}
	verdicts := []Verdict{pass("no healthy instance would be interrupted (%d checked)", len(in.Instances))}
	for _, instance := range in.Instances {
		l, asked := snap.Siblings[instance]
		if !asked {
			l = snap.Login // the snapshot's own login
		}
		for _, v := range []Verdict{in.sibling(instance, l), in.siblingWorks(instance, l, snap)} {
			if v.Outcome != Pass {
				verdicts = append(verdicts, in.unlessConfirmed(v.Reason, "instance/"+instance, "%s", v.Detail))
				break
			}
		}
	}
	return together(verdicts...)
}

// sibling checks one other instance in the VM.
func (in *Input) sibling(instance string, l evidence.Reading[evidence.Login]) Verdict {
	switch {
	case !l.Known():
		return hold(reasonUnreadable, in.retrySoon(), "cannot try a login to instance %s in the same VM: %s", instance, l.Why())
	case l.Value.Up:
		return propose("sibling_healthy", "instance %s in the same VM works, and %s would interrupt it", instance, in.Rung).withHint(siblingHelp)
	case l.Value.ErrorNumber != 0:
		return propose("sibling_answers", "instance %s in the same VM may be starting or recovering: it answers with error %d",
			instance, l.Value.ErrorNumber).
			withHint(siblingHelp)
	}
	return pass("instance %s accepts no login", instance)
}

// siblingWorks checks whether an instance that accepts no new logins still serves connected users, as G8 does for the failed
// one. In a dead guest none does.
func (in *Input) siblingWorks(instance string, l evidence.Reading[evidence.Login], snap *evidence.Snapshot) Verdict {
	d := snap.SiblingDiagnostics[instance]
	// If its port refuses, it has stopped, or too many connections are waiting: then it may still serve those that it has.
	mayBeFull := l.Value.Reason == dial.Refused && d.Known()
	mayRun := Hangs(l) || mayBeFull
	if in.class().GuestDead || !mayRun {
		return pass("instance %s serves nobody", instance)
	}
	v, may := stillServing(d, snap.Started)
	switch {
	case !may:
		return pass("instance %s hangs as well", instance)
	case d.Known() && snap.Started.Sub(d.Value.Received) > in.hangTime()/2:
		return hold("sibling_overdue", in.retrySoon(),
			"instance %s in the same VM may hang as well: its health report is overdue", instance)
	}
	return propose("sibling_works", "instance %s in the same VM accepts no new logins, but %s", instance, v.Detail).withHint(siblingHelp)
}

// siblingWitnessed asks the guest about an instance that is silent on its port: it must have stopped, or hang as G8 requires it.
func (in *Input) siblingWitnessed(instance string, snap *evidence.Snapshot) Verdict {
	of := func(r *evidence.Snapshot) witnessReading { return r.SiblingWitnesses[instance] }
	if r := of(snap); r.Known() && r.Value.Stopped {
		return pass("instance %s is not running", instance)
	}
	silent := func(r *evidence.Snapshot) bool { return !r.Siblings[instance].Value.Up }
	v := in.agrees(in.testimonyOf("instance "+instance+" in the same VM", silent, of))
	if v.Outcome == Hold {
		return hold("sibling_unconfirmed", v.Until, "%s", v.Detail)
	}
	return v
}

const siblingHelp = "restart only the failed instance yourself, or approve the interruption"
