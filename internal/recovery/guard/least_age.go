package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// LeastAge is the shortest time from the accepted alert to a command for this fault class, and which guard requires it: how long
// G8 observes and how long G12 leaves the fault to the cluster. The time of the reads comes on top. ok is false if no command
// follows at all, and why says the reason. It is for estimates; the guards decide independently.
func LeastAge(fault evidence.Fault, p *config.Policy, info wmi.Info) (least time.Duration, why string, ok bool) {
	c, known := ClassOf(fault)
	if !known {
		return 0, "fault class " + string(fault) + " is only reported", false
	}
	least, why = c.least(p, info)
	if least == never {
		return 0, why, false
	}
	return least, why, true
}
