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
	// A denial has its incident and its reason.
	incident, why string
	// A denial counts for all machines, until the account has shown the right on another one.
	onlyThisMachine bool
	// Once an operator has acknowledged the failure, the cause may be fixed, and the right is unknown.
	acked bool
}

// isOn reports whether the command went to this machine.
func (s shown) isOn(cluster, machine string) bool {
	return s.cluster == cluster && s.machine == machine
}

// commandShows notes what the result of an action's command shows.
func (st *stepper) commandShows(i *Incident, r *CommandRecord) {
	newest := shown{
		cluster: i.Cluster,
		machine: cmp.Or(r.Command.Node, i.VM.Name),
		right:   r.Command.Method.Right(),
		access:  remedy.Shows(r.Command, *r.Result),
	}
	if newest.access == evidence.AccessUnknown {
		return
	}
	newest.account = st.s.account(i.Cluster, newest.right)
	newest.read = st.s.triedOn(i.VM, r.Command.Node, st.now).grant(newest.right).Access
	if newest.access == evidence.Missing {
		newest.incident = i.ID
		newest.read = cmp.Or(newest.read, evidence.Granted) // it takes a change to end a denial, not a first reading
		_, newest.why, _ = remedy.Classify(r.Command, *r.Result)
	}
	list := []shown{newest}
	for _, earlier := range st.s.shown {
		sameRight := earlier.right == newest.right
		if sameRight && earlier.isOn(newest.cluster, newest.machine) {
			continue // the newest replaces it
		}
		worksElsewhere := sameRight && earlier.account == newest.account && newest.access == evidence.Granted
		if worksElsewhere {
			earlier.onlyThisMachine = true
		}
		list = append(list, earlier)
	}
	st.s.shown = list
}

// rightsRead forgets what commands have shown about the rights that have changed on a machine since.
func (st *stepper) rightsRead(cluster, machine string, trial tried) {
	here := func(s shown) bool { return s.isOn(cluster, machine) }
	if !slices.ContainsFunc(st.s.shown, here) {
		return
	}
	var list []shown
	for _, s := range st.s.shown {
		read := trial.grant(s.right).Access
		changed := here(s) && read != evidence.AccessUnknown && read != s.read
		if changed {
			if read == evidence.Granted || s.access == evidence.Granted {
				continue
			}
			s.read = read // the reading only confirms the denial
		}
		list = append(list, s)
	}
	st.s.shown = list
}

// acknowledgeDenials marks the denials of an incident as acknowledged.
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
		incident *Incident
		record   *CommandRecord
	}
	var sent []command
	for _, i := range st.s.Incidents.byID.all() {
		for n := range i.Commands {
			if record := &i.Commands[n]; record.Result != nil {
				sent = append(sent, command{i, record})
			}
		}
	}
	slices.SortStableFunc(sent, func(a, b command) int { return a.record.Issued.Compare(b.record.Issued) })
	for _, c := range sent {
		st.commandShows(c.incident, c.record)
		if c.incident.Acked {
			st.acknowledgeDenials(c.incident)
		}
	}
}

const deniedBefore = "such a command was denied, and none has worked since"

// permit is what is known about a right on a machine: from commands, or else from its trial.
func (st *stepper) permit(cluster, machine string, right evidence.Right, trial tried) guard.Permit {
	permit := guard.Permit{Grant: trial.grant(right), Right: right, Machine: machine}
	account := st.s.account(cluster, right)
	for _, s := range st.s.shown { // newest first
		if s.right != right || s.account != account {
			continue
		}
		here := s.isOn(cluster, machine)
		switch {
		case s.access == evidence.Granted && here:
			if permit.Why != deniedBefore {
				permit.Grant = evidence.Grant{Access: evidence.Granted}
			}
			return permit
		case s.access == evidence.Granted: // a success on another machine proves nothing here
		case permit.Access == evidence.Missing: // the trial already says so
		case s.onlyThisMachine && !here: // the denial is another machine's problem
		case s.acked:
			permit.Grant = evidence.Grant{Why: deniedBefore}
		default:
			denied := evidence.Grant{Access: evidence.Missing, Why: s.why}
			return guard.Permit{Grant: denied, Right: right, Machine: s.machine, Incident: s.incident}
		}
	}
	return permit
}
