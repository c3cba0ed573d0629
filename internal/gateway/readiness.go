package gateway

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/platform/once"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// ReadinessTimeout is how long a readiness check may wait for the surveys: for its turn on a host, and for the answer.
const ReadinessTimeout = sharedTimeout + 30*time.Second

// readinessViews is how many nodes a readiness check compares. If the check of each VM compared the views of all nodes, the work would grow
// with the cube of the cluster's size.
const readinessViews = 3

// readiness answers for the hosts in a readiness check. It picks from the surveys.
type readiness struct {
	*snapshotQuery
	survey *clusterSurvey
}

var _ hostAnswers = readiness{}

func (readiness) limit(evidence.Field) time.Duration { return ReadinessTimeout }

// validity says which answers of a host's survey count: those that arrived within age, and were asked for after changed.
type validity func(*hostSurvey) (age time.Duration, changed time.Time)

// hostState is the validity of an answer about the state of a host.
func (r readiness) hostState(h *hostSurvey) (time.Duration, time.Time) {
	return stateAge, r.survey.stateCutoff(&h.changed)
}

// hostSettings is the validity of an answer about the settings of a host's VMs.
func (r readiness) hostSettings(h *hostSurvey) (time.Duration, time.Time) {
	return settingsAge, r.survey.settingsCutoff(&h.changed)
}

// clusterState is the validity of an answer about the state of the cluster.
func (r readiness) clusterState(*hostSurvey) (time.Duration, time.Time) {
	return stateAge, r.survey.stateCutoff(&r.survey.changed)
}

// clusterRules is the validity of the cluster's rules for placement. They include who owns each group, so every change outdates them.
func (r readiness) clusterRules(*hostSurvey) (time.Duration, time.Time) {
	return settingsAge, r.survey.stateCutoff(&r.survey.changed)
}

// vmSettings is the validity of an answer about the cluster's settings for this VM.
func (r readiness) vmSettings(*hostSurvey) (time.Duration, time.Time) {
	return vmSettingsAge(r.query.VM.Name), r.survey.invalidated.get()
}

// topic is one thing that a survey knows: where its answer is kept, for how long that counts, and how it is read.
type topic[T any] struct {
	kept  func(*hostSurvey) *shared[T]
	valid validity
	read  func(*wmi.Host, context.Context) (T, error)
}

// surveyed returns a node's answer from its survey, and asks the node if that answer is outdated. If the node did not answer the last
// sample, the check waits for it only as long as an incident would.
func surveyed[T any](ctx context.Context, r readiness, node string, about topic[T]) evidence.Reading[T] {
	h := r.survey.hosts[node]
	if h == nil {
		return reading(ctx, func(context.Context) (none T, _ error) { return none, errNoHost })
	}
	if r.cluster.isSilent(node) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, r.query.LimitOf(evidence.FromHosts))
		defer cancel()
	}
	from := source[T]{gateway: r.gateway, slots: h.slots, read: func(ctx context.Context) (T, error) { return about.read(h.client, ctx) }}
	age, changed := about.valid(h)
	return about.kept(h).recent(ctx, from, age, changed)
}

// ofCluster is an answer about the whole cluster, from the node that gave the last sample or else from the next one.
func ofCluster[T any](ctx context.Context, r readiness, about topic[T]) (answer evidence.Reading[T]) {
	nodes := r.cluster.answering()
	for _, node := range nodes[:min(nodesForCluster, len(nodes))] {
		answer = surveyed(ctx, r, node, about)
		if answer.Known() || ctx.Err() != nil {
			break
		}
	}
	return answer
}

// ofNodes calls read for all nodes at once. Concurrent checks that ask for the same thing from the same nodes share one call. Otherwise
// each of them would wait with a goroutine for each node.
func ofNodes[T any](r readiness, what string, nodes []string, read func(node string) T) map[string]T {
	key := what + " " + strings.Join(nodes, " ")
	all, _, _ := r.survey.waiting.Do(key, func() (any, error) { return inParallel(nodes, read), nil })
	return maps.Clone(all.(map[string]T))
}

