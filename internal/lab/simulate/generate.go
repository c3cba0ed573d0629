package simulate

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// generate makes the schedule of a seed in a cluster.
func generate(seed uint64) Schedule { return generateOn(config.LayerCluster, seed) }

// generateOn makes the schedule of a seed in a layer.
func generateOn(layer config.Layer, seed uint64) Schedule {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0x5eed))} // reproducible is what it must be
	s := Schedule{Seed: seed, RunsOn: layer, Paced: true, Site: siteChange(layer, seed)}
	list := variants()
	total := 0
	for _, v := range list {
		total += v.weightOn(layer)
	}
	pick := g.IntN(total)
	for n, v := range list {
		pick -= v.weightOn(layer)
		if pick < 0 {
			s.Variant = n
			break
		}
	}
	if n := slices.IndexFunc(list, func(v variant) bool { return v.weight == 0 && v.only.have(seed) }); n >= 0 {
		s.Variant = n
	}
	g.spec = model.Default(model.Quick())
	g.variant = list[s.Variant].on(layer)
	switch g.IntN(32) {
	case 0, 1, 2, 3:
		s.Calm = g.vm()
		s.CalmFault = one(g, model.ServiceCrash, model.SQLHang, model.SQLInternal, model.GuestCrash, model.LANBoard)
		if s.CalmFault == model.LANBoard && !layer.Has(config.LayerCluster) {
			s.CalmFault = model.SQLHang
		}
		g.at = s.calmSpan()
	case 4:
		if layer.Has(config.LayerCluster) {
			s.Starved = g.vm()
			g.at = starvedSpan + allowance(seed)
		}
	}
	g.first = g.at
	// Mostly one or two stories, and up to five: a long schedule costs the time of many short ones.
	stories := 1 + min(g.IntN(5), g.IntN(5), g.IntN(5), g.IntN(5))
	if g.served { // each of its stories has several faults
		stories = 1 + g.IntN(8)/7
	}
	for range stories {
		g.at += g.span(0, 15*time.Second)
		g.any()
	}
	if patient(seed) && g.IntN(2) == 0 {
		g.forgotten(g.vm())
	}
	if g.IntN(24) == 0 {
		g.restarted(g.vm())
	}
	g.aimed(seed)
	g.maintained(seed)
	g.setBack(seed)
	g.jumps(seed)
	g.overloads(seed)
	g.replaced(seed)
	g.relayed(seed)
	s.Renamed = g.renamed(seed)
	g.lateLog(seed)
	g.powerFailure(seed)
	g.copied(seed)
	g.young(seed)
	g.withoutWorkers(seed)
	g.crashesManual(seed)
	g.limited(seed)
	g.behindSilentHost(seed)
	g.besideUnlisted(seed)
	slices.SortStableFunc(g.ops, func(a, b Op) int { return cmp.Compare(a.At, b.At) })
	s.Ops = g.ops
	s.Quirks = quirks(s)
	return s
}

// generator writes ops; at is the current time in the schedule.
type generator struct {
	*rand.Rand
	spec model.Spec
	at   time.Duration
	ops  []Op
	variant
	first time.Duration // no story begins earlier, because a lone fault must stay alone
}

func (g *generator) add(o Op) {
	o.At += g.at
	g.ops = append(g.ops, g.fit(o))
}

// forget drops the earlier stories. After them, a limit or the storm brake often holds back every action.
func (g *generator) forget() {
	g.at = g.first + time.Second
	g.ops = nil
}

// vm chooses a VM with SQL Server; the first two more often, so that several events meet.
func (g *generator) vm() string {
	return []string{"SQL01", "SQL01", "SQL01", "SQL02", "SQL02", "SQL03", "SQL04"}[g.IntN(7)]
}

func (g *generator) instance(vm string) string {
	for _, v := range g.spec.VMs {
		if v.Name == vm {
			return v.Instances[g.IntN(len(v.Instances))]
		}
	}
	return ""
}

func (g *generator) node() string { return g.spec.Nodes[g.IntN(len(g.spec.Nodes))] }

func (g *generator) span(least, maximum time.Duration) time.Duration {
	return (least + time.Duration(g.Int64N(int64(maximum-least)))).Round(time.Millisecond)
}

func one[T any](g *generator, of ...T) T { return of[g.IntN(len(of))] }

// event is an event of one of these kinds, with everything else about it at random.
func (g *generator) event(vm string, kinds ...Kind) Op {
	o := Op{Kind: one(g, kinds...), VM: vm, Node: g.node(), Instance: g.instance(vm), For: g.span(2*time.Second, 2*time.Minute)}
	switch o.Kind { // the others need no more
	case opCrash:
		o.What = one(g, "lost", "kept", "after")
		o.For = g.span(100*time.Millisecond, 30*time.Second)
	case opOutcome:
		o.What = one(g, outcomeAnswerLost, outcomeLate, outcomeNever, outcomeKept, outcomeFails, outcomeDies)
		o.For = g.span(time.Second, 40*time.Second)
	case opHand:
		o.What = string(one(g, incident.ManualRungs()...))
		o.Component = one(g, "", confirms, confirms)
		o.Node = one(g, "", "", o.Node)
	case opMoves:
		o.What = one(g, "stuck", "fails")
	case opOpen:
		o.What = one(g, "", "rollback")
		o.For = g.span(10*time.Minute, 20*time.Minute)
	case opPause:
		o.What = one(g, "", "cluster")
	case opPlacement:
		o.What = one(g, "memory", "volume", "possible", "alone", "apart", "site", "level", "aside")
	case opRestore, opSetup:
		o.For = g.span(30*time.Second, 20*time.Minute)
	case opSkew:
		o.For = g.span(30*time.Second, 5*time.Minute)
	}
	return o
}

// work is work in progress on a VM, in its guest or in SQL Server.
func (g *generator) work(vm string) Op {
	o := g.event(vm, opFault, opFault, opFault, opFault, opOpen, opOpen, opRestore, opSetup)
	if o.Kind == opFault {
		o.Node = ""
		o.For = g.span(30*time.Second, 20*time.Minute)
		o.What = one(g, model.SQLBackup, model.VMAtWork, model.VMAtWork, model.VMAtWork, model.GuestRestart)
		o.Component = one(g, model.AtWorks()...)
	}
	return o
}
