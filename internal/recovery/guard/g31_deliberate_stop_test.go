package guard_test

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// TestSQLServersOwnWordForItsStop counts whatever Windows reports, if it belongs to this stop.
func TestSQLServersOwnWordForItsStop(t *testing.T) {
	t.Parallel()
	died := now.Add(-20 * time.Second)
	event := func(id uint32, before time.Duration) wmi.Event {
		return wmi.Event{ID: id, At: died.Add(-before)}
	}
	events := func(list ...wmi.Event) evidence.Reading[[]wmi.Event] { return known(list) }
	for _, tt := range []struct {
		name       string
		stopEvents evidence.Reading[[]wmi.Event]
		events     []wmi.Event
		code       uint32
		reason     string
	}{
		{"it wrote none", events(), []wmi.Event{event(7034, 0)}, 1067, ""},
		{"the statement SHUTDOWN, which Windows takes for a crash", events(event(6006, time.Second)), []wmi.Event{event(7034, 0)}, 1067, "shut_down"},
		{"it was to be restarted, and cannot log on", events(event(17148, time.Second)), []wmi.Event{event(7036, 0)}, 1069, ""},
		{"an hour ago", events(event(17148, time.Hour)), []wmi.Event{event(7034, 0)}, 1067, ""},
		{"it was restarted, and died", events(event(17148, 30*time.Second)), []wmi.Event{event(7034, 0), event(7036, 25*time.Second), event(7036, 29*time.Second)}, 1067, ""},
		{"the log was read for an earlier incident", evidence.Reading[[]wmi.Event]{At: now.Add(-time.Hour), Value: []wmi.Event{event(6006, time.Second)}}, []wmi.Event{event(7034, 0)}, 1067, ""},
	} {
		in := evident(evidence.Service)
		in.Opened = now.Add(-15 * time.Second) // no answer of the log is waited for any more
		each(func(r *evidence.Snapshot) {
			r.StopEvents, r.Events, r.Service.Value.ExitCode = tt.stopEvents, known(tt.events), tt.code
		})(&in)
		in.StopEvent = guard.StopEvent{}.Next(in.Snapshots[len(in.Snapshots)-1], in.Opened, died)
		in.StopEvent.Down = in.Opened
		v := says(t, "G31", in)
		if is, _ := guard.Deliberate([]guard.Verdict{v}); v.Reason != tt.reason || is != (tt.reason != "") || (v.Outcome == guard.Pass) != (tt.reason == "") {
			t.Errorf("%s: %s %q (%s), want reason %q", tt.name, v.Outcome, v.Reason, v.Detail, tt.reason)
		}
	}
}

// TestACrashWaitsForSQLServersLog for a while, because the statement SHUTDOWN looks like one.
func TestACrashWaitsForSQLServersLog(t *testing.T) {
	t.Parallel()
	r := deadService(now)
	r.StopEvents = known([]wmi.Event(nil))
	answered := guard.StopEvent{}.Next(r, now.Add(-time.Second), now)
	r.StopEvents = lost[[]wmi.Event](dial.Permission)
	denied := guard.StopEvent{}.Next(r, now.Add(-time.Second), now)
	for _, tt := range []struct {
		name   string
		word   guard.StopEvent
		opened time.Duration
		code   uint32
		events []wmi.Event
		want   guard.Outcome
	}{
		{"a crash, no answer yet", guard.StopEvent{}, 2 * time.Second, 1067, nil, guard.Hold},
		{"exit code 0, no answer yet", guard.StopEvent{}, 2 * time.Second, 0, []wmi.Event{{ID: 7034, At: now}}, guard.Hold},
		{"no answer in time", guard.StopEvent{}, 10 * time.Second, 1067, nil, guard.Pass},
		{"the log has no such event", answered, 2 * time.Second, 1067, nil, guard.Pass},
		{"the account may not read the log", denied, 2 * time.Second, 1067, nil, guard.Pass},
		{"a start that failed", guard.StopEvent{}, 2 * time.Second, 1069, nil, guard.Pass},
		{"a clean stop", guard.StopEvent{}, 2 * time.Second, 0, []wmi.Event{{ID: 7036, At: now}}, guard.Refuse},
	} {
		in := evident(evidence.Service)
		each(func(r *evidence.Snapshot) { r.Service.Value.ExitCode, r.Events = tt.code, known(tt.events) })(&in)
		in.StopEvent, in.Opened = tt.word, now.Add(-tt.opened)
		if v := says(t, "G31", in); v.Outcome != tt.want {
			t.Errorf("%s: %s %q (%s), want %s", tt.name, v.Outcome, v.Reason, v.Detail, tt.want)
		}
	}
}

