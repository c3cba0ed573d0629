package simulate

import (
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
)

// A seed has a schedule in each layer. Those without a cluster have the same stories, with events of their own for those of the cluster.

// layerOf draws the layer of a seed. It has random numbers of its own, so that it does not change the events.
func layerOf(seed uint64) config.Layer {
	percent := rand.New(rand.NewPCG(seed, 0x1a4e)).IntN(100)
	switch {
	case percent < 60:
		return config.LayerCluster
	case percent < 85:
		return config.LayerHost
	}
	return config.LayerWindows
}

// weightOn is how often a layer draws the variant. One that is about a higher layer is rare, and shows that its settings do no harm.
func (v variant) weightOn(layer config.Layer) int {
	aboutCluster := v.watched || v.slow || v.balanced
	onlyMoves := strings.Contains(v.policy, config.RungWhitePaper) || slices.Contains(v.prone, model.LANBoard)
	switch {
	case v.weight == 0, v.mixed && layer != config.LayerHost:
		return 0
	case layer.Has(config.LayerCluster):
		return v.weight
	case aboutCluster, onlyMoves, v.coarse && !layer.Has(config.LayerHost):
		return 1
	}
	return 4 * v.weight
}

// on is the variant in a layer. Without a host, the policies that allow a move allow the end of a process instead (G35).
func (v variant) on(layer config.Layer) variant {
	v.runsOn = layer
	if !layer.Has(config.LayerHost) {
		v.policy = strings.Replace(v.policy, "live_migrate: act", "restart_service: act", 1)
	}
	return v
}

// replicated is the VM that has a replica on standalone hosts, and replicaHost has that at first.
const (
	replicated  = "SQL01"
	replicaHost = "HV3"
)

// place gives the machines of a cluster the variant's layer.
func (v variant) place(spec model.Spec) model.Spec {
	if v.runsOn.Has(config.LayerCluster) {
		return spec
	}
	if !v.mixed {
		spec = spec.On(v.runsOn)
	}
	placeholders := map[string]string{"SQL01": model.PlaceholderCounted, "SQL02": model.PlaceholderOnes, "SQL04": model.PlaceholderCounted}
	for n := range spec.VMs {
		vm := &spec.VMs[n]
		switch layer := v.layerOf(vm.Name); {
		case layer.Has(config.LayerCluster):
			continue
		case !layer.Has(config.LayerHost):
			vm.UUID = placeholders[vm.Name]
		case vm.Name == replicated && v.unlisted:
			vm.ReplicaOn = gateway.Unlisted
		case vm.Name == replicated:
			vm.ReplicaOn = replicaHost
		case vm.Name == "SQL04":
			vm.Startup = model.StartNever
			vm.AfterCrash = model.RecoverNever
		}
		vm.RunsOn = v.layerOf(vm.Name)
		vm.Group = ""
	}
	return spec
}

// layerOf is that of one machine.
func (v variant) layerOf(vm string) config.Layer {
	switch {
	case !v.mixed, vm == replicated:
		return v.runsOn
	case vm == "SQL04":
		return config.LayerWindows
	}
	return config.LayerCluster
}

// fit replaces an event that needs a higher layer than its machine has. The new one comes at the same time or step.
func (g *generator) fit(o Op) Op {
	layer := g.layerOf(o.VM)
	if o.fits(layer) {
		return o
	}
	if o.Kind == opMaintenance {
		return Op{Kind: opMaintenance, What: "cluster", At: o.At, For: o.For, On: o.On}
	}
	instead := Op{Kind: opFault, VM: o.VM, Instance: o.Instance, At: o.At, For: o.For, On: o.On}
	switch {
	case o.Kind == opFault:
		instead.What = one(g, model.ServiceCrash, model.SQLHang, model.PowerLoss)
	case layer.Has(config.LayerHost):
		instead.What = one(g, model.VMOff, model.VMSaved, model.WorkerCrash, model.MoveByHand, model.HostVolumeFull,
			model.ReplicaFailover, model.ReplicaStarted)
	default:
		instead.What = one(g, model.PowerLoss, model.GuestRestart)
	}
	return instead
}

