package maintenance

import (
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// MessageName is the name of the alert with the message at the end.
const MessageName = "HypervigilMaintenanceEnded"

const (
	// messageFor is how long that alert fires: longer than any usual group_wait, and shorter than any usual repeat_interval.
	messageFor = 20 * time.Minute
	// quietFor is how long before and after its end it is muted. A second message "Over" would say that the problems were fixed.
	quietFor = 10 * time.Minute
	// listed is how many entries each list of a message has at most. The console has all.
	listed = 15
)

// Messages lists the messages of the maintenances that have just ended. One about a problem goes to the operators, any other to the channel
// for news. console is the URL of the console.
func Messages(s *incident.State, console string, now time.Time) []alertmanager.Notice {
	var list []alertmanager.Notice
	for _, m := range s.Maintenances {
		o := m.Outcome
		if o == nil || o.ContinuedBy != "" || now.Sub(o.At) >= messageFor {
			continue
		}
		kind, severity, advice := "info", "info", "You do not need to act."
		if len(o.Problems) > 0 {
			kind, severity, advice = "tell", "warning", "Check what is not as before. Alerts page you as usual again."
		}
		page := console + "/maintenance#" + m.ID
		description := strings.Join(m.Details(listed), " ") + " " + advice + " Reason of the maintenance: " + display.Line(m.Reason)
		list = append(list, alertmanager.Notice{
			Labels:      labels{"alertname": MessageName, "hypervigil": kind, "severity": severity, "cluster": m.Cluster, "maintenance": m.ID},
			Annotations: map[string]string{"summary": m.Summary(), "description": description, "console_url": page},
			StartsAt:    o.At, EndsAt: o.At.Add(messageFor), URL: page,
		})
	}
	return list
}
