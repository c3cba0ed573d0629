package gateway

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// SQL Server's diagnostics (sp_server_diagnostics), as the receiver's open query gets them.

// stream is the open query to one server process.
type stream struct {
	server *model.Server
	opened time.Time
}

// SetEvery is the interval of the diagnostics: a third of the health check timeout, and at most five seconds.
func (f *Fake) SetEvery(vm string) time.Duration {
	return max(5*time.Second, f.healthCheckTimeout(vm)/3)
}

// healthCheckTimeout is that of a VM's policy.
func (f *Fake) healthCheckTimeout(vm string) time.Duration {
	c := f.Config
	return c.Receiver.Policies[c.Clusters[0].VirtualMachine(vm).Policy].HealthCheckTimeout // c.Policy would copy the ladders
}

// leastHang is the shortest silence that counts as a hang.
const leastHang = 15 * time.Second

// filling is the state of a SQL Server that accepts no new logins.
type filling struct {
	process   time.Time // its start
	exhausted time.Time // since when no worker is free; zero if some are
}

// Fill sets whether a SQL Server accepts no new logins, but serves its logged-in users, until its process ends.
func (f *Fake) Fill(s *model.Server, on bool) {
	delete(f.filled, s)
	if on {
		f.filled[s] = filling{process: s.Started}
	}
}

// Exhaust is Fill for a SQL Server whose workers are all busy with long statements. It counts no new batch, and leaves new connections
// open. So the guest agrees that it hangs, and only its health reports show that it works.
func (f *Fake) Exhaust(s *model.Server) {
	f.filled[s] = filling{process: s.Started, exhausted: f.Model.Now()}
}

// Exhausted reports whether a SQL Server is full because it has no free worker.
func (f *Fake) Exhausted(s *model.Server) bool { return f.Full(s) && !f.filled[s].exhausted.IsZero() }

// Full reports whether a SQL Server accepts no new logins, but serves its logged-in users.
func (f *Fake) Full(s *model.Server) bool {
	filled, ok := f.filled[s]
	sameProcess := ok && s.Started.Equal(filled.process)
	return sameProcess && s.Up && !s.Hung
}

// queueFills is how soon the clients of a busy SQL Server that hangs fill its accept queue. From then on, its port refuses
// connections.
const queueFills = 2 * time.Second

// Queued is how long the port of a SQL Server that hangs has refused connections, if its clients are busy enough for that.
func (f *Fake) Queued(s *model.Server) time.Duration {
	if !s.Hung {
		return 0
	}
	if !f.Busy && !s.Full() {
		return 0
	}
	return f.Model.Now().Sub(s.Since.Add(queueFills))
}

// lastSet is when the last diagnostics arrived, and how many have; a SQL Server that hangs, alone or with its guest, sends none.
func (f *Fake) lastSet(vm string, s stream) (last time.Time, sets int) {
	until := f.Model.Now()
	every := f.SetEvery(vm)
	if (s.server.Hung || !s.server.Up) && s.server.Since.Before(until) {
		until = s.server.Since
	}
	if stalled := f.StalledSince(vm); !stalled.IsZero() && stalled.Before(until) {
		until = stalled
	}
	sets = max(0, int(until.Sub(s.opened)/every))
	return s.opened.Add(time.Duration(sets) * every), sets
}

// Received is when the last diagnostics of an instance arrived; zero if the receiver has no query open to this server process.
func (f *Fake) Received(vm string, server *model.Server) time.Time {
	s, ok := f.streams[streamID{vm, server.Instance}]
	if !ok || s.server != server {
		return time.Time{}
	}
	last, _ := f.lastSet(vm, s)
	return last
}

