package receiver

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// The heartbeat stops if Hypervigil may be unable to call an operator, or to record anything. It goes on during these faults, because
// each of them pages through channels that work, and the outside service must still notice a stop of the receiver:
//
//   - a lost ledger, an overload, a pause, a rejected account or a cluster that cannot be read: a rule pages.
//   - a stopped Prometheus: the receiver pages. Watchdog expires a few minutes later, and that stops the heartbeat.
//   - a failing channel beside one that gets the pages: the receiver or a rule pages.
//
// A receiver that stands by or has stopped sends no heartbeat.

const (
	// ledgerWait outlasts a disk that stalls during a backup, and an election in etcd.
	ledgerWait = time.Minute
	// unreachedWait is how long pages may reach nobody. With a check every 2 min, and a service that pages after 5 min without a
	// heartbeat, an operator learns of a failure within 10 min even without the alarm.
	unreachedWait = 2 * time.Minute
	// maxAlarmDetail limits an error or a server's answer with its remedy in the alarm, in bytes.
	maxAlarmDetail = 1000
)

// stopReason is why no heartbeat is sent. Its value is for the log.
type stopReason string

const (
	notStopped      stopReason = ""
	awaitsWatchdog  stopReason = "no Watchdog has arrived yet"
	ledgerStalls    stopReason = "a write to the ledger has failed or hangs"
	ledgerUnwritten stopReason = "the ledger cannot be written"
	driverStuck     stopReason = "Hypervigil is stuck"
	watchdogMissing stopReason = "the alert Watchdog is missing"
	pagesUnreached  stopReason = "pages reach nobody"
)

// vitals is what the heartbeat depends on.
type vitals struct {
	state *incident.State
	// probe is the failure of the heartbeat's own write; nil if the last one succeeded.
	probe       *incident.Unwritten
	delivery    overview.Delivery
	justResumed bool // after a pause of the process
	now         time.Time
}

// unwritten is the failure of the ledger, or nil. The driver's counts first: the probe needs no space, so it can pass on a full disk.
func (v vitals) unwritten() *incident.Unwritten {
	if v.state.Unwritten != nil {
		return v.state.Unwritten
	}
	return v.probe
}

// stopReason decides whether the heartbeat stops. The ledger comes first, because no Watchdog is processed while it cannot be written.
func (v vitals) stopReason() stopReason {
	unwritten := v.unwritten()
	_, noWatchdog := v.state.WatchdogAge(v.now)
	unreached := v.delivery.Unreached()
	switch {
	case unwritten != nil && v.now.Sub(unwritten.Since) >= ledgerWait:
		return ledgerUnwritten
	case !v.state.StuckSince.IsZero():
		return driverStuck
	case noWatchdog && v.justResumed:
		return awaitsWatchdog
	case noWatchdog:
		return watchdogMissing
	case !unreached.IsZero() && v.now.Sub(unreached) >= unreachedWait:
		return pagesUnreached
	case unwritten != nil:
		return ledgerStalls
	case v.state.LastWatchdog.IsZero():
		return awaitsWatchdog
	}
	return notStopped
}

// alarmText says what is wrong, what follows from it, and what to do. It is empty if the alarm is not called.
func (v vitals) alarmText() string {
	switch v.stopReason() {
	case ledgerUnwritten:
		return "the ledger cannot be written, so failed SQL Servers are not recovered automatically. The error is: " +
			display.Cut(v.unwritten().Why, maxAlarmDetail)
	case driverStuck:
		return "it is stuck, so failed SQL Servers are not recovered automatically. Restart it."
	case watchdogMissing:
		return v.watchdogText()
	case pagesUnreached:
		return v.unreachedText()
	case notStopped, awaitsWatchdog, ledgerStalls:
	}
	return ""
}

func (v vitals) watchdogText() string {
	age, _ := v.state.WatchdogAge(v.now)
	problem := "the alert Watchdog is missing for " + age.Round(time.Second).String()
	if v.state.LastWatchdog.IsZero() {
		problem += " (none since the start)"
	}
	advice := "Check Prometheus, Alertmanager and the network path to the webhook."
	if v.state.Config != nil && v.state.Config.Standalone {
		advice = "Read its log, and look for a silence of Watchdog."
	}
	if v.unwritten() != nil {
		advice = "The ledger cannot be written: check Hypervigil's disk first."
	} else if v.state.Overloaded > 0 {
		advice = "Hypervigil is overloaded: check the processors and the memory of its machine."
	}
	return problem + ". Alerts may not arrive, so failed SQL Servers are not recovered automatically. " + advice
}

func (v vitals) unreachedText() string {
	sentences := []string{"pages have reached nobody since " + display.Clock(v.delivery.Unreached(), v.now) + "."}
	for _, f := range v.delivery.Faults(v.now) {
		if f.Pages {
			sentences = append(sentences, f.Title()+".", display.Cut(f.Text(), maxAlarmDetail))
		}
	}
	if !slices.ContainsFunc(v.delivery.Channels, func(c overview.Channel) bool { return c.Pages }) {
		sentences = append(sentences, "Add a channel to notify.people in hypervigil.yml.")
	}
	return strings.Join(append(sentences, "Recovery goes on. Look at the console, because a SQL Server may need you."), " ")
}

// alarmBody has the form that Slack's incoming webhooks accept (docs.slack.dev, "Sending messages using incoming webhooks");
// healthchecks.io stores any text. Slack takes angle brackets for links and mentions, so a server's answer must have none.
func alarmBody(text string) []byte {
	host, err := os.Hostname()
	if err != nil {
		host = "an unknown host"
	}
	text = strings.NewReplacer("<", "(", ">", ")").Replace(text)
	b, err := json.Marshal(struct {
		Text string `json:"text"`
	}{"Hypervigil on " + host + ": " + text})
	if err != nil {
		panic(err) // a string can always be marshalled
	}
	return b
}
