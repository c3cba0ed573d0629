package gateway

import (
	"hash/fnv"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// A host lists all its VMs even for a question about one, and a cluster all its roles. So background work does not ask about each VM: it
// picks from the surveys of this file, which are read once for all. An incident never uses them.

// How long the answers of a survey count, unless a sample shows that something has changed.
const (
	// stateAge is for what changes by itself. It is less than the minute between two readiness checks, so that no VM gets an answer twice.
	stateAge = 58 * time.Second
	// settingsAge is for what only an administrator changes.
	settingsAge = 5 * time.Minute
)

// hostSurvey is what one host has reported about itself and all its VMs.
type hostSurvey struct {
	client *wmi.Host
	turns  turns
	// changed is when a sample last showed that the host or one of its roles had changed.
	changed moment
	// disksChanged is when its disk counters were first seen with their present names.
	disksChanged moment
	counted      wmi.DiskCounters // the last ones; only for readCounters

	sample, probe, membership shared[wmi.View]
	vms                       shared[[]wmi.VirtualMachine]
	activities                shared[wmi.Activities]
	capacity                  shared[evidence.Capacity]
	load                      shared[evidence.Load]
	counters                  shared[wmi.DiskCounters]
	diskMap                   shared[wmi.DiskMap]
	settings                  shared[[]wmi.VMSettings]
	memory                    shared[map[string]uint64]
	guids                     shared[map[string]string] // BIOSGUID by VM id in upper case
	// These are about the whole cluster. Only one node is asked for them.
	groups     shared[map[string]wmi.Group] // by name in lower case
	placements shared[wmi.Placements]
}

// clusterSurvey is what is known of a cluster and all its VMs.
type clusterSurvey struct {
	hosts map[string]*hostSurvey // by node
	// changed is when a sample last showed that a node or a role had changed, and doubted when an operator last asked for new answers.
	changed, doubted moment

	resources  shared[map[string][]wmi.Resource] // by group in lower case
	stormCheck shared[stormCheckSurvey]
	waiting    singleflight.Group // see ofNodes
}

// vmSurvey has the settings that the cluster reports quickly only for one VM, by their key.
type vmSurvey struct {
	monitoring shared[wmi.HeartbeatMonitoring]
	owners     shared[[]string]
	// suspected is since when its guest may be dead; zero otherwise.
	suspected moment
}

// ageOf is how long the settings of one VM count: two to three times settingsAge, so that those of many VMs do not expire together.
func ageOf(vm string) time.Duration {
	h := fnv.New32a()
	h.Write([]byte(vm))
	return 2*settingsAge + settingsAge*time.Duration(h.Sum32()%300)/300
}

// forState is the time before which an answer about a state is outdated.
func (c *clusterSurvey) forState(changed *moment) time.Time {
	return latest(changed.get(), c.doubted.get())
}

// forSettings is the same for settings. They take long to read, so that changes outdate them only after stateAge: a drain moves a VM every
// few seconds.
func (c *clusterSurvey) forSettings(changed *moment) time.Time {
	t := changed.get()
	if limit := time.Now().Add(-stateAge); t.After(limit) {
		t = limit
	}
	return latest(t, c.doubted.get())
}

// Doubt outdates all that readiness checks share. An operator who has corrected a setting then sees the result in the next check.
func (g *Gateway) Doubt() {
	for _, p := range g.clusters {
		p.survey.doubted.set(time.Now())
	}
}

// moment is a time that is safe for concurrent use.
type moment struct {
	mu sync.Mutex
	t  time.Time
}

func (m *moment) get() time.Time {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.t
}

func (m *moment) set(t time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.t = t
}

func latest(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