// Broken ends each open query whose SQL Server has ended, and lists their VMs and instances.
func (f *Fake) Broken() iter.Seq2[string, string] {
	return func(yield func(vm, instance string) bool) {
		if !f.mayBreak() {
			return // the common case, kept fast
		}
		var broken []streamID
		for id := range f.streams {
			at := f.Leads(id.vm)
			if s := at.Server(id.instance); s == nil || !ended(s) {
				continue
			}
			// A firewall that hides closed ports lets the end of an open connection through.
			if f.Manner(at) == Answers && !f.Is(Cut, "") && !f.Stalled(id.vm) {
				broken = append(broken, id)
			}
		}
		slices.SortFunc(broken, func(a, b streamID) int { return cmp.Or(cmp.Compare(a.vm, b.vm), cmp.Compare(a.instance, b.instance)) })
		for _, id := range broken {
			delete(f.streams, id)
			if !yield(id.vm, id.instance) {
				return
			}
		}
	}
}

// mayBreak reports whether a SQL Server with an open query may have ended. With swapped addresses, any query may lead to any server.
func (f *Fake) mayBreak() bool {
	for _, v := range f.Model.VMs {
		for _, s := range v.Servers {
			if !ended(s) {
				continue
			}
			if _, open := f.streams[streamID{v.Name, s.Instance}]; open || len(f.swapped) > 0 {
				return true
			}
		}
	}
	return false
}

// streamID is the SQL Server of a stream.
type streamID struct{ vm, instance string }

func ended(s *model.Server) bool { return !s.Up && !s.Hung }

// diagnostics returns an instance's last diagnostics. The query stays open when none arrive any more. After a break, it
// begins again as soon as a login succeeds; until then, nobody knows whether SQL Server would still send any.
func (f *Fake) diagnostics(vm, instance string, at time.Time) evidence.Reading[evidence.Diagnostics] {
	id := streamID{vm, instance}
	why := f.Refusal(vm, instance)
	if f.Is(BlindSQL, vm) {
		why = dial.Auth
	}
	server := f.Leads(vm).Server(instance)
	s, open := f.streams[id]
	stalled := f.Stalled(vm) && (why == dial.Refused || why == dial.LoginTimeout)
	frozen := why == dial.TLSTimeout || stalled // a guest that hangs keeps its connections open, and so does a relay
	sameProcess := open && s.server == server && !s.opened.Before(server.Started)
	connects := why == dial.Answered || why == dial.LoginTimeout || frozen
	stands := sameProcess && (connects || f.Queued(server) > 0)
	switch {
	case stands:
	case why == dial.Answered:
		s = stream{server: server, opened: f.Model.Now()}
		f.streams[id] = s
	default:
		delete(f.streams, id)
		return known(evidence.Diagnostics{}, at, why)
	}
	last, sets := f.lastSet(vm, s)
	switch {
	case (server.Hung || frozen) && f.Model.Now().Sub(last) >= max(f.healthCheckTimeout(vm), leastHang):
		silence := known(evidence.Diagnostics{}, at, dial.QueryTimeout)
		silence.Value = evidence.Diagnostics{Received: last, Silent: true}
		return silence
	case sets == 0:
		return known(evidence.Diagnostics{}, at, dial.Other)
	}
	component, since := f.Failing(server)
	d := evidence.Diagnostics{Received: last, Components: make([]evidence.Component, 0, len(model.Components()))}
	for _, name := range model.Components() {
		c := evidence.Component{Name: name, State: 1}
		for n := sets; name == component && n > 0 && s.opened.Add(time.Duration(n)*f.SetEvery(vm)).After(since); n-- {
			c.State = 3
			c.ErrorSets++
		}
		if name == model.Components()[1] && c.State == 1 && f.sufferedAt(f.Leads(vm), d.Received) {
			c.State = 2
		}
		d.Components = append(d.Components, c)
	}
	return known(d, at, dial.Answered)
}

// Sicken records that a component of an instance goes into error now.
func (f *Fake) Sicken(s *model.Server) { f.sickSince[s] = f.Model.Now() }

// Failing is the component of an instance that is in error, and since when; empty if none is.
func (f *Fake) Failing(s *model.Server) (component string, since time.Time) {
	if s == nil || s.Failing == "" {
		return "", time.Time{}
	}
	return s.Failing, f.sickSince[s]
}
