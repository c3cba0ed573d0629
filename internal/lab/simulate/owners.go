package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Where each VM has really been. The judge forgives one thing (G10): a VM that comes to a node and leaves it between two readings of the
// cluster.

// stay is the time of a VM on one node.
type stay struct {
	node  string
	since time.Time
	// seen says that a reading has shown it, or that the receiver has had enough time for one.
	seen bool
	// hidden is when no host could last show it, without a cluster.
	hidden time.Time
}

// sample is what the world has shown in one background reading of the cluster.
type sample struct {
	stays  []int           // of each VM, in the order of machines; nil if the reading does not count
	paused map[string]bool // by node that is up or paused
	apart  bool            // it has only the lists for the unclustered VMs of a cluster
}

type owners struct {
	stays    map[string][]stay // by VM, oldest first
	machines []*model.VM       // also those that were removed
	last     []string          // the owner of each VM, in the order of machines
	served   []sample          // on their way to the receiver
	listings int               // like judge.samples, of the readings that are apart
	// hindered is when the receiver last could not look at the cluster.
	hindered time.Time
	// struck counts the faults that have hit each VM.
	struck map[string]int
}

func newOwners(r *run) owners {
	o := owners{stays: map[string][]stay{}, struck: map[string]int{}, hindered: r.now}
	for _, v := range r.Model.VMs {
		o.machines = append(o.machines, v)
		o.stays[v.Name] = []stay{{node: v.Owner, since: r.now}}
		o.last = append(o.last, v.Owner)
	}
	return o
}

// followOwners notes each move, right after it. A VM that arrives on a faulty node is hit by that fault.
func (j *judge) followOwners() {
	for n, v := range j.machines {
		if j.last[n] == v.Owner {
			continue
		}
		j.last[n] = v.Owner
		j.stays[v.Name] = append(j.stays[v.Name], stay{node: v.Owner, since: j.run.now})
		if node := j.run.Model.Node(v.Owner); !node.Board || j.run.Model.UsedUp(node.Name) {
			j.struck[v.Name]++
		}
	}
}

// addVM follows a VM that is added during the schedule.
func (j *judge) addVM(v *model.VM) {
	j.machines = append(j.machines, v)
	j.last = append(j.last, v.Owner)
	j.stays[v.Name] = append(j.stays[v.Name], stay{node: v.Owner, since: j.run.now})
}

// followWorld notes what needs no finer clock than that of the scrapes.
func (j *judge) followWorld() {
	r := j.run
	answers := func(n *model.Node) bool { return (n.Clustering || !r.spec.Clustered()) && !r.Silent(n.Name) }
	allSilent := len(r.Model.Nodes) > 0 && !slices.ContainsFunc(r.Model.Nodes, answers)
	receiverStands := !r.alive || r.stuck != nil
	if receiverStands || r.Disturbed() || allSilent {
		j.hindered = r.now
	}
	for _, v := range r.Model.VMs {
		stays := j.stays[v.Name]
		if s := &stays[len(stays)-1]; !s.seen {
			if v.Local() && !r.locatable(v) {
				s.hidden = r.now
			}
			s.seen = j.hadTimeToLook(later(s.since, s.hidden))
		}
		j.followDisks(v)
		j.followWork(v)
	}
}

// longestSample is how long a background reading may take, with a stall of Windows.
const longestSample = 35 * time.Second

// hadTimeToLook reports whether the receiver could have made a whole background reading since a time.
func (j *judge) hadTimeToLook(since time.Time) bool {
	return j.run.now.Sub(later(since, j.hindered)) > j.run.Config.Receiver.SampleInterval+longestSample
}

