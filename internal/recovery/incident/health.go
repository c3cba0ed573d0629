package incident

import (
	"fmt"
	"maps"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// health is the health of a subject in one snapshot, compared with when it was last healthy (G26).
type health int

const (
	isUnknown health = iota // something could not be read, which is neither good nor bad
	isHealthy
	isUnhealthy
)

// databaseRank orders the bad states that a start of SQL Server can leave a database in; higher is worse. All other states have rank 0.
// They are either good, or were set by an administrator, a restore or a mirror (learn.microsoft.com, "Database states").
var databaseRank = map[string]int{"RECOVERING": 1, "RECOVERY_PENDING": 2, "SUSPECT": 3}

// healthOf compares a snapshot with the subject's last healthy state. why says what is worse, or what could not be read.
func (st *stepper) healthOf(i *Incident, snap *evidence.Snapshot) (h health, why string) {
	if i.ByHand != nil && i.movedStopped() {
		return st.groupHealth(i, snap)
	}
	if st.instanceToRead(i) != evidence.NoInstance {
		if h, why := loginHealth(i.Subject, snap.Login); h != isHealthy {
			return h, why
		}
	}
	if h, why := i.relieved(snap); h != isHealthy {
		return h, why
	}
	baseline := st.s.VMs.of(i.VM).Identity.Baseline[st.instanceToRead(i)]
	if h, why := databaseHealth(baseline.Databases, snap.Login.Value); h != isHealthy {
		return h, why
	}
	if h, why := st.s.hosting(i.VM).health(st, i, snap); h != isHealthy {
		return h, why
	}
	alert := snap.Alert
	switch {
	case i.ByHand != nil: // it has no alert
		return isHealthy, ""
	case !alert.Known():
		return isUnknown, "no Alertmanager answers whether the alert is over"
	case alert.Value.Active:
		return isUnhealthy, "the alert is still active"
	case alert.Value.Suppressed:
		return isUnhealthy, "the alert is silenced or inhibited, not gone"
	case !alert.Value.StartsAt.IsZero():
		return isUnhealthy, "the alert is still active on one Alertmanager of several"
	}
	return isHealthy, ""
}

// relieved says whether a SQL Server that accepts logins shows that the fault is over. For most classes the login proves it.
func (i *Incident) relieved(snap *evidence.Snapshot) (h health, why string) {
	over := i.class().Over
	if over == nil {
		return isHealthy, ""
	}
	relief := over(snap, i.begun())
	switch {
	case relief.Over:
		return isHealthy, ""
	case relief.Wrong != "":
		return isUnhealthy, relief.Wrong
	default:
		return isUnknown, relief.Unread
	}
}

// loginProvesRecovery reports whether the login in a snapshot is enough to end the incident.
func (i *Incident) loginProvesRecovery(snap *evidence.Snapshot) bool {
	h, _ := i.relieved(snap)
	return h == isHealthy
}

// loginWorks reports whether a login, or the check of a service, was made and succeeded.
func loginWorks(login evidence.Reading[evidence.Login]) bool { return login.Known() && login.Value.Up }

// loginHealth judges a subject by its login alone.
func loginHealth(of evidence.Subject, login evidence.Reading[evidence.Login]) (health, string) {
	switch {
	case !login.Known():
		return isUnknown, "cannot try " + of.Test() + ": " + login.Describe()
	case login.Value.Up:
		return isHealthy, ""
	case of.Fault.OfService():
		return isUnhealthy, guard.DescribeCheck(login.Value)
	case login.Value.ErrorNumber != 0:
		return isUnhealthy, fmt.Sprintf("the login fails with error %d", login.Value.ErrorNumber)
	case login.Value.Reason == dial.Answered:
		return isUnhealthy, "the login fails"
	}
	return isUnhealthy, "the login fails (" + login.Value.Reason.Describe() + ")"
}

// databaseHealth compares the databases' states. A missing one was dropped, renamed or detached by somebody.
func databaseHealth(before map[string]string, login evidence.Login) (health, string) {
	if len(before) > 0 && login.Databases == nil {
		return isUnknown, "cannot read the states of its databases"
	}
	for _, name := range slices.Sorted(maps.Keys(before)) {
		was := before[name]
		state := login.Databases[name]
		if databaseRank[state] <= databaseRank[was] {
			continue
		}
		done := ""
		if p, ok := login.Recovery[name]; ok {
			done = fmt.Sprintf(" (%d %% done)", p.Percent)
		}
		return isUnhealthy, fmt.Sprintf("database %q is %s%s; it was %s when SQL Server was last healthy", name, state, done, was)
	}
	return isHealthy, ""
}

// groupHealth compares the cluster group with its state before our commands. A partially online group counts as healthy: SQL Server
// answers, so the resource that is down is not the VM.
func (st *stepper) groupHealth(i *Incident, snap *evidence.Snapshot) (health, string) {
	vm, ok := st.s.inventory(i.VM)
	if !ok {
		return isUnknown, "the VM is no longer in the inventory"
	}
	g, view, ok := snap.Group(vm.GroupName())
	if !ok {
		return isUnknown, "no node reports the clustered role"
	}
	move := i.lastMove()
	undecided := g.State == wmi.GroupPending || g.State == wmi.GroupUnknown
	migrating := g.State != wmi.GroupOnline && snap.Host.Value.Migrating()
	switch {
	case undecided || migrating:
		return isUnknown, fmt.Sprintf("the cluster is working on clustered role %q, according to %s", g.Name, view.By)
	case g.State != wmi.GroupOnline && g.State != wmi.GroupPartialOnline:
		return isUnhealthy, fmt.Sprintf("clustered role %q is %s, not online, according to %s", g.Name, g.State, view.By)
	case !g.PersistentState && i.GroupBefore.PersistentState:
		return isUnhealthy, fmt.Sprintf("the cluster would not start clustered role %q automatically any more (PersistentState false)", g.Name)
	case move != nil && g.Owner != move.To:
		return isUnhealthy, fmt.Sprintf("clustered role %q is on %s, according to %s, but was moved to %s", g.Name, g.Owner, view.By, move.To)
	}
	return isHealthy, "" // unless we moved it, the cluster or an administrator chose its node
}

// lastMove is our last move that brought the group to its destination; nil if there was none.
func (i *Incident) lastMove() *remedy.Command {
	for n := range slices.Backward(i.Commands) {
		r := &i.Commands[n]
		if r.Command.Method == remedy.MoveGroup && r.State == Verified && r.wasSent() {
			return &r.Command
		}
	}
	return nil
}

// hostMissing reports whether a login is not enough to end the incident: that of a lost host is over only when the group is
// online on a node that answers.
func (i *Incident) hostMissing(snap *evidence.Snapshot) bool {
	return i.class().NodeLost && !snap.Host.Known()
}

// worksAgain reports whether a login shows that the fault is over. Then no safety check is asked, and the health check follows.
func (i *Incident) worksAgain(snap *evidence.Snapshot) bool {
	return loginWorks(snap.Login) && !i.hostMissing(snap) && i.loginProvesRecovery(snap)
}