// TestTheLogIsReadSinceTheStop: a search that began earlier, or while SQL Server only hung, does not show why it has stopped.
func TestTheLogIsReadSinceTheStop(t *testing.T) {
	t.Parallel()
	at := func(after time.Duration, stopped bool, searched time.Duration) *evidence.Snapshot {
		r := deadService(now.Add(after))
		r.Started = now.Add(after)
		if !stopped {
			r.Service.Value.State, r.Service.Value.ProcessID, r.Process.Value.ID = wmi.ServiceRunning, 900, 900
		}
		r.StopEvents = evidence.Reading[[]wmi.Event]{At: now.Add(searched)}
		return r
	}
	opened := now.Add(-18 * time.Second)
	var w guard.StopEvent
	for _, tt := range []struct {
		name string
		snap *evidence.Snapshot
		read bool
	}{
		{"a search from before the stop", at(0, true, -5*time.Second), false},
		{"the next one", at(time.Second, true, time.Second), true},
		{"it runs again, and hangs", at(2*time.Second, false, 2*time.Second), false},
		{"it stops again, and the last search is from before", at(20*time.Second, true, 19*time.Second), false},
		{"a search after that", at(21*time.Second, true, 21*time.Second), true},
	} {
		if w = w.Next(tt.snap, opened, now); w.Read != tt.read {
			t.Errorf("%s: read = %t, want %t", tt.name, w.Read, tt.read)
		}
	}
	w = guard.StopEvent{}.Next(at(time.Minute, true, 0), opened, now)
	in := evident(evidence.Service)
	each(func(r *evidence.Snapshot) { r.Service.Value.ExitCode = 1067 })(&in)
	in.StopEvent, in.Opened, in.Now = w, now, now.Add(time.Minute+5*time.Second)
	if v := says(t, "G31", in); v.Outcome != guard.Hold {
		t.Errorf("5 s after a stop in an old incident: %s (%s), want hold", v.Outcome, v.Detail)
	}
}

// TestAWordThatIsKnownIsKept until the service is started or has changed its state more than once, because the log may be
// readable only once.
func TestAWordThatIsKnownIsKept(t *testing.T) {
	t.Parallel()
	word := wmi.Event{ID: 6006, At: now.Add(-5 * time.Minute)}
	at := func(before time.Duration) wmi.Event { return wmi.Event{ID: 7036, At: now.Add(-before)} }
	for _, tt := range []struct {
		name   string
		state  wmi.ServiceState
		events evidence.Reading[[]wmi.Event]
		keeps  bool
	}{
		{"it is at its checkpoint", wmi.ServiceRunning, known([]wmi.Event{at(time.Hour)}), true},
		{"it has ended after a long one", wmi.ServiceStopped, known([]wmi.Event{at(time.Hour), at(time.Second)}), true},
		{"the events could not be read", wmi.ServiceStopped, lost[[]wmi.Event](dial.QueryTimeout), true},
		{"it was started meanwhile, and has ended", wmi.ServiceStopped, known([]wmi.Event{at(time.Hour), at(4 * time.Minute), at(time.Minute), at(time.Second)}), false},
		{"it starts", wmi.ServiceStartPending, known([]wmi.Event{at(4 * time.Minute)}), false},
	} {
		r := deadService(now)
		r.Service.Value.State, r.Events = tt.state, tt.events
		opened := now.Add(-5 * time.Minute)
		got := guard.StopEvent{Event: word}.Next(r, opened, now.Add(-4*time.Minute))
		if got.At.Equal(word.At) != tt.keeps {
			t.Errorf("%s: %+v, want it kept: %t", tt.name, got, tt.keeps)
		}
		// The log has it again, and nothing else can be read: an event of an earlier stop stays one.
		r = deadService(now)
		r.StopEvents, r.Events = known([]wmi.Event{word}), lost[[]wmi.Event](dial.QueryTimeout)
		if again := got.Next(r, opened, word.At); again.At.Equal(word.At) != tt.keeps {
			t.Errorf("%s, read again: %+v, want it kept: %t", tt.name, again, tt.keeps)
		}
	}
	// An event that cannot belong to this stop does not replace one that does.
	r := deadService(now)
	r.StopEvents, r.Events = known([]wmi.Event{{ID: 6006, At: now.Add(-time.Minute)}}), lost[[]wmi.Event](dial.QueryTimeout)
	if got := (guard.StopEvent{Event: word}).Next(r, word.At, word.At); !got.At.Equal(word.At) {
		t.Errorf("%+v, want that of %s", got, word.At)
	}
}

