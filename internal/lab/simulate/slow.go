package simulate

import (
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// What works, but slowly: Windows itself, logins, boots that install updates, and memory dumps.

// slowDown makes some things of some schedules slow. Boots and dumps that take long are rare, and those of more than an hour even rarer,
// because such a schedule costs as much as twenty others.
func (r *run) slowDown() {
	seed := r.schedule.Seed
	longest := 25 * time.Minute // longer than a dump blocks an action (longestDump)
	if seed/128%4 == 0 {
		longest = 90 * time.Minute
	}
	if allowance(seed) > 0 {
		r.slowWindows()
	}
	for _, v := range r.Model.VMs {
		if r.variant.patient && seed%3 == 0 {
			r.StartOutage(gateway.SlowLogin, v.Name, time.Hour)
		}
		if seed%128 == 7 && r.schedule.Calm == "" {
			v.Updates = r.between(0, longest)
			v.DumpTakes = r.between(0, longest)
			v.At.DumpWorks = r.between(0, longest)
		}
	}
}

// allowance is how much longer a repair may take, because Windows is slow in the schedule of this seed. That is so in one of five.
func allowance(seed uint64) time.Duration {
	if seed%5 == 2 {
		return 45 * time.Second
	}
	return 0
}

// slowWindows lets guests and hosts each need up to 3 s for an answer. Half of them become slow only at some time, and answers stall now
// and then, unless the schedule has an undisturbed fault.
func (r *run) slowWindows() {
	speeds := []time.Duration{50 * time.Millisecond, 300 * time.Millisecond, time.Second, 3 * time.Second}
	guest := speeds[r.rnd.IntN(len(speeds))]
	hosts := speeds[r.rnd.IntN(len(speeds))]
	from := r.now
	if r.rnd.IntN(2) == 0 {
		from = from.Add(r.between(0, 30*time.Second))
	}
	stalls := r.schedule.Calm == "" && r.schedule.Starved == ""
	r.trace.add(r.now, "from %s on, guests need up to %s and hosts up to %s", from.Sub(epoch), guest, hosts)
	r.Delay = func(of evidence.Source) time.Duration {
		switch {
		case r.now.Before(from):
			return time.Millisecond
		case stalls && r.rnd.IntN(200) == 0:
			r.others++ // no fault is undisturbed any more
			return r.between(time.Second, 16*time.Second)
		case of == evidence.FromGuest:
			return r.between(guest/3, guest)
		}
		return r.between(hosts/3, hosts)
	}
}

// delay is how long Windows needs for its next answer.
func (r *run) delay(of evidence.Source) time.Duration {
	if r.Delay == nil {
		return 0
	}
	return r.Delay(of)
}

// correctedLate judges an incident that no longer counts as a failure, without an acknowledgement. SQL Server must serve, or have
// served when the last reading began.
func (j *judge) correctedLate(was, now incident.Incident) {
	of := j.run.partyOf(now.VM.Name, now.Instance)
	onAgainByItself := was.Latches && !now.Latches && !now.Acked
	if j.latches[of] != now.ID || !onAgainByItself {
		return
	}
	delete(j.latches, of)
	serves := func(s *model.Server) bool {
		meant := now.Instance == evidence.NoInstance || s.Instance == now.Instance
		duringReading := !s.Since.Before(j.lastAsked[now.ID])
		return meant && (s.Up || duringReading)
	}
	if of.service == "" && !slices.ContainsFunc(j.run.Model.VM(now.VM.Name).Servers, serves) {
		j.run.breaks(latched, "%s no longer counts as a failure, but SQL Server does not serve", now.ID)
	}
}

// noneDisarmed looks for VMs whose recovery is off because an action took too long, although every SQL Server has run ever since the action
// restarted the guest.
func (r *run) noneDisarmed() {
	for i := range r.state.Incidents.All() {
		tookTooLong := slices.ContainsFunc(i.Attempts, func(a guard.Attempt) bool { return a.Slow })
		switchedOff := i.Latches && i.Closed() && !i.Fault.OfService()
		if !switchedOff || !tookTooLong {
			continue
		}
		v := r.Model.VM(i.VM.Name)
		sent := slices.DeleteFunc(slices.Clone(r.judge.sent), func(c sent) bool { return c.vm != i.VM || r.listed(c.vm.Name, c.instance) })
		restartedOnce := len(sent) == 1 && endsRun(sent[0].method) && len(v.Counts.VMResets) == 1
		if !restartedOnce {
			continue
		}
		if r.judge.hostless[i.ID] {
			continue // only the host knows whether somebody has restarted the VM since
		}
		bootedByAction := v.Started.Sub(v.Counts.VMResets[0].At) < r.spec.Profile.Dump+v.DumpTakes+time.Minute
		notUpSinceBoot := func(s *model.Server) bool { return !s.Up || s.Started.Sub(v.Booted) > time.Minute }
		if bootedByAction && !slices.ContainsFunc(v.Servers, notUpSinceBoot) {
			r.breaks(slowIsNoFail, "%s: %s helped, but recovery of %s is off: %s", i.ID, sent[0].rung, i.VM, i.Summary)
		}
	}
}
