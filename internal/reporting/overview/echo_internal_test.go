package overview

import (
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

func TestAFaultOfItsOwnIsNoEcho(t *testing.T) {
	t.Parallel()
	at := func(second int64) time.Time { return time.Unix(1_800_000_000+second, 0) }
	subject := evidence.Subject{Instance: "SALES", Fault: evidence.Service}
	restart := &incident.Incident{Subject: subject}
	kill := remedy.Command{Method: remedy.TerminateProcess, Instance: "SALES"}
	restart.Commands = []incident.CommandRecord{{Command: kill, State: incident.Verified, Issued: at(0)}}
	restart.HealthyAt = at(30)
	for name, change := range map[string]func(*incident.Incident){
		"an echo":              func(*incident.Incident) {},
		"it began earlier":     func(i *incident.Incident) { i.Alert.StartsAt = at(-1) },
		"its host has failed":  func(i *incident.Incident) { i.Fault = evidence.Host },
		"its end was not seen": func(i *incident.Incident) { i.EndUnknown = true },
		"it ended later":       func(i *incident.Incident) { i.HealthyAt = at(60) },
		"it has failed again":  func(i *incident.Incident) { i.Phase = incident.Confirming },
		"it needed a command":  func(i *incident.Incident) { i.Commands = restart.Commands },
		"it is another server": func(i *incident.Incident) { i.Instance = "HR" },
	} {
		i := &incident.Incident{Subject: subject, Phase: incident.Verifying}
		i.Alert.StartsAt = at(10)
		i.Healthy = 1
		i.HealthyAt = at(32)
		change(i)
		if isEcho := (recentActions{i.VM: {restart}}).sourceOf(i) != nil; isEcho != (name == "an echo") {
			t.Errorf("%s: echo = %t", name, isEcho)
		}
	}
}
