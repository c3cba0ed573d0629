package overview

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// This file judges Hypervigil itself, and lists the pauses that hold it back.

// maxWhy limits the text of an error, in bytes.
const maxWhy = 500

// overloadAdvice is what follows from an overload.
const overloadAdvice = "It may miss faults or recover them late. Check the processors and the memory of its machine."

// watchdogLate is the age of the last Watchdog alert at which one is missing. The alert arrives every minute.
const watchdogLate = 2*time.Minute + slack

func hypervigil(s *incident.State, now time.Time) Hypervigil {
	starting := s.Starting(now)
	unverified := s.Unverified()
	h, broken := needsRepair(s, now)
	if !broken {
		h = readyToAct(s, starting, unverified, now)
	}
	if h.State == Healthy && s.Config.LacksPeople() {
		h.State = Degraded
		h.Text = "Ready, but nobody is notified"
	}
	h.Unnotified = s.Config.Unnotified()
	h.LastAlert = s.LastWatchdog
	h.countRecovery(s, now)
	onlyObserves := h.Recovery[string(config.Observe)] == len(h.recoveryOf)
	if h.Starting && onlyObserves { // no commands follow the start either
		h.Text = "Hypervigil has just started."
	}
	h.Missing = slices.Concat(starting, unverified, s.UnverifiedServers())
	if more := len(h.Missing) - maxMissing; more > 0 {
		h.Missing = append(h.Missing[:maxMissing], fmt.Sprintf("and %d more", more))
	}
	return h
}

// needsRepair describes a fault of Hypervigil itself, its ledger, its machine or Prometheus. It is false if there is none.
func needsRepair(s *incident.State, now time.Time) (Hypervigil, bool) {
	h := Hypervigil{State: NotReady, NeedsOperator: true}
	switch {
	case s.Unwritten != nil:
		h.UnwrittenSince = s.Unwritten.Since.UTC()
		h.Text = "Hypervigil has sent no commands since " + display.Clock(s.Unwritten.Since, now) + ", because it cannot write its ledger: " +
			display.Cut(s.Unwritten.Why, maxWhy)
	case !s.StuckSince.IsZero():
		h.StuckSince = s.StuckSince.UTC()
		h.Text = s.Behind() + ". It has recovered nothing since " + display.Clock(s.StuckSince, now) + ". Restart Hypervigil."
	case s.LedgerLost():
		h.LedgerLost = true
		h.Text = "Hypervigil sends no commands, because " + s.Pauses[guard.LostLedger].Reason + ": " +
			display.Program + " resume " + guard.LostLedger
	case s.Overloaded > 0: // Prometheus may only seem to be silent
		h.Overloaded = true
		h.Text = s.Behind() + ". " + overloadAdvice
	case !s.NoPrometheusSince.IsZero():
		h.NoPrometheusSince = s.NoPrometheusSince.UTC()
		h.Text = noPrometheus(s.NoPrometheusSince, now) + ". " + noRecovery
	default:
		return Hypervigil{}, false
	}
	return h, true
}

// readyToAct says whether a Hypervigil without a fault of its own would act now.
func readyToAct(s *incident.State, starting, unverified []string, now time.Time) Hypervigil {
	storms := clustersWithStormBrake(s, now)
	switch {
	case awaitsWatchdog(s, now):
		text := "Hypervigil could not run from " + display.Clock(s.Stalled.From, now) + " to " + display.Clock(s.Stalled.To, now) +
			". No action needed: it is ready again with the next alert, which comes every minute."
		return Hypervigil{State: NotReady, Text: text}
	case s.WatchdogMissing:
		return Hypervigil{
			State:         NotReady,
			NeedsOperator: len(starting) == 0, // the first alert may take a minute after a start
			Text:          "No alerts arrive from Alertmanager. Until they do, Hypervigil watches but sends no commands.",
		}
	case len(starting) > 0 && justStarted(s, now):
		return Hypervigil{State: NotReady, Starting: true, Text: "Hypervigil has just started, and sends no commands yet."}
	case len(starting) > 0:
		return Hypervigil{State: NotReady, Text: "Hypervigil still reads the " + SiteTerms(s.Config).Monitored + ". It sends no commands yet."}
	case len(storms) > 0:
		text := "Many VMs in " + strings.Join(storms, ", ") + " failed at once, or Hypervigil could not reach them. " +
			"It starts no action there by itself until 5 min after this has ended."
		return Hypervigil{State: Waiting, Text: text}
	case len(unverified) > 0:
		vms := Share(len(unverified), s.VMs.Len(), "VM")
		return Hypervigil{State: Degraded, Text: "Ready, but not for " + vms + ", which could not be verified"}
	case len(s.UnverifiedServers()) > 0:
		servers := display.Plural(len(s.UnverifiedServers()), "SQL Server")
		return Hypervigil{State: Degraded, Text: "Ready, but not for " + servers + ", which could not be verified"}
	case s.LastWatchdog.IsZero():
		return Hypervigil{State: Healthy, Text: "Ready, no alert has arrived yet"}
	case now.Sub(s.LastWatchdog) > watchdogLate:
		return Hypervigil{State: Unknown, Text: "No alert has arrived since " + display.Clock(s.LastWatchdog, now)}
	}
	return Hypervigil{State: Healthy, Text: "Ready, alerts arriving"}
}

// justStarted reports whether the time that a start may take is still running. A jump of the clock counts as a start.
func justStarted(s *incident.State, now time.Time) bool {
	age := min(now.Sub(s.Started), now.Sub(s.Jumps.Last))
	return age < max(s.Config.Receiver.HoldOff, alertLate)
}

// Word is the state as people read it.
func (h Hypervigil) Word() string {
	if h.Starting {
		return "starting"
	}
	return Word(h.State)
}

// clustersWithStormBrake lists the clusters in which the storm brake (G17) is engaged.
func clustersWithStormBrake(s *incident.State, now time.Time) []string {
	var names []string
	for _, cl := range s.Config.Clusters {
		if guard.StormHold(s.Clusters[cl.Name].LastStorm, now) {
			names = append(names, cl.Name)
		}
	}
	return names
}

// pauses lists the pauses that are in effect, by cluster, VM and ID.
func pauses(s *incident.State, now time.Time) []Pause {
	list := []Pause{}
	for _, p := range s.Pauses {
		if p.Expires.IsZero() || now.Before(p.Expires) {
			list = append(list, Pause{p, scope(p, SiteTerms(s.Config))})
		}
	}
	slices.SortFunc(list, func(a, b Pause) int {
		if d := strings.Compare(a.Cluster+"/"+a.VM, b.Cluster+"/"+b.VM); d != 0 {
			return d
		}
		return strings.Compare(a.ID, b.ID)
	})
	return list
}

// scope is what a pause applies to, in words.
func scope(p guard.Pause, terms Terms) string {
	what := "all " + terms.Cluster + "s"
	switch {
	case p.VM != "":
		what = p.Cluster + "/" + p.VM
	case p.Cluster != "":
		what = p.Cluster
	}
	if p.Rung != "" {
		what += ", only " + strings.ReplaceAll(string(p.Rung), "_", " ")
	}
	return what
}
