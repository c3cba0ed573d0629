package incident

import (
	"cmp"
	"maps"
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
	// Back is the first login that succeeded after the last failure; zero if none has failed.
	Back   time.Time `json:"back,omitzero"`
	Access Access    `json:"access,omitzero"`
	// Worse are the databases that cannot be used, although nobody wants that. They were read at DatabasesAt.
	Worse       map[string]WorseDatabase `json:"worse,omitempty"`
	DatabasesAt time.Time                `json:"databases_at,omitzero"`
	// DatabasesBack is when the last database in Worse could be used again; zero while there is one, or if there never was.
	DatabasesBack time.Time `json:"databases_back,omitzero"`
}

// WorseDatabase is a database that cannot be used.
type WorseDatabase struct {
	State string    `json:"state"` // state_desc of sys.databases
	Since time.Time `json:"since"`
}

// worseFor is how long a database counts as worse if its state may be intended, such as OFFLINE. The alert SQLServerDatabaseWorse
// has the same limit.
const worseFor = 6 * time.Hour

// setAnswer replaces what is known of an instance.
func (vm *VM) setAnswer(instance string, a Answer) {
	vm.Answers = maps.Clone(vm.Answers)
	if vm.Answers == nil {
		vm.Answers = map[string]Answer{}
	}
	vm.Answers[instance] = a
}

// loggedIn records the result of a login, whether it succeeded or not. It ignores a login that is not newer than the recorded one.
func (vm *VM) loggedIn(instance string, login evidence.Reading[evidence.Login]) {
	answer := vm.Answers[instance]
	if instance == evidence.NoInstance || !login.At.After(answer.Login.At) {
		return
	}
	answer.Login = login
	answer.Login.Value = evidence.Login{Up: login.Value.Up, Reason: login.Value.Reason, ErrorNumber: login.Value.ErrorNumber}
	answer.Login.Value.OnPurpose = login.Value.OnPurpose
	answer.Login.Value.State = login.Value.State
	switch {
	case loginWorks(login):
		if !answer.Failing.IsZero() {
			answer.Back = login.At
		}
		answer.Up = login.At
		answer.Failing = time.Time{}
	case answer.Failing.IsZero():
		answer.Failing = login.At
	}
	// Access changes only if the login worked or could not be tried. A SQL Server that is down says nothing about access.
	if !login.Known() || login.Value.Up {
		answer.Access = answer.Access.after(login.At, login.Failure)
	}
	vm.setAnswer(instance, answer)
}

// noteDatabases adds the states of an instance's databases. Those that are online may be missing from states.
func (vm *VM) noteDatabases(instance string, states map[string]string, restoreRuns bool, at time.Time) {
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
		beingRestored := state == "RESTORING" && restoreRuns
		wasNotOnline := !wasWorse && healthy[name] != online
		leftThatWay := at.Sub(db.Since) > worseFor
		wanted := beingRestored || wasNotOnline || leftThatWay
		if neverWanted[state] || !wanted {
			worse[name] = db
		}
	}
	switch {
	case len(worse) > 0:
		answer.DatabasesBack = time.Time{}
	case len(answer.Worse) > 0 && allOnlineAgain(answer.Worse, states):
		answer.DatabasesBack = at
	}
	answer.Worse = worse
	answer.DatabasesAt = at
	vm.setAnswer(instance, answer)
}

// allOnlineAgain reports whether all databases that were worse are online now. One that is missing from states is online.
func allOnlineAgain(worse map[string]WorseDatabase, states map[string]string) bool {
	for name := range worse {
		if cmp.Or(states[name], online) != online {
			return false
		}
	}
	return true
}

// online is the state of a database that can be used (learn.microsoft.com, "Database states").
const online = "ONLINE"

// neverWanted are the states that always count as a problem. An administrator or a restore may have set any other on purpose.
var neverWanted = map[string]bool{"SUSPECT": true, "RECOVERY_PENDING": true, "EMERGENCY": true, "RECOVERING": true}

// loggedIn records a login that was made for another purpose. It calls recheck first, because recheck needs the previous answers.
func (st *stepper) loggedIn(id evidence.VM, instance string, login evidence.Reading[evidence.Login]) {
	vm, ok := st.s.VMs.Get(id)
	if !ok || login.At.IsZero() || evidence.Voided(login) {
		return
	}
	st.recheck(evidence.VMStats{VM: id, Logins: map[string]evidence.Reading[evidence.Login]{instance: login}}, vm.Answers)
	vm.loggedIn(instance, login)
	st.setVM(id, vm)
}

// siblingsAnswered records what the VM's other instances answered in the reading of an incident. A time-out does not count, because such a
// reading may be too short for an instance that is only slow.
func (st *stepper) siblingsAnswered(id evidence.VM, snap *evidence.Snapshot) {
	verified := st.s.VMs.of(id).Identity.Binding.ServerNames
	for _, instance := range sortedKeys(snap.Siblings) {
		login := snap.Siblings[instance]
		if login.Value.Answered() && !otherServer(verified[instance], login.Value.ServerName) {
			st.loggedIn(id, instance, login)
		}
	}
}

// StoppedCleanly reports whether the newest reading shows that somebody has stopped a service other than SQL Server. Windows stops services
// cleanly too, when their SQL Server has crashed. So all SQL Servers of the VM must work, and none may be in a recovery.
func (s *State) StoppedCleanly(id evidence.VM, service string) bool {
	answers := s.VMs.of(id).Answers
	vm, listed := s.inventory(id)
	if !listed || !answers[service].Login.Value.OnPurpose {
		return false
	}
	for _, server := range vm.SQLServers {
		if !loginWorks(answers[server.Instance].Login) {
			return false
		}
	}
	for i := range s.Incidents.Open() {
		recovering := !i.Fault.OfService() && i.begun() && i.HealthyAt.IsZero()
		if i.VM == id && recovering {
			return false
		}
	}
	return true
}
