package overview

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Health is how a SQL Server is according to its own answers, whether or not an alert reports it. Only a recent answer proves that it works.
type Health struct {
	State State     `json:"state"` // Healthy, Degraded, Down or Unknown
	Since time.Time `json:"since,omitzero"`
	Text  string    `json:"text,omitempty"`
	// Barred is set if Hypervigil's own name, certificate or account for the login is wrong. No alert starts a recovery for that.
	Barred bool `json:"barred,omitempty"`
}

const (
	// answerFresh is how long an answer proves that SQL Server works, if it is asked often enough.
	answerFresh = time.Minute
	// silenceGrace is how long it still does after a login got no answer, so that the next one can show whether only a packet was lost.
	silenceGrace = 10 * time.Second
	// alertLate is how long a SQL Server may be down before its alert should have arrived. After that, nobody but an operator acts.
	alertLate = 2 * time.Minute
)

// HealthOf is the health of an instance.
func HealthOf(s *incident.State, id evidence.VM, instance string, now time.Time) Health {
	vm, _ := s.VMs.Get(id)
	a := vm.Answers[instance]
	if h, answers := answering(s, id, a, now); !answers {
		return h
	}
	return databaseHealth(a, now)
}

// answering reports whether a recent answer proves that a SQL Server or another service works. If none does, it returns its health.
func answering(s *incident.State, id evidence.VM, a incident.Answer, now time.Time) (h Health, answers bool) {
	since := a.Up
	if since.IsZero() {
		since = s.Started
	}
	clock := " since " + display.Clock(since, now)
	failed := !a.Login.Known() || !a.Login.Value.Up
	silent := failed && silence(cmp.Or(a.Login.Failure, a.Login.Value.Reason))
	graced := silent && now.Sub(cmp.Or(a.Failing, a.Login.At)) < silenceGrace // bad news gets no such time
	below := failedBelow(s, id, a.Up)
	switch {
	case (!failed || graced) && below == "" && !a.Up.IsZero() && now.Sub(a.Up) <= max(answerFresh, s.Config.Receiver.SampleInterval+slack):
		return Health{}, true
	case a.Login.At.IsZero():
		return Health{State: Unknown, Since: since, Text: "not read yet"}, false
	case a.Login.At.Before(now.Add(-max(answerFresh, recent(s.Config)))): // the receiver itself does not get on
		return Health{State: Unknown, Since: since, Text: "not read" + clock}, false
	case below != "" && (!failed || silent):
		return Health{State: Unknown, Since: since, Text: "no answer" + clock + ": " + below}, false
	case silent && a.Access.Barred != "" && now.Sub(a.Access.At) < answerFresh: // a lost reading does not repair that
		return Health{State: Unknown, Since: since, Text: "unknown" + clock + ": " + a.Access.Barred.Describe(), Barred: true}, false
	case !a.Login.Known():
		why := a.Login.Failure
		return Health{State: Unknown, Since: since, Text: "unknown" + clock + ": " + why.Describe(), Barred: incident.Bars(why)}, false
	case a.Login.Value.Up:
		return Health{State: Unknown, Since: since, Text: "not read" + clock}, false
	case a.Login.Value.Reason == dial.TCPTimeout, a.Login.Value.Reason == dial.Unreachable: // the network may be the cause
		return Health{State: Unknown, Since: since, Text: "no answer" + clock}, false
	}
	return Health{State: Down, Since: since, Text: "down" + clock}, false
}

// silence reports whether a login failed without any news about the other side.
func silence(r dial.Reason) bool {
	return slices.Contains([]dial.Reason{dial.TCPTimeout, dial.TLSTimeout, dial.LoginTimeout, dial.QueryTimeout, dial.Unreachable, dial.Other}, r)
}

// failedBelow says what has failed below a VM after its last answer; empty if nothing has. An answer after that counts again.
func failedBelow(s *incident.State, id evidence.VM, answered time.Time) string {
	cl := s.Clusters[id.Cluster]
	if cl.Seen.QuorumLost.After(answered) {
		return "its cluster has no quorum"
	}
	if len(cl.Seen.Lost) == 0 {
		return ""
	}
	vm := s.Config.VirtualMachine(id.Cluster, id.Name)
	if vm == nil {
		return ""
	}
	for _, owner := range slices.Backward(cl.Owners[vm.GroupName()]) {
		if cl.Seen.Lost[owner.Node].After(answered) {
			return "the cluster has lost its node " + owner.Node
		}
		if !owner.Since.After(answered) { // it answered on this node
			break
		}
	}
	return ""
}

// databaseHealth is the health of a SQL Server that accepts logins.
func databaseHealth(a incident.Answer, now time.Time) Health {
	if now.Sub(a.DatabasesAt) >= proofFresh {
		return Health{State: Unknown, Since: a.DatabasesAt, Text: "its databases cannot be read"}
	}
	if len(a.Worse) == 0 {
		return Health{State: Healthy}
	}
	names := slices.Sorted(maps.Keys(a.Worse))
	first := a.Worse[names[0]]
	state := strings.ToLower(strings.ReplaceAll(first.State, "_", " "))
	h := Health{State: Degraded, Since: first.Since, Text: "database " + names[0] + " is " + state}
	if len(names) > 1 {
		h.Text = display.Plural(len(names), "database") + " cannot be used: " + names[0] + " and others"
	}
	for _, db := range a.Worse {
		if db.Since.Before(h.Since) {
			h.Since = db.Since
		}
	}
	return h
}

