package gateway

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/once"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// RehearsalTimeout is how long a readiness check may wait for the surveys: for its turn on a host, and for the answer.
const RehearsalTimeout = sharedTimeout + 30*time.Second

// rehearsedViews is how many nodes a readiness check compares. All views of all nodes for each VM would grow with the cube.
const rehearsedViews = 3

// rehearsal is the part of a readiness check that comes from the surveys.
type rehearsal struct {
	*question
	survey *clusterSurvey
}

// rehearse begins to pick the parts of a readiness check that the surveys have, and leaves the others in the query.
func (q *question) rehearse(ctx context.Context) {
	x, r := rehearsal{q, &q.cluster.survey}, q.round
	q.guestTurns = make(turns, 1)
	surveyed := map[evidence.Field]func(context.Context){
		evidence.FieldHost:       func(ctx context.Context) { r.Host = x.vm(ctx) },
		evidence.FieldViews:      func(ctx context.Context) { r.Views = x.views(ctx) },
		evidence.FieldActivity:   func(ctx context.Context) { r.Activity = x.activity(ctx) },
		evidence.FieldMonitoring: func(ctx context.Context) { r.Monitoring = x.monitoring(ctx) },
		evidence.FieldUplinks:    func(ctx context.Context) { r.Uplinks = x.uplinks(ctx) },
		evidence.FieldPlacement:  func(ctx context.Context) { r.Placement = x.placement(ctx) },
		evidence.FieldLoads:      func(ctx context.Context) { r.Loads = x.loads(ctx) },
		evidence.FieldStormCheck: func(ctx context.Context) { r.StormCheck = x.stormCheck(ctx) },
	}
	var picks []func(context.Context)
	q.query.Fields = slices.DeleteFunc(slices.Clone(q.query.Fields), func(f evidence.Field) bool {
		pick, ok := surveyed[f]
		if ok {
			picks = append(picks, pick)
		}
		return ok
	})
	for _, pick := range picks {
		q.within(ctx, RehearsalTimeout, pick)
	}
}

// surveyed is the answer of a node that a survey has or gets. If the node did not answer the last sample, the check waits for it only as long
// as an incident would.
func surveyed[T any](
	ctx context.Context, x rehearsal, node string, of func(*hostSurvey) (_ *shared[T], age time.Duration, changed time.Time),
	read func(*wmi.Host, context.Context) (T, error),
) evidence.Reading[T] {
	h := x.survey.hosts[node]
	if h == nil {
		return reading(ctx, func(context.Context) (none T, _ error) { return none, errNoHost })
	}
	if x.cluster.isSilent(node) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, x.query.LimitOf(evidence.FromHosts))
		defer cancel()
	}
	s, age, changed := of(h)
	return s.recent(ctx, source[T]{x.gateway, h.turns, func(ctx context.Context) (T, error) { return read(h.client, ctx) }}, age, changed)
}

// state selects an answer about the state of a host.
func state[T any](x rehearsal, of func(*hostSurvey) *shared[T]) func(*hostSurvey) (*shared[T], time.Duration, time.Time) {
	return func(h *hostSurvey) (*shared[T], time.Duration, time.Time) {
		return of(h), stateAge, x.survey.forState(&h.changed)
	}
}

// settings selects an answer about the settings of a host's VMs.
func settings[T any](x rehearsal, of func(*hostSurvey) *shared[T]) func(*hostSurvey) (*shared[T], time.Duration, time.Time) {
	return func(h *hostSurvey) (*shared[T], time.Duration, time.Time) {
		return of(h), settingsAge, x.survey.forSettings(&h.changed)
	}
}

// ofCluster is an answer about the whole cluster, from the node that gave the last sample or else from the next one.
func ofCluster[T any](
	ctx context.Context, x rehearsal, of func(*hostSurvey) *shared[T], age time.Duration, read func(*wmi.Host, context.Context) (T, error),
) (r evidence.Reading[T]) {
	from := func(h *hostSurvey) (*shared[T], time.Duration, time.Time) {
		return of(h), age, x.survey.forState(&x.survey.changed)
	}
	nodes := x.cluster.answering()
	for _, node := range nodes[:min(2, len(nodes))] {
		if r = surveyed(ctx, x, node, from, read); r.Known() || ctx.Err() != nil {
			break
		}
	}
	return r
}

// ofNodes is together for all checks that want the same at the same time. Otherwise each of them would wait with a goroutine for each node.
func ofNodes[T any](x rehearsal, what string, nodes []string, read func(node string) T) map[string]T {
	all, _, _ := x.survey.waiting.Do(what+" "+strings.Join(nodes, " "), func() (any, error) { return together(nodes, read), nil })
	return maps.Clone(all.(map[string]T))
}