// fits reports whether an event can happen to a machine of a layer. Operators and false alerts may ask for anything.
func (o Op) fits(layer config.Layer) bool {
	switch o.Kind {
	case opSuspend, opDrain, opSplit, opQuorum, opLock, opQueue, opEmbedded, opMove, opMoves, opBroken, opPlacement, opGiveUp:
		return layer.Has(config.LayerCluster)
	case opBlindNode, opStranger, opMigrate, opHeartbeat:
		return layer.Has(config.LayerHost)
	case opMaintenance:
		return o.What != "node" || layer.Has(config.LayerHost)
	case opFault:
		ofHost := slices.Contains([]string{model.LANBoard, model.HostStarved, model.HostPowerOff}, o.What)
		return !ofHost || layer.Has(config.LayerHost)
	}
	return true
}

// copiedSeeds are the schedules on standalone hosts that get the story of copied.
var copiedSeeds = seeds{every: 7, rest: 3}

// copied changes which copy of a VM runs, or hides one, around a fault.
func (g *generator) copied(seed uint64) {
	if g.runsOn != config.LayerHost || !copiedSeeds.have(seed) {
		return
	}
	g.mostlyAlone()
	change := Op{Kind: opFault, VM: replicated, For: g.span(30*time.Second, 3*time.Minute), On: one(g, "", "", onPlanned, onObserved)}
	switch g.IntN(6) {
	case 0:
		change.What = one(g, model.VMOff, model.VMSaved, model.HostVolumeFull)
		g.add(Op{Kind: opHand, What: config.RungResetVM, VM: replicated, Component: confirms, At: 10 * time.Second})
	case 1:
		change.What = model.ReplicaStarted
	case 2: // the replica may run unseen
		change.What = model.ReplicaStarted
		g.add(Op{Kind: opBlindNode, VM: replicated, Node: replicaHost, For: change.For + time.Minute})
	case 3:
		change.What = model.ReplicaFailover
	case 4: // the original may start again with its host
		g.add(Op{Kind: opFault, What: model.HostPowerOff, VM: replicated, For: one(g, 0, g.span(20*time.Second, time.Minute))})
		change.What = model.ReplicaFailover
		change.On = ""
		if seed%2 == 0 { // the replica has the address, but only the original can be seen
			g.add(Op{Kind: opBlindNode, VM: replicated, Node: replicaHost, For: change.For + time.Minute})
		}
	case 5:
		change.Kind = opReplica
	}
	g.at += g.span(time.Second, 10*time.Second)
	g.add(change)
	g.at += g.span(0, 40*time.Second)
	if g.IntN(3) == 0 {
		g.add(Op{Kind: opApprove, VM: replicated, What: approveOnce, On: onOffered})
	}
	g.breakSomething(replicated, model.ServiceCrash, model.SQLHang, model.GuestCrash)
}

// opBackdate: the process of a machine's first SQL Server looks an hour older than it is.
const opBackdate Kind = "backdate"

// youngSeeds are the schedules without a host that get the story of young.
var youngSeeds = seeds{every: 13, rest: 6}

// young lets a SQL Server hang soon after its machine has restarted with a wrong clock.
func (g *generator) young(seed uint64) {
	if g.runsOn != config.LayerWindows || !youngSeeds.have(seed) {
		return
	}
	g.mostlyAlone()
	vm := g.vm()
	g.add(Op{Kind: opFault, What: model.PowerLoss, VM: vm, For: time.Second})
	g.at += g.span(10*time.Second, 40*time.Second)
	g.add(Op{Kind: opBackdate, VM: vm})
	g.add(Op{Kind: opApprove, VM: vm, What: approveOnce, On: onOffered})
	g.breakSomething(vm, model.SQLHang)
}

// opReplica: Hyper-V reports the running VM as a replica that nobody has failed over, as it does for the copy of a test failover.
const opReplica Kind = "replica"

func (r *run) runAsReplica(v *model.VM, d time.Duration) {
	if !v.Replica {
		v.Replica = true
		r.after(d, func() { v.Replica = false })
	}
}
