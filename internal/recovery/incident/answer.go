package incident

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Answer is what a SQL Server last answered to the receiver itself. It is for people: no decision depends on it, and a restart forgets it.
type Answer struct {
	// Login is the newest login, whether it succeeded or not. Up is when one last succeeded; zero if none has since the start.
	Login evidence.Reading[evidence.Login] `json:"login"`
	Up    time.Time                        `json:"up,omitzero"`
	// Failing is the first login since Up that did not succeed; zero if there was none.
	Failing time.Time `json:"failing,omitzero"`
	Access  Access    `json:"access,omitzero"`
	// Worse are the databases that cannot be used, although nobody wants that. They were read at DatabasesAt.
	Worse       map[string]WorseDatabase `json:"worse,omitempty"`
	DatabasesAt time.Time                `json:"databases_at,omitzero"`
	// DatabasesBack is when the last of them could be used again; zero while there is one, or if there never was.
	DatabasesBack time.Time `json:"databases_back,omitzero"`
}

// WorseDatabase is a database that cannot be used.
type WorseDatabase struct {
	State string    `json:"state"` // state_desc of sys.databases
	Since time.Time `json:"since"`
}

// worseFor is how long a database counts that may have been taken offline on purpose, as in the alert SQLServerDatabaseWorse.
const worseFor = 6 * time.Hour

// answered replaces what is known of an instance.
func (vm *VM) answered(instance string, a Answer) {
	vm.Answers = maps.Clone(vm.Answers)
	if vm.Answers == nil {
		vm.Answers = map[string]Answer{}
	}
	vm.Answers[instance] = a
}

// loggedIn adds a login.
func (vm *VM) loggedIn(instance string, login evidence.Reading[evidence.Login]) {
	answer := vm.Answers[instance]
	if instance == evidence.NoInstance || !login.At.After(answer.Login.At) {
		return
	}
	answer.Login = login
	answer.Login.Value = evidence.Login{Up: login.Value.Up, Reason: login.Value.Reason, ErrorNumber: login.Value.ErrorNumber}
	switch {
	case login.Known() && login.Value.Up:
		answer.Up = login.At
		answer.Failing = time.Time{}
	case answer.Failing.IsZero():
		answer.Failing = login.At
	}
	if !login.Known() || login.Value.Up {
		answer.Access = answer.Access.after(login.At, login.Failure)
	}
	vm.answered(instance, answer)
}

// databases adds the states of an instance's databases. Those that are online may be missing.
func (vm *VM) databases(instance string, states map[string]string, restores bool, at time.Time) {
	healthy := vm.Identity.Baseline[instance].Databases
	answer := vm.Answers[instance]
	worse := map[string]WorseDatabase{}
	for name, state := range states {
		if state == online {
			continue
		}
		db, wasWorse := answer.Worse[name]
		db.State = state
		if !wasWorse {
			db.Since = at
		}
		beingRestored := state == "RESTORING" && restores
		wasNotOnline := !wasWorse && healthy[name] != online
		leftThatWay := at.Sub(db.Since) > worseFor
		wanted := beingRestored || wasNotOnline || leftThatWay
		if neverWanted[state] || !wanted {
			worse[name] = db
		}
	}
	notOnline := func(name string) bool { return cmp.Or(states[name], online) != online }
	switch {
	case len(worse) > 0:
		answer.DatabasesBack = time.Time{}
	case len(answer.Worse) > 0 && !slices.ContainsFunc(slices.Collect(maps.Keys(answer.Worse)), notOnline):
		answer.DatabasesBack = at
	}
	answer.Worse = worse
	answer.DatabasesAt = at
	vm.answered(instance, answer)
}

// The states of a database (learn.microsoft.com, "Database states"). Administrators set the others, or a restore does.
const online = "ONLINE"

var neverWanted = map[string]bool{"SUSPECT": true, "RECOVERY_PENDING": true, "EMERGENCY": true, "RECOVERING": true}

// loggedIn adds a login that was made for another purpose.
func (st *stepper) loggedIn(id evidence.VM, instance string, l evidence.Reading[evidence.Login]) {
	vm, ok := st.s.VMs.Get(id)
	if !ok || l.At.IsZero() || l.Detail == evidence.Overloaded {
		return
	}
	st.recheck(evidence.VMStats{VM: id, Logins: map[string]evidence.Reading[evidence.Login]{instance: l}}, vm.Answers)
	vm.loggedIn(instance, l)
	st.setVM(id, vm, false)
}
