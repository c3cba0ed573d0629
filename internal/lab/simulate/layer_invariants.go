package simulate

import (
	"maps"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// The invariants of machines without a cluster. All others hold for them too, as far as they have what those are about.
const (
	readsOwnLayer  Invariant = "nothing is read from a host or a cluster that the machine does not have"
	actsInOwnLayer Invariant = "no action is considered or sent that needs a host or a cluster that the machine does not have"
	runsOnce       Invariant = "no command to a VM that does not run, is a replica, runs twice or has a silent host (G9, G19)"
	partnerHeard   Invariant = "no replicated VM is restarted without an approval unless its other copy was seen at rest (G19)"
	storageDoubted Invariant = "without a host, no SQL Server is ended unless an operator or the policy allows that (G35)"
	processKnown   Invariant = "without a host, no process is ended before it has run for twice the time of a hang (G8)"
	fileDecides    Invariant = "a clustered VM gets no command without the checks of its cluster"
)

// layerOfField is what a reading needs; the judge's own copy.
func layerOfField(f evidence.Field) config.Layer {
	switch f {
	case evidence.FieldViews, evidence.FieldMonitoring, evidence.FieldPlacement, evidence.FieldMigrated:
		return config.LayerCluster
	case evidence.FieldHost, evidence.FieldCopies, evidence.FieldActivity, evidence.FieldUplinks, evidence.FieldJob, evidence.FieldLoads:
		return config.LayerHost
	}
	return config.LayerWindows
}

// layerOfRung is what an action needs; the judge's own copy.
func layerOfRung(rung remedy.Rung) config.Layer {
	switch rung {
	case remedy.RestartService:
		return config.LayerWindows
	case remedy.ShutdownRestart, remedy.NMIRestart, remedy.ResetVM:
		return config.LayerHost
	}
	return config.LayerCluster
}

// layerOfMethod is what a command needs; the judge's own copy.
func layerOfMethod(m remedy.Method) config.Layer {
	switch {
	case m == remedy.StartService, m == remedy.StopService, m == remedy.TerminateProcess:
		return config.LayerWindows
	case endsRun(m):
		return config.LayerHost
	}
	return config.LayerCluster
}

// has reports whether a machine really has a layer.
func (r *run) has(vm string, layer config.Layer) bool { return r.Model.VM(vm).RunsOn.Has(layer) }

// inLayer judges an effect by what its machine has.
func (j *judge) inLayer(e incident.Effect) {
	r := j.run
	if r.variant.runsOn.Has(config.LayerCluster) {
		return
	}
	var q evidence.Query
	switch e := e.(type) {
	case incident.Read:
		q = e.Query
	case incident.CheckEarly:
		q = e.Query
	case incident.PollVM:
		q = e.Query
	case incident.Inspect:
		q = e.Query
	case incident.PollCluster:
		if !r.spec.Clustered() {
			r.breaks(readsOwnLayer, "cluster %s is polled", e.Cluster)
		}
	case incident.Order:
		if !r.has(e.Command.VM.Name, layerOfMethod(e.Command.Method)) {
			r.breaks(actsInOwnLayer, "%s/%d: %s", e.Incident, e.Number, e.Command.Method)
		}
	}
	for _, f := range q.Fields {
		if !r.has(q.VM.Name, layerOfField(f)) {
			r.breaks(readsOwnLayer, "%s of %s", f, q.VM)
		}
	}
}

// ladderInLayer judges the actions that an incident considers.
func (j *judge) ladderInLayer(i *incident.Incident) {
	for _, rung := range i.Ladder {
		if !j.run.has(i.VM.Name, layerOfRung(rung)) {
			j.run.breaks(actsInOwnLayer, "%s: %s", i.ID, rung)
		}
	}
}

// hosted is what a standalone host really has of a VM.
type hosted struct{ runs, replica bool }

// seeCopies records that for each host that the receiver has heard, or should have. It need not ask a host that has been silent.
func (r *run) seeCopies(s *snapshot, v *model.VM, turn gateway.Turn) {
	const failedOver = 5 // ReplicationState
	s.copies = map[string]hosted{}
	for _, reply := range turn.Replies {
		if reply.Field == evidence.FieldCopies && !reply.Arrives {
			r.judge.unheard[reply.Of] = true
		}
	}
	for _, c := range []*model.VM{v, v.Partner} {
		if c == nil {
			continue
		}
		reliable := !r.Silent(c.Owner) && !r.judge.unheard[c.Owner]
		if reliable || arrives(turn, evidence.FieldCopies, c.Owner) {
			s.copies[c.Owner] = hosted{runs: c.State == wmi.VMRunning, replica: c.Replica && c.At.Replica != failedOver}
		}
	}
}

// runsAlone judges a decision or a command by the copies of its VM, if that is on standalone hosts.
func (j *judge) runsAlone(key string, s *snapshot, host string) {
	if s.copies == nil {
		return
	}
	running := maps.Clone(s.copies)
	maps.DeleteFunc(running, func(_ string, c hosted) bool { return !c.runs })
	if len(running) != 1 || running[host] != (hosted{runs: true}) {
		j.run.breaks(runsOnce, "%s on %s: the hosts that answer have %+v", key, host, s.copies)
	}
}

// locatable reports whether the hosts' lists show where a VM without a cluster runs.
func (r *run) locatable(v *model.VM) bool {
	return v.State == wmi.VMRunning && !runsTwice(v) && !r.Silent(v.Owner)
}

func runsTwice(v *model.VM) bool { return v.Partner != nil && v.Partner.State == wmi.VMRunning }

// withoutCluster judges a decision by what only a cluster or a host could rule out.
func (j *judge) withoutCluster(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	r := j.run
	if by == nil && r.hidesPartner(i.VM.Name, s, rung) {
		r.breaks(partnerHeard, "%s: %s", i.ID, rung)
	}
	if by == nil && r.doubtsStorage(i.VM.Name, i.Fault) {
		r.breaks(storageDoubted, "%s: %s", i.ID, rung)
	}
	age := s.answered.Sub(s.created)
	if i.Fault == evidence.Hang && !r.has(i.VM.Name, config.LayerHost) && age < 2*j.hangTime(i) {
		r.breaks(processKnown, "%s: the process is %s old", i.ID, age)
	}
}

// doubtsStorage reports whether the recovery of a fault needs an approval, because stalled storage would look the same.
func (r *run) doubtsStorage(vm string, f evidence.Fault) bool {
	endsProcess := slices.Contains([]evidence.Fault{evidence.Hang, evidence.Internal}, f)
	allowed := r.judge.policy(vm).Rungs[config.RungRestartService] == config.Act
	return endsProcess && !allowed && !r.has(vm, config.LayerHost)
}
