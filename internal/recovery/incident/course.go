package incident

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Course is what people need afterwards to judge an incident: what Hypervigil would have done, and who repaired the fault. No action depends
// on it.
type Course struct {
	Intent Intent `json:"intent,omitzero"`
	// ServerStarted is when SQL Server had started before the fault, by its own clock. HungPID is the process that hung.
	ServerStarted time.Time `json:"server_started,omitzero"`
	HungPID       uint32    `json:"hung_pid,omitempty"`
	// SeenStopped says that its service was seen stopped, and not only starting, as after a boot.
	SeenStopped bool `json:"seen_stopped,omitempty"`
	// WindowsRecovers says that Windows announced a recovery action of the service, and was not seen to miss it.
	WindowsRecovers bool `json:"windows_recovers,omitempty"`
}

// Intent is the first action that passed the safety checks, but that Hypervigil was not allowed to start by itself.
type Intent struct {
	Rung remedy.Rung `json:"rung"`
	At   time.Time   `json:"at"`
	// Ask says that it needs an approval in mode act as well. Rejected says that an operator rejected it.
	Ask      bool `json:"ask,omitempty"`
	Rejected bool `json:"rejected,omitempty"`
}

// Recovers reports whether the command was sent, and belongs to a recovery action.
func (r CommandRecord) Recovers() bool { return r.left() && !r.Follower }

// intend notes the action if only the mode or a missing approval prevents it. One that needs no approval replaces one that did.
func (st *stepper) intend(i *Incident, in *guard.Input, decisive guard.Verdict) {
	rung, _ := config.RungNamed(string(in.Rung))
	ask := !decisive.Means(guard.OnlyMode) || rung.Named && in.Policy.Rungs[rung.Name] != config.Act
	possible := decisive.Means(guard.OnlyMode) || decisive.Outcome == guard.Propose && !decisive.Means(guard.GuestStarved)
	if possible && !i.Intent.Rejected && (i.Intent.Rung == "" || i.Intent.Ask && !ask) {
		i.Intent = Intent{Rung: in.Rung, At: st.now, Ask: ask}
	}
}

// follow notes what a snapshot shows about who repairs the fault.
func (i *Incident) follow(snap *evidence.Snapshot) {
	s := snap.Service
	if i.class().Hangs && i.Phase == Open && s.Known() && s.Value.State == wmi.ServiceRunning {
		i.HungPID = s.Value.ProcessID
	}
	i.SeenStopped = i.SeenStopped || s.Known() && s.Value.State == wmi.ServiceStopped
	until, announced := guard.WindowsRecovers(snap.Events.Value, i.Alert.StartsAt)
	switch {
	case !announced:
	case s.Known() && s.Value.State == wmi.ServiceStopped:
		i.WindowsRecovers = s.At.Before(until)
	case i.Intent.Rung == "" && snap.Started.Before(until.Add(time.Minute)):
		i.WindowsRecovers = true
	}
}

// unaided finds out who ended a fault that neither Hypervigil, nor the cluster, nor a known operator ended.
func (i *Incident) unaided() Healer {
	if len(i.Snapshots) == 0 {
		return ByUnknown
	}
	c, now := i.class(), i.Snapshots[len(i.Snapshots)-1]
	same, known := false, true
	switch started := now.Login.Value.StartTime; {
	case i.HungPID != 0 && now.Service.Known():
		same = now.Service.Value.ProcessID == i.HungPID
	case !i.ServerStarted.IsZero() && !started.IsZero():
		same = started.Equal(i.ServerStarted)
	default:
		known = i.SeenStopped
	}
	switch {
	case same && (c.Server != guard.ServerUntouched || c.GuestDead), !same && i.WindowsRecovers && i.Intent.Rung == "":
		return ByItself
	case known && !same && (i.SeenStopped || i.Intent.Rung != "" || i.begun()):
		return BySomebodyElse
	}
	return ByUnknown // anybody may have repaired a cable or ended a load, and Windows starts a service after a boot
}

// unaidedSummary is the final summary of such an incident.
func (i *Incident) unaidedSummary() string {
	began := earliest(i.Alert.StartsAt, i.OpenedAt)
	after := func(t time.Time) string {
		d := t.Sub(began).Round(time.Second)
		if d >= 10*time.Minute {
			d = d.Round(time.Minute)
		}
		return " after " + display.Duration(d)
	}
	text := i.What() + " recovered by itself"
	switch {
	case i.HealedBy == BySomebodyElse:
		text = "Started by somebody else" + after(i.HealthyAt)
	case i.HealedBy == ByUnknown:
		text = "The fault ended" + after(i.HealthyAt) + ". Nothing shows who repaired it"
	case i.WindowsRecovers:
		text += ": Windows ran the recovery action of its service"
	}
	switch {
	case i.begun():
		return text + ". Hypervigil had sent " + sent(i) + ", which did not help"
	case i.Intent.Rung != "" && !i.Intent.Ask && !i.Intent.Rejected && len(i.Commands) == 0:
		return text + ". Hypervigil would have " + i.Intent.Rung.Brief(i.Fault).Did + after(i.Intent.At)
	}
	return text + ". " + i.sentAside()
}
