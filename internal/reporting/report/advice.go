package report

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// Verdict is whether the evidence of a month supports automatic actions against a kind of fault.
type Verdict string

// The verdicts.
const (
	Allow      Verdict = "allow"
	AskFirst   Verdict = "ask_first"
	NoEvidence Verdict = "no_evidence"
)

// Word is the verdict for people.
func (v Verdict) Word() string {
	switch v {
	case Allow:
		return "Allow"
	case AskFirst:
		return "Ask first"
	case NoEvidence:
		return "No evidence yet"
	}
	return ""
}

// mode is the mode that does what the verdict says.
func (v Verdict) mode() config.Mode {
	switch v {
	case Allow:
		return config.Act
	case AskFirst:
		return config.Propose
	case NoEvidence:
	}
	return config.Observe
}

// minCases is how many incidents must speak for an action, with none against it. docs/guides/report.md has the rule.
const minCases = 3

// Advice is about one fault class. Its numbers count incidents.
type Advice struct {
	Fault   evidence.Fault `json:"fault"`
	Title   string         `json:"title"`
	Verdict Verdict        `json:"verdict"`
	Reason  string         `json:"reason"`
	// These speak for the action: it helped, or it was planned and the fault did not end soon without help.
	Helped    int `json:"helped"`
	Confirmed int `json:"confirmed"`
	// These speak against it.
	Needless int `json:"needless"`
	Failed   int `json:"failed"`
	Rejected int `json:"rejected"`
	// Other incidents had no plan, or no known end.
	Other int `json:"other"`

	withoutIncident bool            // the fault has caused an outage that had no incident
	needlessOn      []string        // the subjects of the needless cases
	actions         []plannedAction // one for each case whose VM is still listed
}

// plannedAction is the action of a case, with what today's configuration says about it.
type plannedAction struct {
	use
	// allowed says that it runs without an approval. excluded says that no mode of its policy should or could make it run.
	allowed, excluded bool
}

// advise returns the advice for each fault class that happened or that has an action, and the lines for hypervigil.yml.
func advise(cfg *config.Config, outages []Outage) ([]Advice, string) {
	// An incident has several outages if it affects several subjects, or if the receiver restarted.
	// Only the outage that best shows how the incident ended is counted.
	byIncident := map[string]*Outage{}
	for n, o := range outages {
		if o.Incident != "" && o.followed == nil && o.showsEndBetter(byIncident[o.Incident]) {
			byIncident[o.Incident] = &outages[n]
		}
	}
	incidents := slices.Sorted(maps.Keys(byIncident))
	possible := possibleFaults(cfg)
	list := []Advice{}
	for _, c := range guard.Classes() {
		a := Advice{Fault: c.Fault, Title: titleOf(&c)}
		for _, id := range incidents {
			o := byIncident[id]
			onPurpose := o.State == history.Stopped || o.State == history.Maintenance
			if o.Fault == c.Fault && !onPurpose {
				a.add(cfg, o)
			}
		}
		a.withoutIncident = slices.ContainsFunc(outages, func(o Outage) bool { return o.Fault == c.Fault && o.Incident == "" })
		a.conclude()
		relevant := possible[c.Fault] || a.Verdict != NoEvidence
		if c.Fails != "" && relevant {
			list = append(list, a)
		}
	}
	return list, configLines(cfg, list)
}

// showsEndBetter reports whether an outage shows the end of its incident better than an earlier one, which may be nil.
// An outage with an unknown end never replaces an earlier one. If both ends are known, the later outage wins unless it is about
// another service than SQL Server.
func (o *Outage) showsEndBetter(earlier *Outage) bool {
	if earlier == nil {
		return true
	}
	return !o.EndUnknown && (earlier.EndUnknown || !o.Service)
}

// possibleFaults are those against which the policy of a VM has an action.
func possibleFaults(cfg *config.Config) map[evidence.Fault]bool {
	possible := map[evidence.Fault]bool{}
	faults := evidence.Faults()
	for _, c := range cfg.Clusters {
		for _, vm := range c.VirtualMachines {
			for _, f := range faults {
				subjects := len(vm.SQLServers)
				if f.OfService() {
					subjects = len(vm.Services)
				}
				if subjects > 0 && len(cfg.Policy(vm).Ladder(string(f))) > 0 {
					possible[f] = true
				}
			}
		}
	}
	return possible
}