// ofVM is a setting that is read by the names of the group's resources. Its owner is asked, so that the hosts share this work. It waits for
// the list with these names: otherwise the cluster would search all its resources once for each VM.
func ofVM[T any](ctx context.Context, x rehearsal, s *shared[T], read func(*wmi.Host, context.Context) (T, error)) evidence.Reading[T] {
	if group := x.machine.config.GroupName(); x.cluster.lastListed(group) == nil {
		if list := x.gateway.listed(ctx, x.cluster, group); !list.Known() {
			return part(list, func([]wmi.Resource) (none T, _ error) { return none, nil })
		}
	}
	node := x.query.Owner
	if x.survey.hosts[node] == nil || x.cluster.isSilent(node) {
		node = x.cluster.answering()[0]
	}
	return surveyed(ctx, x, node, func(*hostSurvey) (*shared[T], time.Duration, time.Time) {
		return s, ageOf(x.query.VM.Name), x.survey.doubted.get()
	}, read)
}

// vm is the VM according to its host. One that the survey lacks is asked for: it may just have arrived, or only its name is known.
func (x rehearsal) vm(ctx context.Context) evidence.Reading[wmi.VirtualMachine] {
	id := x.cluster.known(x.machine, x.query.VMID)
	all := surveyed(ctx, x, x.query.Owner, state(x, func(h *hostSurvey) *shared[[]wmi.VirtualMachine] { return &h.vms }), (*wmi.Host).VMStates)
	n := slices.IndexFunc(all.Value, func(vm wmi.VirtualMachine) bool { return strings.EqualFold(vm.ID, id) })
	if all.Known() && n < 0 {
		ctx, cancel := context.WithTimeout(ctx, x.query.LimitOf(evidence.FromHosts))
		defer cancel()
		return onHost(ctx, x.cluster.hosts[x.query.Owner], id, (*wmi.Host).VirtualMachine)
	}
	return part(all, func(vms []wmi.VirtualMachine) (wmi.VirtualMachine, error) { return vms[n], nil })
}

// views are those of the owner and of some other nodes. Each reports the cluster and its members, which shows a partition. One node lists the
// groups for all.
func (x rehearsal) views(ctx context.Context) map[string]evidence.Reading[wmi.View] {
	nodes := x.cluster.answering()
	if x.survey.hosts[x.query.Owner] != nil {
		nodes = append([]string{x.query.Owner}, slices.DeleteFunc(nodes, func(n string) bool { return n == x.query.Owner })...)
	}
	groups := once.Value(func() evidence.Reading[map[string]wmi.Group] {
		return ofCluster(ctx, x, func(h *hostSurvey) *shared[map[string]wmi.Group] { return &h.groups }, stateAge, groupsByName)
	})
	return together(nodes[:min(rehearsedViews, len(nodes))], func(node string) evidence.Reading[wmi.View] {
		members := surveyed(ctx, x, node, func(h *hostSurvey) (*shared[wmi.View], time.Duration, time.Time) {
			return &h.membership, stateAge, x.survey.forState(&x.survey.changed)
		}, (*wmi.Host).Membership)
		if !members.Known() {
			return members
		}
		return both(members, groups(), func(v wmi.View, groups map[string]wmi.Group) (wmi.View, error) {
			v.Nodes = slices.Clone(v.Nodes)
			if g, ok := groups[strings.ToLower(x.machine.config.GroupName())]; ok {
				v.Groups = []wmi.Group{g}
			}
			return x.cluster.names.view(v), nil
		})
	})
}

func groupsByName(h *wmi.Host, ctx context.Context) (map[string]wmi.Group, error) {
	list, err := h.Groups(ctx)
	groups := make(map[string]wmi.Group, len(list))
	for _, g := range list {
		groups[strings.ToLower(g.Name)] = g
	}
	return groups, err
}

// byID picks from a list of the owner, by the proven id of the VM.
func byID[A, T any](x rehearsal, all evidence.Reading[A], pick func(all A, id string) (T, error)) evidence.Reading[T] {
	return part(all, func(all A) (none T, _ error) {
		if x.query.VMID == "" {
			return none, errNoID
		}
		return pick(all, x.query.VMID)
	})
}