// ofVM reads a setting that the cluster has for this VM. The owner of the VM is asked, so that the hosts share this work. The query needs
// the names of the group's resources, so ofVM first waits for their list. Otherwise the cluster would search all its resources once for
// each VM.
func ofVM[T any](ctx context.Context, r readiness, s *shared[T], read func(*wmi.Host, context.Context) (T, error)) evidence.Reading[T] {
	if group := r.machine.config.GroupName(); r.cluster.cachedResources(group) == nil {
		if list := r.gateway.groupResources(ctx, r.cluster, group); !list.Known() {
			return evidence.Reading[T]{At: list.At, Took: list.Took, Failure: list.Failure, Detail: list.Detail}
		}
	}
	node := r.query.Owner
	if r.survey.hosts[node] == nil || r.cluster.isSilent(node) {
		node = r.cluster.answering()[0]
	}
	return surveyed(ctx, r, node, topic[T]{kept: func(*hostSurvey) *shared[T] { return s }, valid: r.vmSettings, read: read})
}

// vm is the VM according to its host. If the survey does not list the VM, the host is asked directly: the VM may just have arrived, or only
// its name is known.
func (r readiness) vm(ctx context.Context) evidence.Reading[wmi.VirtualMachine] {
	id := r.cluster.vmIDOrName(r.machine, r.query.VMID)
	all := surveyed(ctx, r, r.query.Owner, topic[[]wmi.VirtualMachine]{
		kept:  func(h *hostSurvey) *shared[[]wmi.VirtualMachine] { return &h.vms },
		valid: r.hostState, read: (*wmi.Host).VMStates,
	})
	n := slices.IndexFunc(all.Value, func(vm wmi.VirtualMachine) bool { return strings.EqualFold(vm.ID, id) })
	if all.Known() && n < 0 {
		ctx, cancel := context.WithTimeout(ctx, r.query.LimitOf(evidence.FromHosts))
		defer cancel()
		return onHost(ctx, r.cluster.hosts[r.query.Owner], id, (*wmi.Host).VirtualMachine)
	}
	return part(all, func(vms []wmi.VirtualMachine) (wmi.VirtualMachine, error) { return vms[n], nil })
}