// serveSample notes what the world answers in a background reading of the cluster.
func (j *judge) serveSample(views map[string]evidence.Reading[wmi.View], lists evidence.HostLists, apart bool) {
	for _, host := range lists.Silent() {
		j.unheard[host] = true
	}
	var s sample
	for _, by := range j.run.spec.Nodes {
		standalone := lists[by].Known()
		if v := views[by]; standalone || (v.Known() && hasQuorum(v.Value)) {
			s = j.seenBy(by)
			break
		}
	}
	for n, v := range j.machines[:len(s.stays)] {
		shown := j.run.locatable(v) && lists[v.Owner].Known()
		notListed := v.Local() && !shown
		inOtherSample := apart && !v.Local()
		if notListed || inOtherSample {
			s.stays[n] = noReading
		}
	}
	s.apart = apart
	j.served = append(j.served, s)
}

func (j *judge) seenBy(node string) sample {
	s := sample{paused: map[string]bool{}}
	for _, v := range j.machines {
		s.stays = append(s.stays, len(j.stays[v.Name])-1)
	}
	for _, n := range j.run.Model.Nodes {
		if state := j.run.NodeState(node, n); state == wmi.NodeUp || state == wmi.NodePaused {
			s.paused[n.Name] = state == wmi.NodePaused
		}
	}
	return s
}

// sampled notes that the oldest of these readings has reached the receiver.
func (j *judge) sampled(at time.Time, apart bool) {
	oldest := slices.IndexFunc(j.served, func(s sample) bool { return s.apart == apart })
	s := j.served[oldest]
	j.served = slices.Delete(j.served, oldest, oldest+1)
	if s.stays == nil {
		return
	}
	for n, v := range j.machines[:len(s.stays)] {
		if s.stays[n] != noReading {
			j.stays[v.Name][s.stays[n]].seen = true
		}
	}
	if apart {
		j.listings++
		return
	}
	j.samples++
	for node, paused := range s.paused {
		if paused {
			j.paused[node] = at
		} else {
			delete(j.paused, node)
		}
	}
}

// noReading is the argument of history if no reading of an incident counts.
const noReading = -1

// history lists the stays of a VM that the receiver has to know, oldest first: those that are seen, and that of an incident's reading.
func (j *judge) history(vm string, read int) []stay {
	var list []stay
	for n, s := range j.stays[vm] {
		known := s.seen || n == read
		if known && (len(list) == 0 || list[len(list)-1].node != s.node) {
			list = append(list, s)
		}
	}
	return list
}

// changes counts the moves of a VM in the last six hours.
func (j *judge) changes(vm string) (n int) {
	for i, s := range j.history(vm, noReading) {
		if i > 0 && j.run.now.Sub(s.since) < 6*time.Hour {
			n++
		}
	}
	return n
}

// leftAt is when a VM last left a node.
func (j *judge) leftAt(vm, node string) (at time.Time, left bool) {
	h := j.history(vm, noReading)
	for n := 0; n+1 < len(h); n++ {
		if h[n].node == node {
			at = h[n+1].since
			left = true
		}
	}
	return at, left
}

// strikes counts a fault for each VM that it hits. Work and a deliberate stop are no faults.
func (j *judge) strikes(r model.Request) {
	switch r.Fault {
	case model.SQLBackup, model.VMAtWork, model.AgentCrash, model.WebCrash, model.WebHang, model.WebStop, model.AgentFollows,
		model.JobsFail, model.JobsHang, model.JobsLate:
		return
	}
	for _, v := range j.run.Model.VMs {
		everywhere := r.VM == "" && r.Node == ""
		if everywhere || r.VM == v.Name || r.Node == v.Owner {
			j.struck[v.Name]++
		}
	}
}

// movedOnce judges the end of a schedule: the cluster and Hypervigil together have moved a VM at most once for each fault. A move that
// failed has not moved it.
func (j *judge) movedOnce(v *model.VM) {
	ours := 0
	for _, f := range j.flights {
		arrived := slices.ContainsFunc(v.Counts.Moved, func(c model.Count) bool { return c.Method == "to "+f.To })
		if f.vm == v && f.moves() && arrived {
			ours++
		}
	}
	if theirs := len(v.Counts.FailoversByCluster); ours > 0 && ours+theirs > j.struck[v.Name] {
		j.run.breaks(oneMove, "%s: %d by the cluster and %d by Hypervigil, for %d faults", v.Name, theirs, ours, j.struck[v.Name])
	}
}