// TestAStopIsDeliberateOnlyWithEvidence: without any, the service is left alone, but an operator is called.
func TestAStopIsDeliberateOnlyWithEvidence(t *testing.T) {
	t.Parallel()
	boot := now.Add(-time.Hour)
	event := func(id uint32, after time.Duration) wmi.Event { return wmi.Event{ID: id, At: boot.Add(after)} }
	for _, tt := range []struct {
		name       string
		code       uint32
		up         time.Duration
		events     []wmi.Event
		want       guard.Outcome
		deliberate bool
	}{
		{"its start timed out", 0, time.Hour, []wmi.Event{event(7009, time.Minute), event(7036, -time.Minute)}, guard.Pass, false},
		{"its start failed", 1077, time.Hour, []wmi.Event{event(7000, time.Minute)}, guard.Pass, false},
		{"an operator started and stopped it since", 0, time.Hour, []wmi.Event{event(7036, 9*time.Minute), event(7000, time.Minute)}, guard.Refuse, true},
		{"only SQL Server logged that", 0, time.Hour, []wmi.Event{event(17148, 9*time.Minute), event(7000, time.Minute)}, guard.Refuse, true},
		{"the statement SHUTDOWN", 0, time.Hour, []wmi.Event{event(7034, time.Minute), event(6006, time.Minute)}, guard.Refuse, true},
		{"it was stopped before the boot", 0, time.Hour, []wmi.Event{event(7036, -time.Minute)}, guard.Refuse, false},
		{"it failed before the boot", 0, time.Hour, []wmi.Event{event(7000, -time.Minute)}, guard.Refuse, false},
		{"it was never started", 1077, time.Hour, nil, guard.Refuse, false},
		{"Windows may still start it", 1077, time.Minute, nil, guard.Hold, false},
	} {
		in := evident(evidence.Service)
		each(func(r *evidence.Snapshot) {
			r.Service.Value.ExitCode = tt.code
			r.Stop = known(wmi.StopOf(r.Service.Value, boot, boot.Add(tt.up), tt.events))
		})(&in)
		v := says(t, "G31", in)
		if is, _ := guard.Deliberate([]guard.Verdict{v}); v.Outcome != tt.want || is != tt.deliberate {
			t.Errorf("%s: %s %q (%s), want %s, deliberate: %t", tt.name, v.Outcome, v.Reason, v.Detail, tt.want, tt.deliberate)
		}
	}
}

