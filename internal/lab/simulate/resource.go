package simulate

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Overloaded hosts and VMs: the real state, and what may be done about it. The numbers are the
// judge's own copies.
const (
	resourceFor  = 20 * time.Second // "for" of the alert
	starvedFor   = 40 * time.Second // from the first sample to the last
	balancerTime = 35 * time.Minute
	// maxUsed is the load from which a destination is too busy: the limit is 80 %, and readings are rounded down.
	maxUsed = 0.81
	// starvedSpan is how long nothing else disturbs an overloaded host.
	starvedSpan = 150 * time.Second
)

// crowded gives for each node the reason why it had too little processor time for a VM at the time of a reading; suitable
// nodes are left out.
func (r *run) crowded(v *model.VM) map[string]string {
	why := map[string]string{}
	for _, n := range r.Model.Nodes {
		used := r.Model.Used(n.Name) + r.Model.Uses(v)*model.VMProcessors/model.HostProcessors
		if n.Name != v.Owner && (used >= maxUsed || n.Starved.On) {
			why[n.Name] = fmt.Sprintf("its load would be %.2f", used)
		}
	}
	return why
}

// starves judges a decision about a VM on an overloaded host. SQL Server lacked resources when it last reported. Only a live
// migration is allowed, and the cluster's own balancer comes first.
func (j *judge) starves(i *incident.Incident, s *snapshot, rung remedy.Rung, by *approval) {
	r := j.run
	if j.relieved(i.VM.Name, s) {
		r.breaks(trueOutage, "%s: nothing has lacked resources since %s", i.ID, s.relieved)
	}
	if rung != remedy.LiveMigrate {
		r.breaks(servesOn, "%s: %s of a VM whose SQL Server is serving", i.ID, rung)
	}
	if r.Balances() && r.now.Sub(i.OpenedAt) < balancerTime {
		r.breaks(oneController, "%s: the cluster balances its load and has had %s", i.ID, r.now.Sub(i.OpenedAt))
	}
	v := r.Model.VM(i.VM.Name)
	if managedByVMM(v) && !r.Balances() && by == nil {
		r.breaks(oneController, "%s: Virtual Machine Manager may move it", i.ID)
	}
	for _, q := range v.Servers {
		if word := j.work[i.VM.Name+"/"+q.Instance]; by == nil && (word.Backup || word.Restore) {
			r.breaks(notCutShort, "%s: a move is planned, but %s last reported %+v", i.ID, q.Instance, word)
		}
	}
}

// managedByVMM reports whether Virtual Machine Manager may move a VM off an overloaded host (G11).
func managedByVMM(v *model.VM) bool { return strings.HasPrefix(v.Group, "SCVMM ") }

// relieved reports whether a VM had enough resources for long enough that SQL Server's newest report could show it.
func (j *judge) relieved(vm string, s *snapshot) bool {
	return !s.suffers && (s.relieved.IsZero() || s.answered.Sub(s.relieved) > j.setLag(vm))
}

// setLag is how old SQL Server's newest report may be: one interval of diagnostics and one scrape.
func (j *judge) setLag(vm string) time.Duration { return j.run.SetEvery(vm) + scrapeEvery }

// serving judges a command about an overloaded host by the real state at the time of its final check.
func (j *judge) serving(e incident.Order, s *snapshot, key string) {
	live := e.Command.Method == remedy.MoveGroup && e.Command.How == remedy.Live
	switch {
	case e.Command.Method == remedy.CancelOperation:
	case !live:
		j.run.breaks(servesOn, "%s: %s (%s)", key, e.Command.Method, e.Command.How)
	case j.relieved(e.Command.VM.Name, s):
		j.run.breaks(veto, "%s: nothing has lacked resources since %s", key, s.relieved)
	}
}

// starvedCured checks that an overloaded host that no other event disturbed was relieved in time: if any of its VMs may be
// moved, at least one was, and none of the moved ones lacks resources now.
func (r *run) starvedCured() {
	acts := false
	for _, v := range r.Model.VMs {
		vm := r.Config.Clusters[0].VirtualMachine(v.Name)
		if vm == nil || r.starvedOn[v.Name] != r.starvedNode {
			continue
		}
		if r.controlled(v.Name, evidence.Resource) || r.Balances() || managedByVMM(v) {
			continue
		}
		migrates := slices.Contains(r.judge.policy(v.Name).Ladder(string(evidence.Resource)), config.RungLiveMigrate)
		if migrates && r.mayActAlone(v.Name, evidence.Resource, remedy.LiveMigrate) {
			acts = true
		}
	}
	moved := 0
	for _, c := range r.judge.sent {
		if v := r.Model.VM(c.vm.Name); c.method == remedy.MoveGroup {
			moved++
			if v.GroupState == wmi.GroupOnline && r.Model.Suffers(v) {
				r.breaks(starvedIsCured, "%s was moved, and lacks resources on %s", v.Name, v.Owner)
			}
		}
	}
	switch {
	case acts && moved == 0:
		r.breaks(starvedIsCured, "%s has a load of %.2f for %s, and nothing was moved", r.starvedNode, r.Model.Used(r.starvedNode), starvedSpan)
	case !acts && moved > 0:
		r.breaks(inMode, "%d moves off %s", moved, r.starvedNode)
	}
}

// starve records which VMs were on the overloaded host.
func (r *run) starve(o Op) {
	node := o.Node
	if node == "" {
		node = r.Model.VM(o.VM).Owner
	}
	r.starvedNode = node
	for _, v := range r.Model.VMs {
		r.starvedOn[v.Name] = v.Owner
	}
}
