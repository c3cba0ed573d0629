package incident

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// The time-outs of the readings for a quick Windows; see timeouts.go. FaultClass.Timeout has longer ones.
const (
	confirmTimeout    = time.Second
	silentTimeout     = 2 * time.Second
	finalCheckTimeout = 300 * time.Millisecond
	verifyTimeout     = 2 * time.Second
)

// loadAge lets the incidents of VMs on one overloaded host share its counters: it has no time to report them for each.
const loadAge = 5 * time.Second

// readTimeout limits one snapshot for a fault class.
func readTimeout(f evidence.Fault) time.Duration {
	if f.ByHand() {
		return readinessTimeout
	}
	class, _ := guard.ClassOf(f)
	if class.Silent {
		return cmp.Or(class.Timeout, silentTimeout)
	}
	return cmp.Or(class.Timeout, confirmTimeout)
}

// exporterTimeouts says how long the exporter waits for an answer. What it still sees working must not look broken to the receiver.
type exporterTimeouts struct {
	login   time.Duration // of SQL Server
	machine time.Duration // a host or a guest
}

func exporterTimeoutsOf(c *config.Config) exporterTimeouts {
	return exporterTimeouts{
		login: c.CollectorTimeout(config.ProberMSSQL, "availability"),
		machine: max(c.CollectorTimeout(config.ProberGuest, "services"), c.CollectorTimeout(config.ProberHyperV, "vms"),
			c.CollectorTimeout(config.ProberWSFC, "views")),
	}
}

// loginTimeout is how long the logins of a query may take if its own timeout is too short for them; otherwise 0. The databases are read
// after a second login. A login that takes longer than the policy's health check allows is a hang. Each login gets at least the given time.
func (st *stepper) loginTimeout(q evidence.Query, least time.Duration) time.Duration {
	vm, ok := st.s.inventory(q.VM)
	if !ok {
		return 0
	}
	takes := max(st.loginTime(vm, q.Instance), least)
	if slices.Contains(q.Fields, evidence.FieldDatabases) {
		takes *= 2
	}
	if takes <= q.Timeout {
		return 0
	}
	return takes
}

// leastLoginTime is how long a login may take that would show the recovery of a SQL Server. The exporter's timeout grows as far.
func (i *Incident) leastLoginTime() time.Duration {
	record := i.waitedFor()
	stops := record != nil && (record.Command.Method == remedy.StopService || record.Command.Method == remedy.TerminateProcess)
	class := i.class()
	waitIsEvidence := class.Silent || class.Hangs || class.Starved // a longer wait would delay their confirmation
	showsRecovery := i.Asked == Verify || i.Asked == Await || !waitIsEvidence
	if stops || !showsRecovery || i.Fault.OfService() {
		return 0
	}
	return 4 * time.Second
}

// newQuery is a query about an incident's subject that asks for nothing yet.
func (st *stepper) newQuery(i *Incident) evidence.Query {
	identity := st.s.VMs.of(i.VM).Identity
	return evidence.Query{
		VM: i.VM, Instance: st.instanceToRead(i), AlertLabels: i.Alert.Labels, VMID: identity.Binding.VMID,
		Owner: st.owner(i), Timeout: verifyTimeout, EventsSince: st.earliestInGuest(i.Alert.StartsAt.Add(-10 * time.Minute)),
		Dependents: identity.Depending(st.instanceToRead(i)), Required: identity.Services[i.otherService()].Required,
		ExtraTimeout:      st.s.hostLatency(new(st.s.Clusters[i.Cluster]), i.VM).extraTimeout(),
		ExtraGuestTimeout: st.s.VMs.of(i.VM).latency.extraTimeout(),
	}
}

// recognized returns the snapshot. If another SQL Server answered than the verified one (G33), it returns a copy whose login is unknown:
// the address leads elsewhere by now.
func (st *stepper) recognized(i *Incident, snap *evidence.Snapshot) *evidence.Snapshot {
	verified := st.s.VMs.of(i.VM).Identity.Binding.ServerNames[st.instanceToRead(i)]
	answered := snap.Login.Value.ServerName
	if !otherServer(verified, answered) {
		return snap
	}
	unrecognized := *snap
	unrecognized.Login = evidence.Reading[evidence.Login]{
		At: snap.Login.At, Failure: dial.WrongMachine,
		Detail: fmt.Sprintf("SQL Server %s answers instead of %s; correct its address in hypervigil.yml or in DNS", answered, verified),
	}
	return &unrecognized
}

// otherServer reports whether both names of SQL Servers are known, and differ.
func otherServer(verified, answered string) bool {
	return verified != "" && answered != "" && !strings.EqualFold(verified, answered)
}

// hangTimeout is how long a login may take in a snapshot about a hang. It may wait until the next snapshot is due, so that a slow login
// is not taken for a hang. Near the end of the time for which the hang has to last, the wait is shorter, so that the last snapshot can
// end on time.
func (st *stepper) hangTimeout(i *Incident) time.Duration {
	span := st.observeTime(i)
	hangBegan := st.now
	if hung := hungSince(i.Snapshots); len(hung) > 0 {
		hangBegan = hung[0].Started
	}
	lastReadBegins := hangBegan.Add(span - st.lastSilence(i))
	untilNextRead := min(span/silentReads, lastReadBegins.Sub(st.now))
	return max(i.class().Timeout, untilNextRead-readEvery)
}

// lastSilence is how long the last snapshot that confirms a silent fault waits for an answer.
func (st *stepper) lastSilence(i *Incident) time.Duration {
	if !i.class().Hangs {
		return readTimeout(i.Fault)
	}
	vm, _ := st.s.inventory(i.VM)
	return max(i.class().Timeout, st.loginTime(vm, i.Instance))
}

// rung is the present one; ok is false if the ladder has none.
func (i *Incident) rung() (r remedy.Rung, ok bool) {
	if i.Rung < len(i.Ladder) {
		return i.Ladder[i.Rung], true
	}
	return "", false
}

// waitedFor is the action whose effect or result is being looked for.
func (i *Incident) waitedFor() *CommandRecord {
	if record := i.observed(); record != nil {
		return record
	}
	if record := i.current(); record != nil && record.State == Unknown {
		return record
	}
	return nil
}

// clockMargin is how long before a command the search for its result begins. The gateway converts that time to the guest's clock.
const clockMargin = 5 * time.Second

// instanceToRead is the instance that is read and judged. That is the instance of the command that is being sent or waited for,
// which may differ from the incident's. Otherwise it is the incident's own, or the first one if the fault affects the whole
// VM.
func (st *stepper) instanceToRead(i *Incident) string {
	for _, record := range []*CommandRecord{i.waitedFor(), i.unsent()} {
		if record != nil && st.serviceOf(i, record.Command) != "" {
			return record.Command.Instance
		}
	}
	if i.Instance != evidence.NoInstance {
		return i.Instance
	}
	if vm, ok := st.s.inventory(i.VM); ok && len(vm.SQLServers) > 0 {
		return vm.SQLServers[0].Instance
	}
	return evidence.NoInstance
}

// answering lists the owner and one more node that answered in the newest snapshot with views. The evidence of the final check
// must be young, and a dead node would delay it.
func (*stepper) answering(i *Incident, owner string) []string {
	nodes := []string{owner}
	for _, snap := range slices.Backward(i.Snapshots) {
		if len(snap.Views) == 0 {
			continue
		}
		for _, node := range slices.Sorted(maps.Keys(snap.Views)) {
			if node != owner && snap.Views[node].Known() {
				return append(nodes, node)
			}
		}
		break
	}
	return nodes
}
