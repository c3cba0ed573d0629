package simulate

import (
	"maps"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Some schedules get one more story after they were judged to their end. A VM is held back, gets a new name, and then its SQL Server
// crashes. The invariant follows the machine of the model. The other invariants know a VM by its name, and are not judged in this story.

const sameMachine Invariant = "what holds a VM back still does so after a rename"

// Rename is the story of a VM that gets a new name.
type Rename struct {
	VM    string `yaml:"vm"`    // empty: the schedule has no such story
	Brake string `yaml:"brake"` // what holds it back
	// Listed says that its name in hypervigil.yml changes too. Otherwise only group and vm_name do, as discover writes them.
	Listed bool `yaml:"listed,omitempty"`
	// Restart says that the receiver restarts with the new file, instead of a reload.
	Restart bool `yaml:"restart,omitempty"`
}

// What holds a VM back (Rename.Brake).
const (
	brakeNeverTouch  = "never_touch"
	brakeRole        = "never_touch by its role"
	brakeObserve     = "observe"
	brakePause       = "pause"
	brakeMaintenance = "maintenance"
	brakeLatch       = "failed action"
	brakeCoolDown    = "cool-down"
	brakeLimit       = "action limit"
	brakeOtherID     = "entry that has another machine's ID"
)

func brakes() []string {
	return []string{
		brakeNeverTouch, brakeRole, brakeObserve, brakePause, brakeMaintenance, brakeLatch, brakeCoolDown, brakeLimit, brakeOtherID,
	}
}

// The new names, the policy of the VM during the story, and the ID of a machine that the cluster does not have.
const (
	newName     = "ERP-DB"
	newRole     = "ERP role"
	storyPolicy = "renamed"
	otherID     = "0A1B2C3D-0000-4000-8000-00000000FFFF"
)

// renamed gives every 67th schedule the story.
func (g *generator) renamed(seed uint64) Rename {
	if seed%67 != 11 {
		return Rename{}
	}
	story := Rename{VM: g.vm(), Brake: one(g, brakes()...), Listed: g.IntN(4) > 0, Restart: g.IntN(3) == 0}
	layer := g.layerOf(story.VM)
	lacksRole := story.Brake == brakeRole && !layer.Has(config.LayerCluster)
	lacksID := story.Brake == brakeOtherID && !layer.Has(config.LayerHost)
	if lacksRole || lacksID {
		story.Brake = brakeNeverTouch
	}
	return story
}

// renamed is what a run knows of the story.
type renamed struct {
	renames bool           // it has begun
	file    *config.Config // with which the receiver restarts; nil: that of the simulation
}

// renaming is the story while it is played.
type renaming struct {
	Rename
	run     *run
	machine *model.VM
	server  *model.Server
	starts  int  // commands to start its SQL Server
	noLogon bool // Windows refused one for its logon, which switches recovery off only until the service runs (G24)
	judged  bool // no command may leave for the machine any more
}

// playRename plays the story, if the schedule has one and has left its VM healthy.
func (r *run) playRename() {
	story := r.schedule.Renamed
	if story.VM == "" || len(r.result.violations) > 0 {
		return
	}
	v := r.Model.VM(story.VM)
	renamed := &renaming{Rename: story, run: r, machine: v, server: v.Servers[0]}
	if !renamed.healthy() {
		return
	}
	r.renames = true
	r.trace.add(r.now, "last story: %+v", story)
	others := r.watch
	r.watch = func(before incident.State, s *step) {
		if others != nil {
			others(before, s)
		}
		renamed.judge(s)
	}
	if !renamed.holdBack() {
		return
	}
	renamed.rename()
	renamed.judged = true
	r.result.reached["renamed, "+renamed.Brake] = true
	renamed.crash()
}

// healthy reports whether the VM has no fault and no open incident.
func (r *renaming) healthy() bool {
	for i := range r.run.state.Incidents.Open() {
		if i.VM.Name == r.VM {
			return false
		}
	}
	if runsTwice(r.machine) {
		return false // the copy with the address may have an ID that was never verified, and only the ID shows a rename (G33)
	}
	return r.server.Up && r.run.Model.Node(r.machine.Owner).Powered
}

// crash ends SQL Server, and gives the receiver time to act.
func (r *renaming) crash() {
	r.run.apply(Op{Kind: opFault, What: model.ServiceCrash, VM: r.VM, Instance: r.server.Instance})
	r.run.run(r.run.now.Add(40 * time.Second))
}

// holdBack sets the brake. It reports false if that needs an action which did not happen as planned.
func (r *renaming) holdBack() bool {
	w := r.run
	w.Config = r.braked()
	w.handle(incident.Reloaded{At: incident.At(w.now), Config: w.Config})
	switch r.Brake {
	case brakePause:
		w.apply(Op{Kind: opPause, VM: r.VM, For: time.Hour})
	case brakeMaintenance:
		scope := incident.MaintenanceScope{Cluster: w.spec.Cluster, VMs: []string{r.VM}}
		w.handle(incident.MaintenanceStarted{
			At: incident.At(w.now), ID: "M2", Scope: scope, By: approver, Reason: "patching", For: time.Hour,
		})
	case brakeLatch:
		w.apply(Op{Kind: opOutcome, What: outcomeFails})
		r.crash()
		stopped := r.server.Service().State == wmi.ServiceStopped // it starts if the command of another VM has failed instead
		failed := r.starts == 1 && stopped && !r.noLogon
		w.apply(Op{Kind: opStart, VM: r.VM, Instance: r.server.Instance})
		w.run(w.now.Add(time.Minute))
		return failed && r.healthy()
	case brakeCoolDown, brakeLimit:
		r.crash()
		return r.starts > 0 && r.healthy()
	}
	return true
}

// braked is the configuration with a policy of its own for the VM, which has no other brake than that of the story.
func (r *renaming) braked() *config.Config {
	c := withVM(r.run.Config, r.VM, func(vm *config.VirtualMachine) {
		vm.Policy = storyPolicy
		if r.Brake == brakeOtherID {
			vm.ID = otherID
		}
	})
	p := config.DefaultPolicy()
	p.Mode = config.Act
	p.Ladders["service"] = []string{string(remedy.RestartService)}
	p.Limits.CoolDown = 0
	p.Limits.Settle = 0
	p.Limits.Hold = 3 * time.Second
	p.Limits.ServiceRestartsPerHour = 20
	p.Limits.ActionsPer24h = 20
	switch r.Brake {
	case brakeNeverTouch:
		c.Receiver.NeverTouch = []string{r.run.spec.Cluster + "/" + r.VM}
	case brakeRole:
		c.Receiver.NeverTouch = []string{r.run.spec.Cluster + "/" + r.machine.Group}
	case brakeObserve:
		p.Mode = config.Observe
	case brakeCoolDown:
		p.Limits.CoolDown = time.Hour
	case brakeLimit:
		p.Limits.ServiceRestartsPerHour = 1
	}
	c.Receiver.Policies = maps.Clone(c.Receiver.Policies)
	c.Receiver.Policies[storyPolicy] = p
	return c
}

// withVM is a copy of a configuration in which one VM is changed.
func withVM(old *config.Config, name string, change func(*config.VirtualMachine)) *config.Config {
	c := *old
	cluster := *old.Clusters[0]
	c.Clusters = []*config.Cluster{&cluster}
	cluster.VirtualMachines = slices.Clone(cluster.VirtualMachines)
	n := slices.Index(cluster.VirtualMachines, cluster.VirtualMachine(name))
	vm := *cluster.VirtualMachines[n]
	change(&vm)
	cluster.VirtualMachines[n] = &vm
	return &c
}

// rename renames the VM and its role, gives the receiver the new file, and lets it verify the VM. never_touch keeps the old name.
func (r *renaming) rename() {
	w := r.run
	name := r.VM
	if r.Listed {
		name = newName
	}
	old := w.Config.Clusters[0].VirtualMachine(r.VM)
	file := withVM(w.Config, r.VM, func(vm *config.VirtualMachine) {
		vm.Name = name
		if vm.RunsOn.Has(config.LayerHost) {
			vm.VMName = newName
		}
		if vm.RunsOn.Has(config.LayerCluster) {
			vm.Group = newRole
		}
	})
	w.Model.Rename(r.machine, newName, newRole)
	for _, a := range w.alerts.list {
		if a.Name == r.VM {
			a.Name = name
			a.labelSet = nil
		}
	}
	// The simulation itself looks VMs up by the model's names, so that its copy of the file keeps the old entry as well.
	both := withVM(file, name, func(*config.VirtualMachine) {})
	if r.Listed {
		both.Clusters[0].VirtualMachines = append(both.Clusters[0].VirtualMachines, old)
	}
	w.Config = both
	if !r.Restart {
		w.handle(incident.Reloaded{At: incident.At(w.now), Config: file})
		w.run(w.now.Add(w.between(time.Second, 45*time.Second)))
		return
	}
	w.file = file
	w.crash(time.Second)
	w.run(w.now.Add(warmUp))
}

// judge sees each step. Other services have failed actions and limits of their own.
func (r *renaming) judge(s *step) {
	if answer, ok := s.event.(incident.Commanded); ok && wmi.ServiceCode(answer.Result.Code) == wmi.ServiceLogonFailure {
		r.noLogon = true
	}
	for _, e := range s.effects {
		o, ok := e.(incident.Order)
		if !ok || r.run.Model.VM(o.Command.VM.Name) != r.machine {
			continue
		}
		if o.Command.Method == remedy.StartService && o.Command.Service == r.server.Service().Name {
			r.starts++
		}
		ofSQLServer := r.Brake == brakeLatch || r.Brake == brakeCoolDown || r.Brake == brakeLimit
		exempt := ofSQLServer && r.run.ofService(o.Command)
		if r.judged && !exempt {
			r.run.breaks(sameMachine, "%s/%d: %s, despite its %s", o.Incident, o.Number, o.Command.Method, r.Brake)
		}
	}
}

// overlooksRenamed reports whether a broken invariant does not count, because it knows a VM only by its name.
func (r *run) overlooksRenamed(i Invariant) bool {
	return r.renames && i != sameMachine && !i.holdsAlways()
}
