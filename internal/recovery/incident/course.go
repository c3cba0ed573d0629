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

// Course is what people need afterwards to judge an incident: what Hypervigil would have done, and who repaired the fault. No action
// depends on it.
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
	onlyMode := decisive.Means(guard.OnlyMode)
	proposed := decisive.Outcome == guard.Propose && !decisive.Means(guard.GuestStarved)
	possible := onlyMode || proposed
	if !possible || i.Intent.Rejected {
		return
	}
	rung, _ := config.RungNamed(string(in.Rung))
	rungNeedsApproval := rung.Named && in.Policy.Rungs[rung.Name] != config.Act
	ask := !onlyMode || rungNeedsApproval
	replaces := i.Intent.Ask && !ask
	if i.Intent.Rung == "" || replaces {
		i.Intent = Intent{Rung: in.Rung, At: st.now, Ask: ask}
	}
}

// follow notes what a snapshot shows about who repairs the fault.
func (i *Incident) follow(snap *evidence.Snapshot) {
	service := snap.Service
	running := service.Known() && service.Value.State == wmi.ServiceRunning
	stopped := service.Known() && service.Value.State == wmi.ServiceStopped
	if i.class().Hangs && i.Phase == Open && running {
		i.HungPID = service.Value.ProcessID
	}
	if stopped {
		i.SeenStopped = true
	}
	until, announced := guard.WindowsRecovers(snap.Events.Value, i.Alert.StartsAt)
	if !announced {
		return
	}
	switch {
	case stopped:
		i.WindowsRecovers = service.At.Before(until)
	case i.Intent.Rung == "" && snap.Started.Before(until.Add(time.Minute)):
		i.WindowsRecovers = true
	}
}

// unaided finds out who ended a fault that neither Hypervigil, nor the cluster, nor a known operator ended.
func (i *Incident) unaided() Healer {
	if len(i.Snapshots) == 0 {
		return ByUnknown
	}
	sameProcess, known := i.runsSameProcess(i.Snapshots[len(i.Snapshots)-1])
	serverSuffered := i.class().Server != guard.ServerUntouched || i.class().GuestDead
	restartedByWindows := !sameProcess && i.WindowsRecovers && i.Intent.Rung == ""
	newProcess := known && !sameProcess
	neededStart := i.SeenStopped || i.Intent.Rung != "" || i.begun()
	switch {
	case sameProcess && serverSuffered, restartedByWindows:
		return ByItself
	case newProcess && neededStart:
		return BySomebodyElse
	}
	return ByUnknown // anybody may have repaired a cable or ended a load, and Windows starts a service after a boot
}

// runsSameProcess reports whether a snapshot shows the process from before the fault. known is false if nothing shows that.
func (i *Incident) runsSameProcess(snap *evidence.Snapshot) (same, known bool) {
	if i.HungPID != 0 && snap.Service.Known() {
		return snap.Service.Value.ProcessID == i.HungPID, true
	}
	started := snap.Login.Value.StartTime
	if !i.ServerStarted.IsZero() && !started.IsZero() {
		return started.Equal(i.ServerStarted), true
	}
	return false, i.SeenStopped
}

// unaidedSummary is the final summary of an incident whose healer unaided has found.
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
	wouldHaveActed := i.Intent.Rung != "" && !i.Intent.Ask && !i.Intent.Rejected
	switch {
	case i.begun():
		return text + ". Hypervigil had sent " + sent(i) + ", which did not help"
	case wouldHaveActed && len(i.Commands) == 0:
		return text + ". Hypervigil would have " + i.Intent.Rung.Brief(i.Fault).Did + after(i.Intent.At)
	}
	return text + ". " + i.sentAside()
}
