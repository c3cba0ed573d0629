package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func hostClass() FaultClass {
	return FaultClass{
		Fault:    evidence.Host,
		Symptom:  "node down",
		Title:    "The node of %s is down",
		Past:     "The node of %s went down",
		Fails:    "the node fails",
		Shared:   SharedByLostNode,
		Several:  "Node %[3]s of %[2]s is down: %[1]s affected",
		Brief:    "its node is down",
		Alert:    "SQLServerHostDown",
		Silent:   true,
		NodeLost: true,
		Usual:    7 * time.Minute, // LoginDisproves is unset: SQL Server may already accept logins on another node
		needs:    []evidence.Field{evidence.FieldViews},
		confirm: func(in *Input, _ *evidence.Snapshot) Verdict {
			return in.confirmedInRow(proofOfLifeSnapshots, proofOfLifeSpan, nil, in.hostDown)
		},
		least: func(_ *config.Policy, info wmi.Info) (time.Duration, string) {
			return max(hostWait, heartbeatTime(info)+info.ResiliencyDefaultPeriod+hostMargin), "G12: the cluster recovers a lost host first"
		},
		again: func(in *Input, snap *evidence.Snapshot) (again, known bool) {
			g, _, known := snap.Group(in.Group)
			wantedOnline := known && g.State == wmi.GroupOffline && g.PersistentState
			return g.State == wmi.GroupFailed || wantedOnline, known
		},
	}
}

// hostDown confirms a lost host: the one that owned the group before the alert does not answer, and every other node that
// does reports it as down. Who owns the group now is checked by G19: a cluster gives the groups of a lost host to the
// remaining nodes, whether these can start them or not.
func (in *Input) hostDown(snap *evidence.Snapshot) Verdict {
	host, _ := in.ownerAt(in.began().Add(-lookBack))
	if host == "" {
		return in.unreadable("it is unknown which host ran clustered role " + in.Group + " before the alert")
	}
	others := 0
	for v := range snap.KnownViews() {
		if v.Value.By == host {
			continue
		}
		others++
		n, ok := v.Value.Node(host)
		switch {
		case !ok:
			return hold("owner_up", in.retrySoon(), "%s does not list %s as a node", v.Value.By, host)
		case n.State != wmi.NodeDown:
			return hold("owner_up", in.retrySoon(), "%s reports %s as %[3]s, not as down", v.Value.By, host, n.State)
		}
	}
	own, asked := snap.Views[host] // the host's own view
	switch {
	case asked && own.Known():
		return hold("owner_answers", in.retrySoon(), "host %s answers", host)
	case asked && responded(own.Failure):
		return hold("owner_answers", in.retrySoon(), "host %s answers, but with an error (%s)", host, own.Describe())
	case others == 0:
		return in.unreadable("no other node reports the state of the cluster")
	case !asked:
		return in.unreadable("host " + host + " was not checked")
	case !silence(own.Failure):
		return in.unreadable("host " + host + " could not be checked: " + own.Why())
	}
	return pass("host %s does not answer and is down according to %s", host, display.Plural(others, "other node"))
}

// Settling is how much longer than LeastAge a command may have to wait because the cluster itself has moved the VM. It is zero unless the
// host is lost. sampled is how long the receiver may need to notice a new owner, including a sample that is under way and misses it.
//
// The cluster gives the group of a lost host to another node at the end of the resiliency period. Once the receiver has noticed that,
// G10 leaves the group alone for movedSettle, whether it came online or not.
func Settling(fault evidence.Fault, info wmi.Info, sampled time.Duration) time.Duration {
	if c, _ := ClassOf(fault); !c.NodeLost {
		return 0
	}
	least, _, _ := LeastAge(fault, nil, info)
	moveNoticed := heartbeatTime(info) + info.ResiliencyDefaultPeriod + sampled
	return max(0, moveNoticed+movedSettle-least)
}