// recent is how old the newest regular reading may be.
func recent(c *config.Config) time.Duration { return lateReads*c.Receiver.SampleInterval + slack }

// unreported is a SQL Server or another service that is not healthy, although there is no incident about it.
type unreported struct {
	Health
	name string
	kind string // "SQL Server" or "service"
}

// unreportedOf lists the SQL Servers of some VMs that are not healthy without an incident, and their other services.
func unreportedOf(vms []VM) (servers, services []unreported) {
	for _, vm := range vms {
		for _, q := range vm.SQLServers {
			name := "SQL Server on " + vm.Name
			if len(vm.SQLServers) > 1 {
				name = "SQL Server " + q.Instance + " on " + vm.Name
			}
			if q.unreported() {
				servers = append(servers, unreported{q.Health, name, "SQL Server"})
			}
		}
		for _, v := range vm.Services {
			if v.unreported() {
				services = append(services, unreported{v.Health, v.Name + " on " + vm.Name, "service"})
			}
		}
	}
	return servers, services
}

// unreported reports whether it is not healthy, although there is no incident about it. An older receiver does not report its health.
func (s SQLServer) unreported() bool {
	return s.Incident == "" && s.Health.State != Healthy && s.Health.State != ""
}

// vms lists the VMs of the cluster.
func (c *Cluster) vms() []VM {
	var all []VM
	for _, n := range c.Nodes {
		all = append(all, n.VMs...)
	}
	return append(all, c.Unplaced...)
}

// Unreported is the headline about the SQL Servers or other services of some VMs that are not healthy, although there is no incident about
// them. SQL Servers come first, unless only a service needs an operator. It is nil if there is none.
func Unreported(now time.Time, own Hypervigil, vms []VM) *Headline {
	servers, services := unreportedOf(vms)
	h, other := unreportedHeadline(now, own, servers), unreportedHeadline(now, own, services)
	switch {
	case h == nil:
		return other
	case other != nil && other.NeedsOperator && !h.NeedsOperator:
		other.Text += " " + h.Title + "."
		return other
	}
	return h
}

func unreportedHeadline(now time.Time, own Hypervigil, all []unreported) *Headline {
	if len(all) == 0 {
		return nil
	}
	slices.SortStableFunc(all, func(a, b unreported) int { return cmp.Or(ranks[a.State]-ranks[b.State], a.Since.Compare(b.Since)) })
	// An operator acts if no alert will start a recovery, or if it should have arrived.
	urgent := slices.IndexFunc(all, func(u unreported) bool {
		return u.Barred || now.Sub(u.Since) >= alertLate || u.State == Down && !own.NoPrometheusSince.IsZero()
	})
	first, late := all[0], urgent >= 0
	alike := slices.IndexFunc(all, func(u unreported) bool { return u.State != first.State })
	if alike < 0 {
		alike = len(all)
	}
	h := &Headline{State: first.State, NeedsOperator: late, Text: Upper(first.Text) + ".", ofServices: first.kind == "service"}
	if alike == 1 {
		h.Title = map[State]string{
			Down: first.name + " is down", Unknown: "Unknown whether " + first.name + " works", Degraded: first.name + " has a database that cannot be used",
		}[first.State]
	} else {
		servers := display.Plural(alike, first.kind)
		h.Title = map[State]string{
			Down: servers + " are down", Unknown: "Unknown whether " + servers + " work", Degraded: servers + " have databases that cannot be used",
		}[first.State]
		h.Text = first.name + ": " + first.Text + "."
	}
	if urgent > 0 {
		first = all[urgent]
		h.Text += " " + first.name + ": " + first.Text + "."
	}
	switch {
	case first.Barred && first.kind == "service":
		h.Text += " Act now: Hypervigil cannot check the service, and does not fix that itself."
	case first.Barred:
		h.Text += " Act now: Hypervigil cannot log in, and does not fix that itself."
	case own.State == NotReady && late:
		h.Text += " Act now: Hypervigil cannot repair this. " + own.Text
	case own.State == NotReady:
		h.Text += " " + own.Text
	case first.State == Degraded && late:
		h.Text += " Act now: Hypervigil does not repair databases."
	case late:
		h.Text += " Act now: no alert has started a recovery, so Hypervigil does nothing about it."
	case first.State == Degraded:
		h.Text += " No action needed yet: SQL Server may still be recovering the database."
	default:
		h.Text += " No action needed yet: Hypervigil waits for the alert that starts a recovery."
	}
	return h
}

// unreported is Unreported for all VMs, with the clusters that are down and so may be the cause.
func (o *Overview) unreported() *Headline {
	var vms []VM
	var down []string
	for _, c := range o.Clusters {
		vms = append(vms, c.vms()...)
		if c.State == Down {
			down = append(down, c.Name+": "+c.Text+". ")
		}
	}
	h := Unreported(o.At, o.Hypervigil, vms)
	if h != nil {
		h.Text = strings.TrimSpace(strings.Join(down, "") + h.Text + " " + o.others())
	}
	return h
}
