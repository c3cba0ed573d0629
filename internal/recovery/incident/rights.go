package incident

import (
	"cmp"
	"slices"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Windows does not report every right: a policy may take a privilege from administrators, or let another account start a service. So the
// answer to a command counts for more than a reading. This only changes what readiness checks say. It never prevents a command.

// shown is what the newest command to a machine has shown about a right.
type shown struct {
	cluster, machine string
	account          string
	right            evidence.Right
	access           evidence.Access
	// read is what the machine reported about the right at that time, or since. If that changes, somebody has changed the rights.
	read evidence.Access
	// A denial has its incident and its reason. It counts for all machines, until the account has shown the right on another one (alone).
	// Once an operator has acknowledged the failure, the cause may be fixed, and the right is unknown.
	incident, why string
	alone, acked  bool
}

// commandShows notes what the result of an action's command shows.
func (st *stepper) commandShows(i *Incident, r *CommandRecord) {
	now := shown{
		cluster: i.Cluster, machine: cmp.Or(r.Command.Node, i.VM.Name), right: r.Command.Method.Right(),
		access: remedy.Shows(r.Command, *r.Result),
	}
	if now.access == evidence.AccessUnknown {
		return
	}
	now.account, now.read = st.s.account(i.Cluster, now.right), st.s.triedOn(i.VM, r.Command.Node, st.now).grant(now.right).Access
	if now.access == evidence.Missing {
		now.incident, now.read = i.ID, cmp.Or(now.read, evidence.Granted) // it takes a change to end a denial, not a first reading
		_, now.why, _ = remedy.Classify(r.Command, *r.Result)
	}
	list := []shown{now}
	for _, s := range st.s.shown {
		if s.right == now.right && s.cluster == now.cluster && s.machine == now.machine {
			continue
		}
		s.alone = s.alone || s.right == now.right && s.account == now.account && now.access == evidence.Granted
		list = append(list, s)
	}
	st.s.shown = list
}

// rightsRead forgets what commands have shown about the rights that have changed on a machine since.
func (st *stepper) rightsRead(cluster, machine string, t tried) {
	here := func(s shown) bool { return s.cluster == cluster && s.machine == machine }
	if !slices.ContainsFunc(st.s.shown, here) {
		return
	}
	var list []shown
	for _, s := range st.s.shown {
		if read := t.grant(s.right).Access; here(s) && read != evidence.AccessUnknown && read != s.read {
			if read == evidence.Granted || s.access == evidence.Granted {
				continue
			}
			s.read = read
		}
		list = append(list, s)
	}
	st.s.shown = list
}

// acknowledgeDenials marks those of an incident.
func (st *stepper) acknowledgeDenials(i *Incident) {
	st.s.shown = slices.Clone(st.s.shown)
	for n := range st.s.shown {
		if s := &st.s.shown[n]; s.incident == i.ID {
			s.acked = true
		}
	}
}

// recallRights finds in the incidents of the ledger what their commands have shown. The ledger does not say which account sent them.
func (st *stepper) recallRights() {
	type command struct {
		i *Incident
		a *CommandRecord
	}
	var sent []command
	for _, i := range st.s.Incidents.byID.all() {
		for n := range i.Commands {
			if a := &i.Commands[n]; a.Result != nil {
				sent = append(sent, command{i, a})
			}
		}
	}
	slices.SortStableFunc(sent, func(a, b command) int { return a.a.Issued.Compare(b.a.Issued) })
	for _, c := range sent {
		if st.commandShows(c.i, c.a); c.i.Acked {
			st.acknowledgeDenials(c.i)
		}
	}
}

const deniedBefore = "such a command was denied, and none has worked since"

// permit is what is known about a right on a machine: from commands, or else from its trial.
func (st *stepper) permit(cluster, machine string, right evidence.Right, t tried) guard.Permit {
	p := guard.Permit{Grant: t.grant(right), Right: right, Machine: machine}
	account := st.s.account(cluster, right)
	for _, s := range st.s.shown { // newest first
		switch here := s.cluster == cluster && s.machine == machine; {
		case s.right != right || s.account != account:
		case s.access == evidence.Granted && here:
			if p.Why != deniedBefore {
				p.Grant = evidence.Grant{Access: evidence.Granted}
			}
			return p
		case s.access == evidence.Granted, p.Access == evidence.Missing, s.alone && !here:
		case s.acked:
			p.Grant = evidence.Grant{Why: deniedBefore}
		default:
			denied := evidence.Grant{Access: evidence.Missing, Why: s.why}
			return guard.Permit{Grant: denied, Right: right, Machine: s.machine, Incident: s.incident}
		}
	}
	return p
}
