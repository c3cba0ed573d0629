package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// networkSpan is how long a VM must be cut off.
const networkSpan = 30 * time.Second

func networkClass() FaultClass {
	return FaultClass{
		Fault:          evidence.Network,
		Symptom:        "no network",
		Title:          "%s has no network connection",
		Past:           "%s had no network connection",
		Shared:         SharedByNode,
		Several:        "%[1]s on node %[3]s have no network connection",
		Fails:          "the VM loses its network",
		Brief:          "no network connection",
		Alert:          "SQLServerCutOff",
		Usual:          7 * time.Minute,
		LoginDisproves: true,
		Silent:         true,
		needs:          []evidence.Field{evidence.FieldUplinks},
		confirm: func(in *Input, _ *evidence.Snapshot) Verdict {
			return in.agreed(silentSnapshots, networkSpan, guestWaited, in.cutOff)
		},
		waited:  guestWaited,
		Observe: func(*config.Policy) time.Duration { return networkSpan },
		least: func(_ *config.Policy, info wmi.Info) (time.Duration, string) {
			return max(networkSpan, heartbeat(info)+lossMargin), silentWhy
		},
		again: func(_ *Input, r *evidence.Snapshot) (again, known bool) {
			guestAlive := r.Host.Value.State == wmi.VMRunning && r.Host.Value.Heartbeat == wmi.HeartbeatOK
			unreachable := r.Login.Value.Reason == dial.TCPTimeout && !r.Service.Known()
			return guestAlive && unreachable, r.Host.Known() && r.Login.Known()
		},
	}
}

// cutOff confirms a network fault of the host: the guest is healthy according to the host, but unreachable, and the host's
// own uplink is down.
func (in *Input) cutOff(r *evidence.Snapshot) Verdict {
	switch {
	case !r.Host.Known():
		return in.unreadable("cannot read the state of the VM from its host: " + r.Host.Why())
	case r.Host.Value.Heartbeat != wmi.HeartbeatOK:
		return hold("heartbeat", in.retrySoon(), "the heartbeat is not OK, so this is not only a network fault")
	case answered(r.Guest):
		return hold("guest_answers", in.retrySoon(), "the guest answers")
	case !silence(r.Guest.Failure):
		return hold("guest_answers", in.retrySoon(), "the guest's network answers (%s)", r.Guest.Describe())
	}
	switch up, known := linked(r.Uplinks.Value); {
	case !r.Uplinks.Known():
		return in.unreadable("cannot read the uplinks of the host: " + r.Uplinks.Why())
	case !known:
		return in.unreadable("the host does not report which adapters its virtual switches use, or whether they are connected")
	case up:
		return hold("uplink_up", in.retrySoon(),
			"the network adapter of the host works: its virtual switches have a connected uplink")
	}
	return pass("the heartbeat is OK, but the guest is unreachable (%s) and the host's uplink is down", r.Guest.Describe())
}

// linked reports whether one of the adapters behind the virtual switches is connected; known is false if no adapter is
// reported as used, or if the state of one is missing.
func linked(uplinks []wmi.Uplink) (up, known bool) {
	for _, u := range uplinks {
		if u.Bound == nil || !*u.Bound {
			continue
		}
		known = true
		switch u.Media {
		case wmi.MediaConnected:
			return true, true
		case wmi.MediaDisconnected:
		case wmi.MediaUnknown:
			return false, false
		}
	}
	return false, known
}
