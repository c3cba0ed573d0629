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
	ctx context.Context, r rehearsal, node string, of func(*hostSurvey) (_ *shared[T], age time.Duration, changed time.Time),
	read func(*wmi.Host, context.Context) (T, error),
) evidence.Reading[T] {
	h := r.survey.hosts[node]
	if h == nil {
		return reading(ctx, func(context.Context) (none T, _ error) { return none, errNoHost })
	}
	if r.cluster.isSilent(node) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.query.LimitOf(evidence.FromHosts))
		defer cancel()
	}
	s, age, changed := of(h)
	return s.recent(ctx, source[T]{r.gateway, h.turns, func(ctx context.Context) (T, error) { return read(h.client, ctx) }}, age, changed)
}

// state selects an answer about the state of a host.
func state[T any](r rehearsal, of func(*hostSurvey) *shared[T]) func(*hostSurvey) (*shared[T], time.Duration, time.Time) {
	return func(h *hostSurvey) (*shared[T], time.Duration, time.Time) {
		return of(h), stateAge, r.survey.forState(&h.changed)
	}
}

// settings selects an answer about the settings of a host's VMs.
func settings[T any](r rehearsal, of func(*hostSurvey) *shared[T]) func(*hostSurvey) (*shared[T], time.Duration, time.Time) {
	return func(h *hostSurvey) (*shared[T], time.Duration, time.Time) {
		return of(h), settingsAge, r.survey.forSettings(&h.changed)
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
func ofNodes[T any](r rehearsal, what string, nodes []string, read func(node string) T) map[string]T {
	all, _, _ := r.survey.waiting.Do(what+" "+strings.Join(nodes, " "), func() (any, error) { return together(nodes, read), nil })
	return maps.Clone(all.(map[string]T))
}

// ofVM is a setting that is read by the names of the group's resources. Its owner is asked, so that the hosts share this work. It waits for
// the list with these names: otherwise the cluster would search all its resources once for each VM.
func ofVM[T any](ctx context.Context, r rehearsal, s *shared[T], read func(*wmi.Host, context.Context) (T, error)) evidence.Reading[T] {
	if group := r.machine.config.GroupName(); r.cluster.lastListed(group) == nil {
		if list := r.gateway.listed(ctx, r.cluster, group); !list.Known() {
			return part(list, func([]wmi.Resource) (none T, _ error) { return none, nil })
		}
	}
	node := r.query.Owner
	if r.survey.hosts[node] == nil || r.cluster.isSilent(node) {
		node = r.cluster.answering()[0]
	}
	return surveyed(ctx, r, node, func(*hostSurvey) (*shared[T], time.Duration, time.Time) {
		return s, ageOf(r.query.VM.Name), r.survey.doubted.get()
	}, read)
}

// vm is the VM according to its host. One that the survey lacks is asked for: it may just have arrived, or only its name is known.
func (r rehearsal) vm(ctx context.Context) evidence.Reading[wmi.VirtualMachine] {
	id := r.cluster.known(r.machine, r.query.VMID)
	all := surveyed(ctx, r, r.query.Owner, state(r, func(h *hostSurvey) *shared[[]wmi.VirtualMachine] { return &h.vms }), (*wmi.Host).VMStates)
	n := slices.IndexFunc(all.Value, func(vm wmi.VirtualMachine) bool { return strings.EqualFold(vm.ID, id) })
	if all.Known() && n < 0 {
		ctx, cancel := context.WithTimeout(ctx, r.query.LimitOf(evidence.FromHosts))
		defer cancel()
		return onHost(ctx, r.cluster.hosts[r.query.Owner], id, (*wmi.Host).VirtualMachine)
	}
	return part(all, func(vms []wmi.VirtualMachine) (wmi.VirtualMachine, error) { return vms[n], nil })
}

// views are those of the owner and of some other nodes. Each reports the cluster and its members, which shows a partition. One node lists the
// groups for all.
func (r rehearsal) views(ctx context.Context) map[string]evidence.Reading[wmi.View] {
	nodes := r.cluster.answering()
	if r.survey.hosts[r.query.Owner] != nil {
		nodes = append([]string{r.query.Owner}, slices.DeleteFunc(nodes, func(n string) bool { return n == r.query.Owner })...)
	}
	groups := once.Value(func() evidence.Reading[map[string]wmi.Group] {
		return ofCluster(ctx, r, func(h *hostSurvey) *shared[map[string]wmi.Group] { return &h.groups }, stateAge, groupsByName)
	})
	return together(nodes[:min(rehearsedViews, len(nodes))], func(node string) evidence.Reading[wmi.View] {
		members := surveyed(ctx, r, node, func(h *hostSurvey) (*shared[wmi.View], time.Duration, time.Time) {
			return &h.membership, stateAge, r.survey.forState(&r.survey.changed)
		}, (*wmi.Host).Membership)
		if !members.Known() {
			return members
		}
		return both(members, groups(), func(v wmi.View, groups map[string]wmi.Group) (wmi.View, error) {
			v.Nodes = slices.Clone(v.Nodes)
			if g, ok := groups[strings.ToLower(r.machine.config.GroupName())]; ok {
				v.Groups = []wmi.Group{g}
			}
			return r.cluster.names.view(v), nil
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
func byID[A, T any](r rehearsal, all evidence.Reading[A], pick func(all A, id string) (T, error)) evidence.Reading[T] {
	return part(all, func(all A) (none T, _ error) {
		if r.query.VMID == "" {
			return none, errNoID
		}
		return pick(all, r.query.VMID)
	})
}

func (r rehearsal) activity(ctx context.Context) evidence.Reading[wmi.Activity] {
	all := surveyed(ctx, r, r.query.Owner, state(r, func(h *hostSurvey) *shared[wmi.Activities] { return &h.activities }), (*wmi.Host).Activities)
	return byID(r, all, func(all wmi.Activities, id string) (wmi.Activity, error) { return all.Of(id), nil })
}

func (r rehearsal) monitoring(ctx context.Context) evidence.Reading[wmi.HeartbeatMonitoring] {
	group := r.machine.config.GroupName()
	return ofVM(ctx, r, &r.machine.survey.monitoring, func(h *wmi.Host, ctx context.Context) (wmi.HeartbeatMonitoring, error) {
		return r.cluster.heartbeatMonitoring(h, ctx, group)
	})
}

func (r rehearsal) capacity(ctx context.Context, node string) evidence.Reading[evidence.Capacity] {
	return surveyed(ctx, r, node, state(r, func(h *hostSurvey) *shared[evidence.Capacity] { return &h.capacity }),
		func(h *wmi.Host, ctx context.Context) (evidence.Capacity, error) { return capacity(ctx, h) })
}

func (r rehearsal) uplinks(ctx context.Context) evidence.Reading[[]wmi.Uplink] {
	return part(r.capacity(ctx, r.query.Owner), func(c evidence.Capacity) ([]wmi.Uplink, error) { return c.Uplinks, nil })
}

func (r rehearsal) loads(ctx context.Context) map[string]evidence.Reading[evidence.Load] {
	return ofNodes(r, "loads", r.cluster.chosen(r.query.Loads), func(node string) evidence.Reading[evidence.Load] {
		return surveyed(ctx, r, node, state(r, func(h *hostSurvey) *shared[evidence.Load] { return &h.load }),
			func(_ *wmi.Host, ctx context.Context) (evidence.Load, error) { return r.cluster.load(ctx, node) })
	})
}

func (r rehearsal) placement(ctx context.Context) evidence.Reading[evidence.Placement] {
	group, cluster := r.machine.config.GroupName(), r.cluster
	var p evidence.Placement
	var work sync.WaitGroup
	work.Go(func() {
		p.Hosts = ofNodes(r, "capacity", cluster.nodes, func(node string) evidence.Reading[evidence.Capacity] { return r.capacity(ctx, node) })
	})
	work.Go(func() {
		all := surveyed(ctx, r, r.query.Owner, settings(r, func(h *hostSurvey) *shared[map[string]uint64] { return &h.memory }), (*wmi.Host).StartupMemories)
		p.Memory = both(byID(r, all, wmi.StartupMemoryOf), r.vm(ctx), func(begins uint64, vm wmi.VirtualMachine) (uint64, error) {
			return max(begins, vm.MemoryUsage), nil
		})
	})
	work.Go(func() {
		all := surveyed(ctx, r, r.query.Owner, settings(r, func(h *hostSurvey) *shared[[]wmi.VMSettings] { return &h.settings }), (*wmi.Host).Settings)
		p.Monitored = byID(r, all, func(all []wmi.VMSettings, id string) (bool, error) {
			n := slices.IndexFunc(all, func(s wmi.VMSettings) bool { return strings.EqualFold(s.ID, id) })
			if n < 0 {
				return false, wmi.ErrNotFound
			}
			return anyMonitored(all[n].Adapters)
		})
	})
	all := ofCluster(ctx, r, func(h *hostSurvey) *shared[wmi.Placements] { return &h.placements }, settingsAge, (*wmi.Host).Placements)
	owners := ofVM(ctx, r, &r.machine.survey.owners, func(h *wmi.Host, ctx context.Context) ([]string, error) {
		return h.GroupOwners(ctx, group, cluster.resourcesOf(group))
	})
	work.Wait()
	return both(all, owners, func(all wmi.Placements, owners []string) (evidence.Placement, error) {
		rules, err := all.Of(group, owners)
		p.Placement = cluster.names.placement(rules)
		return p, err
	})
}

func (r rehearsal) stormCheck(ctx context.Context) evidence.Reading[evidence.StormCheck] {
	gw, cluster := r.gateway, r.cluster
	from := source[stormCheckSurvey]{gateway: gw, read: func(ctx context.Context) (stormCheckSurvey, error) { return gw.stormCheckAll(ctx, cluster) }}
	return part(r.survey.stormCheck.recent(ctx, from, stateAge, r.survey.forSettings(&r.survey.changed)), func(s stormCheckSurvey) (evidence.StormCheck, error) {
		return s.around(r.machine, cmp.Or(cluster.owner(r.machine.config.GroupName()), r.query.Owner)), nil
	})
}