// nodeViews are those of the owner and of some other nodes. Each reports the cluster and its members, which shows a partition. One node
// lists the groups for all.
func (r readiness) nodeViews(ctx context.Context) map[string]evidence.Reading[wmi.View] {
	nodes := r.cluster.answering()
	if r.survey.hosts[r.query.Owner] != nil {
		others := slices.DeleteFunc(nodes, func(n string) bool { return n == r.query.Owner })
		nodes = append([]string{r.query.Owner}, others...)
	}
	groups := once.Value(func() evidence.Reading[map[string]wmi.Group] {
		return ofCluster(ctx, r, topic[map[string]wmi.Group]{
			kept:  func(h *hostSurvey) *shared[map[string]wmi.Group] { return &h.groups },
			valid: r.clusterState, read: groupsByName,
		})
	})
	return inParallel(nodes[:min(readinessViews, len(nodes))], func(node string) evidence.Reading[wmi.View] {
		members := surveyed(ctx, r, node, topic[wmi.View]{
			kept:  func(h *hostSurvey) *shared[wmi.View] { return &h.membership },
			valid: r.clusterState, read: (*wmi.Host).Membership,
		})
		if !members.Known() {
			return members
		}
		return joinReadings(members, groups(), func(view wmi.View, groups map[string]wmi.Group) (wmi.View, error) {
			view.Nodes = slices.Clone(view.Nodes)
			if g, ok := groups[strings.ToLower(r.machine.config.GroupName())]; ok {
				view.Groups = []wmi.Group{g}
			}
			return view, nil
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
func byID[A, T any](r readiness, all evidence.Reading[A], pick func(all A, id string) (T, error)) evidence.Reading[T] {
	return part(all, func(all A) (none T, _ error) {
		if r.query.VMID == "" {
			return none, errNoID
		}
		return pick(all, r.query.VMID)
	})
}

func (r readiness) activity(ctx context.Context) evidence.Reading[wmi.Activity] {
	about := r.machine.hosting().activities
	about.valid = r.hostState
	all := surveyed(ctx, r, r.query.Owner, about)
	return byID(r, all, func(all wmi.Activities, id string) (wmi.Activity, error) { return all.Of(id), nil })
}

func (r readiness) monitoring(ctx context.Context) evidence.Reading[wmi.HeartbeatMonitoring] {
	group := r.machine.config.GroupName()
	return ofVM(ctx, r, &r.machine.survey.monitoring, func(h *wmi.Host, ctx context.Context) (wmi.HeartbeatMonitoring, error) {
		return r.cluster.heartbeatMonitoring(h, ctx, group)
	})
}

func (r readiness) capacity(ctx context.Context, node string) evidence.Reading[evidence.Capacity] {
	return surveyed(ctx, r, node, topic[evidence.Capacity]{
		kept:  func(h *hostSurvey) *shared[evidence.Capacity] { return &h.capacity },
		valid: r.hostState, read: capacity,
	})
}

func (r readiness) uplinks(ctx context.Context) evidence.Reading[[]wmi.Uplink] {
	return part(r.capacity(ctx, r.query.Owner), func(c evidence.Capacity) ([]wmi.Uplink, error) { return c.Uplinks, nil })
}

func (r readiness) nodeLoads(ctx context.Context) map[string]evidence.Reading[evidence.Load] {
	return ofNodes(r, "loads", r.cluster.configuredNodes(r.query.Loads), func(node string) evidence.Reading[evidence.Load] {
		return surveyed(ctx, r, node, topic[evidence.Load]{
			kept:  func(h *hostSurvey) *shared[evidence.Load] { return &h.load },
			valid: r.hostState,
			read:  func(_ *wmi.Host, ctx context.Context) (evidence.Load, error) { return r.cluster.load(ctx, node) },
		})
	})
}

func (r readiness) rules(ctx context.Context) evidence.Reading[wmi.Placement] {
	group := r.machine.config.GroupName()
	all := ofCluster(ctx, r, topic[wmi.Placements]{
		kept:  func(h *hostSurvey) *shared[wmi.Placements] { return &h.placements },
		valid: r.clusterRules, read: (*wmi.Host).Placements,
	})
	owners := ofVM(ctx, r, &r.machine.survey.owners, func(h *wmi.Host, ctx context.Context) ([]string, error) {
		return h.GroupOwners(ctx, group, r.cluster.resourceNames(group))
	})
	return joinReadings(all, owners, func(all wmi.Placements, owners []string) (wmi.Placement, error) { return all.Of(group, owners) })
}

func (r readiness) capacities(ctx context.Context) map[string]evidence.Reading[evidence.Capacity] {
	return ofNodes(r, "capacity", r.cluster.nodes, func(node string) evidence.Reading[evidence.Capacity] { return r.capacity(ctx, node) })
}

func (r readiness) memory(ctx context.Context) evidence.Reading[uint64] {
	all := surveyed(ctx, r, r.query.Owner, topic[map[string]uint64]{
		kept:  func(h *hostSurvey) *shared[map[string]uint64] { return &h.memory },
		valid: r.hostSettings, read: (*wmi.Host).StartupMemories,
	})
	return joinReadings(byID(r, all, wmi.StartupMemoryOf), r.vm(ctx), func(startup uint64, vm wmi.VirtualMachine) (uint64, error) {
		return neededMemory(startup, vm), nil
	})
}

func (r readiness) adapters(ctx context.Context) evidence.Reading[[]wmi.Adapter] {
	all := surveyed(ctx, r, r.query.Owner, topic[[]wmi.VMSettings]{
		kept:  func(h *hostSurvey) *shared[[]wmi.VMSettings] { return &h.settings },
		valid: r.hostSettings, read: (*wmi.Host).Settings,
	})
	return byID(r, all, func(all []wmi.VMSettings, id string) ([]wmi.Adapter, error) {
		n := slices.IndexFunc(all, func(s wmi.VMSettings) bool { return strings.EqualFold(s.ID, id) })
		if n < 0 {
			return nil, wmi.ErrNotFound
		}
		return all[n].Adapters, nil
	})
}

func (r readiness) stormCheck(ctx context.Context) evidence.Reading[evidence.StormCheck] {
	from := source[stormCheckSurvey]{gateway: r.gateway, read: func(ctx context.Context) (stormCheckSurvey, error) {
		return r.gateway.stormCheckAll(ctx, r.cluster)
	}}
	all := r.survey.stormCheck.recent(ctx, from, stateAge, r.survey.settingsCutoff(&r.survey.changed))
	return part(all, func(all stormCheckSurvey) (evidence.StormCheck, error) {
		owner := cmp.Or(r.cluster.owner(r.machine), r.query.Owner)
		return all.forVM(r.machine, owner), nil
	})
}