// TestACrashWaitsOnlyForALogThatMatters, and for as long as this guest needs for one.
func TestACrashWaitsOnlyForALogThatMatters(t *testing.T) {
	t.Parallel()
	restart := []wmi.RecoveryAction{wmi.RecoverRestart}
	for _, tt := range []struct {
		name        string
		recovery    []wmi.RecoveryAction
		agent       wmi.ServiceState
		down, usual time.Duration
		want        guard.Outcome
	}{
		{"nothing depends on the System log", nil, wmi.ServiceRunning, time.Second, 0, guard.Pass},
		{"Windows may restart it", restart, wmi.ServiceRunning, time.Second, 0, guard.Hold},
		{"Agent may have been stopped before", nil, wmi.ServiceStopped, time.Second, 0, guard.Hold},
		{"no answer in time", restart, wmi.ServiceRunning, 15 * time.Second, time.Second, guard.Pass},
		{"this guest always needs long", restart, wmi.ServiceRunning, 15 * time.Second, 20 * time.Second, guard.Hold},
		{"but there is a limit", restart, wmi.ServiceRunning, time.Minute, time.Minute, guard.Pass},
	} {
		in := evident(evidence.Service)
		each(func(r *evidence.Snapshot) {
			r.Events = evidence.Reading[[]wmi.Event]{At: now, Failure: dial.QueryTimeout, Detail: evidence.StillReading}
			r.Recovery, r.Dependents = known(tt.recovery), known([]wmi.Service{{Name: "SQLSERVERAGENT", State: tt.agent}})
		})(&in)
		in.Identity.Baseline = map[string]evidence.Baseline{in.Subject.Instance: {Dependents: []string{"SQLSERVERAGENT"}}}
		in.StopEvent, in.VMStats.PlannedShutdown.Took = guard.StopEvent{Read: true, Down: now.Add(-tt.down)}, tt.usual
		if v := says(t, "G31", in); v.Outcome != tt.want {
			t.Errorf("%s: %s (%s), want %s", tt.name, v.Outcome, v.Detail, tt.want)
		}
	}
}

func TestTheStartModeDoesNotSayWhyAServiceStopped(t *testing.T) {
	t.Parallel()
	cleanStop := []wmi.Event{{ID: 7036, At: now}}
	for name, c := range map[string]struct {
		mode       string
		state      wmi.ServiceState
		code       uint32
		events     []wmi.Event
		clustered  bool
		reason     string
		deliberate bool
	}{
		"manual, crashed":                {mode: "Manual", state: wmi.ServiceStopped, code: 1067, reason: "start_mode"},
		"manual, hung":                   {mode: "Manual", state: wmi.ServiceRunning, reason: "start_mode"},
		"manual, no evidence":            {mode: "Manual", state: wmi.ServiceStopped, code: 1077, reason: "start_mode"},
		"manual, stopped cleanly":        {mode: "Manual", state: wmi.ServiceStopped, events: cleanStop, reason: "clean_stop", deliberate: true},
		"stopped cleanly by its cluster": {mode: "Manual", state: wmi.ServiceStopped, events: cleanStop, clustered: true},
		"disabled, crashed":              {mode: "Disabled", state: wmi.ServiceStopped, code: 1067, reason: "start_mode"},
		"disabled, never started":        {mode: "Disabled", state: wmi.ServiceStopped, code: 1077, reason: "disabled", deliberate: true},
	} {
		in := evident(evidence.Service)
		in.Opened = now.Add(-time.Hour)
		in.StoppedSince = in.Opened
		in.Policy.CleanStop.HealAfter = time.Minute // it does not apply without an automatic start
		in.Identity.Baseline["MSSQLSERVER"] = evidence.Baseline{Clustered: c.clustered}
		each(func(r *evidence.Snapshot) {
			r.Service.Value = wmi.Service{Name: in.Service, StartMode: c.mode, State: c.state, ExitCode: c.code}
			r.Process.Value.ID = 0
			r.Events = known(c.events)
		})(&in)
		if c.state == wmi.ServiceRunning {
			in.Subject.Fault = evidence.Hang
		}
		v := says(t, "G31", in)
		deliberate, _ := guard.Deliberate([]guard.Verdict{v})
		if c.clustered {
			v = says(t, "G11", in)
			c.reason = "failover_cluster_instance"
		}
		if v.Outcome != guard.Refuse || v.Reason != c.reason || deliberate != c.deliberate {
			t.Errorf("%s: %+v, deliberate: %t; want the refusal %q, deliberate: %t", name, v, deliberate, c.reason, c.deliberate)
		}
	}
}