// titleOf names a fault class in the words of the events.
func titleOf(c *guard.FaultClass) string {
	switch {
	case c.Fails == "":
		return ""
	case c.NodeLost:
		return "A Hyper-V host fails"
	case c.GuestDead:
		return "Windows stops responding"
	case c.Fault.OfService():
		return strings.ReplaceAll(c.Fails, "%s", "A job scheduler or another service")
	}
	return overview.Upper(strings.ReplaceAll(c.Fails, "%s", "SQL Server"))
}

// add counts the incident of an outage as evidence for or against its action.
func (a *Advice) add(cfg *config.Config, o *Outage) {
	switch {
	case o.Result == Helped:
		a.Helped++
	case o.Result == Failed:
		a.Failed++
	case o.Result == Rejected:
		a.Rejected++
	case o.Result == Needless:
		a.Needless++
		a.needlessOn = append(a.needlessOn, plainName(o.Subject))
	case o.Result != Limited && o.record.Confirmed():
		a.Confirmed++
	default:
		a.Other++
		return
	}
	vm := cfg.VirtualMachine(o.Cluster, o.VM)
	if vm == nil {
		return
	}
	action := plannedAction{use: use{cluster: cfg.Cluster(o.Cluster), vm: vm, fault: a.Fault, rung: string(o.Plan.Rung)}}
	policy := cfg.Policy(vm)
	inLadder := slices.Contains(policy.Ladder(string(a.Fault)), action.rung)
	possible := inLadder && !vm.OnlyObserved(o.Name)
	action.allowed = possible && action.modeUnder(policy, action.cluster.Mode) == config.Act
	meantToObserve := vm.Policy == config.ObservedPolicy && !policy.Acts()
	action.excluded = !possible || meantToObserve
	a.actions = append(a.actions, action)
}

// against counts the cases that speak against the action.
func (a *Advice) against() int { return a.Needless + a.Failed + a.Rejected }

// conclude sets Verdict and Reason from the counts. Allow needs no case against the action.
// It also needs minCases for it, unless the action is allowed already.
func (a *Advice) conclude() {
	good := a.Helped + a.Confirmed
	bad := a.against()
	allowedSomewhere := slices.ContainsFunc(a.actions, func(p plannedAction) bool { return p.allowed })
	heldBackSomewhere := slices.ContainsFunc(a.actions, func(p plannedAction) bool { return !p.allowed })
	parts := []string{fmt.Sprintf("%s for the action, %d against.", display.Plural(good, "case"), bad)}
	for _, p := range []struct {
		count int
		text  string
	}{
		{a.Needless, "it would have been needless"},
		{a.Failed, "it did not help"},
		{a.Rejected, "an operator rejected the plan"},
		{a.Helped, "it helped"},
		{a.Confirmed, "it did not run, but was needed"},
	} {
		if p.count > 0 {
			parts = append(parts, fmt.Sprintf("In %s, %s.", display.Plural(p.count, "case"), p.text))
		}
	}
	switch {
	case good >= minCases && bad == 0:
		a.Verdict = Allow
	case bad > 0:
		a.Verdict = AskFirst
	case allowedSomewhere && !heldBackSomewhere:
		a.Verdict = Allow
		parts = append(parts, "It is allowed already, and can stay so.")
	case good > 0:
		a.Verdict = AskFirst
		parts = append(parts, fmt.Sprintf("That is too few for a new permission, which needs %d cases.", minCases))
		if allowedSomewhere {
			parts = append(parts, "Where it is allowed already, it can stay so.")
		}
	case a.Other > 0, a.withoutIncident:
		a.Verdict = NoEvidence
		parts = []string{"It happened, but did not show whether an action of Hypervigil helps."}
	default:
		a.Verdict = NoEvidence
		parts = []string{"Hypervigil saw no such event."}
	}
	a.Reason = strings.Join(parts, " ")
}