func (x rehearsal) activity(ctx context.Context) evidence.Reading[wmi.Activity] {
	all := surveyed(ctx, x, x.query.Owner, state(x, func(h *hostSurvey) *shared[wmi.Activities] { return &h.activities }), (*wmi.Host).Activities)
	return byID(x, all, func(all wmi.Activities, id string) (wmi.Activity, error) { return all.Of(id), nil })
}

func (x rehearsal) monitoring(ctx context.Context) evidence.Reading[wmi.HeartbeatMonitoring] {
	group := x.machine.config.GroupName()
	return ofVM(ctx, x, &x.machine.survey.monitoring, func(h *wmi.Host, ctx context.Context) (wmi.HeartbeatMonitoring, error) {
		return x.cluster.heartbeatMonitoring(h, ctx, group)
	})
}

func (x rehearsal) capacity(ctx context.Context, node string) evidence.Reading[evidence.Capacity] {
	return surveyed(ctx, x, node, state(x, func(h *hostSurvey) *shared[evidence.Capacity] { return &h.capacity }),
		func(h *wmi.Host, ctx context.Context) (evidence.Capacity, error) { return capacity(ctx, h) })
}

func (x rehearsal) uplinks(ctx context.Context) evidence.Reading[[]wmi.Uplink] {
	return part(x.capacity(ctx, x.query.Owner), func(c evidence.Capacity) ([]wmi.Uplink, error) { return c.Uplinks, nil })
}

func (x rehearsal) loads(ctx context.Context) map[string]evidence.Reading[evidence.Load] {
	return ofNodes(x, "loads", x.cluster.chosen(x.query.Loads), func(node string) evidence.Reading[evidence.Load] {
		return surveyed(ctx, x, node, state(x, func(h *hostSurvey) *shared[evidence.Load] { return &h.load }),
			func(_ *wmi.Host, ctx context.Context) (evidence.Load, error) { return x.cluster.load(ctx, node) })
	})
}

func (x rehearsal) placement(ctx context.Context) evidence.Reading[evidence.Placement] {
	group, cluster := x.machine.config.GroupName(), x.cluster
	var p evidence.Placement
	var work sync.WaitGroup
	work.Go(func() {
		p.Hosts = ofNodes(x, "capacity", cluster.nodes, func(node string) evidence.Reading[evidence.Capacity] { return x.capacity(ctx, node) })
	})
	work.Go(func() {
		all := surveyed(ctx, x, x.query.Owner, settings(x, func(h *hostSurvey) *shared[map[string]uint64] { return &h.memory }), (*wmi.Host).StartupMemories)
		p.Memory = both(byID(x, all, wmi.StartupMemoryOf), x.vm(ctx), func(begins uint64, vm wmi.VirtualMachine) (uint64, error) {
			return max(begins, vm.MemoryUsage), nil
		})
	})
	work.Go(func() {
		all := surveyed(ctx, x, x.query.Owner, settings(x, func(h *hostSurvey) *shared[[]wmi.VMSettings] { return &h.settings }), (*wmi.Host).Settings)
		p.Monitored = byID(x, all, func(all []wmi.VMSettings, id string) (bool, error) {
			n := slices.IndexFunc(all, func(s wmi.VMSettings) bool { return strings.EqualFold(s.ID, id) })
			if n < 0 {
				return false, wmi.ErrNotFound
			}
			return anyMonitored(all[n].Adapters)
		})
	})
	all := ofCluster(ctx, x, func(h *hostSurvey) *shared[wmi.Placements] { return &h.placements }, settingsAge, (*wmi.Host).Placements)
	owners := ofVM(ctx, x, &x.machine.survey.owners, func(h *wmi.Host, ctx context.Context) ([]string, error) {
		return h.GroupOwners(ctx, group, cluster.resourcesOf(group))
	})
	work.Wait()
	return both(all, owners, func(all wmi.Placements, owners []string) (evidence.Placement, error) {
		rules, err := all.Of(group, owners)
		p.Placement = cluster.names.placement(rules)
		return p, err
	})
}

func (x rehearsal) stormCheck(ctx context.Context) evidence.Reading[evidence.StormCheck] {
	gw, cluster := x.gateway, x.cluster
	from := source[stormCheckSurvey]{gateway: gw, read: func(ctx context.Context) (stormCheckSurvey, error) { return gw.stormCheckAll(ctx, cluster) }}
	return part(x.survey.stormCheck.recent(ctx, from, stateAge, x.survey.forSettings(&x.survey.changed)), func(all stormCheckSurvey) (evidence.StormCheck, error) {
		return all.around(x.machine, cmp.Or(cluster.owner(x.machine.config.GroupName()), x.query.Owner)), nil
	})
}
