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
	return map[Verdict]string{Allow: "Allow", AskFirst: "Ask first", NoEvidence: "No evidence yet"}[v]
}

// enough is how many incidents must speak for an action, with none against it. docs/guides/report.md has the rule.
const enough = 3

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

	// rungs are the actions that the evidence is about, by policy. The value is whether a case speaks against it.
	rungs map[string]map[string]bool
}

// advise returns the advice for each fault class that happened or that has an action, and the lines for hypervigil.yml.
func advise(cfg *config.Config, outages []Outage) ([]Advice, string) {
	// An incident has several outages if it affects several subjects, or if the receiver restarted. The last one shows how it ended.
	last := map[string]*Outage{}
	for n, o := range outages {
		if old := last[o.Incident]; o.Incident != "" && (old == nil || !o.EndUnknown && (old.EndUnknown || !o.Service)) {
			last[o.Incident] = &outages[n]
		}
	}
	possible := possibleFaults(cfg)
	list := []Advice{}
	for _, c := range guard.Classes() {
		a := Advice{Fault: c.Fault, Title: titleOf(&c), rungs: map[string]map[string]bool{}}
		for _, o := range last {
			if o.Fault == c.Fault && o.State != history.Stopped && o.State != history.Maintenance {
				a.add(cfg, o)
			}
		}
		if a.conclude(); c.Fails != "" && (possible[c.Fault] || a.Verdict != NoEvidence) {
			list = append(list, a)
		}
	}
	return list, configLines(cfg, list)
}

// possibleFaults are those against which the policy of a VM has an action.
func possibleFaults(cfg *config.Config) map[evidence.Fault]bool {
	possible, faults := map[evidence.Fault]bool{}, evidence.Faults()
	for _, c := range cfg.Clusters {
		for _, vm := range c.VirtualMachines {
			for _, f := range faults {
				has := f.OfService() && len(vm.Services) > 0 || !f.OfService() && len(vm.SQLServers) > 0
				possible[f] = possible[f] || has && len(cfg.Receiver.Policies[vm.Policy].Ladder(string(f))) > 0
			}
		}
	}
	return possible
}

func titleOf(c *guard.FaultClass) string {
	what := "SQL Server"
	if c.Fault.OfService() {
		what = "another service"
	}
	title := strings.ReplaceAll(c.Fails, "%s", what)
	return strings.ToUpper(title[:min(1, len(title))]) + title[min(1, len(title)):]
}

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
	case o.Result != Limited && o.record.Confirmed():
		a.Confirmed++
	default:
		a.Other++
		return
	}
	if vm := cfg.VirtualMachine(o.Cluster, o.VM); vm != nil {
		if a.rungs[vm.Policy] == nil {
			a.rungs[vm.Policy] = map[string]bool{}
		}
		rung := string(o.Plan.Rung)
		a.rungs[vm.Policy][rung] = a.rungs[vm.Policy][rung] || o.Result == Failed || o.Result == Rejected || o.Result == Needless
	}
}

// conclude applies the rule.
func (a *Advice) conclude() {
	good, bad := a.Helped+a.Confirmed, a.Needless+a.Failed+a.Rejected
	var parts []string
	for _, p := range []struct {
		count int
		text  string
	}{
		{a.Needless, "the action would have been needless"},
		{a.Failed, "the action did not help"},
		{a.Rejected, "an operator rejected the plan"},
		{a.Helped, "the action helped"},
		{a.Confirmed, "the planned action was needed"},
	} {
		if p.count > 0 {
			parts = append(parts, fmt.Sprintf("In %d of %s, %s.", p.count, display.Plural(good+bad, "case"), p.text))
		}
	}
	switch {
	case good >= enough && bad == 0:
		a.Verdict = Allow
	case bad > 0:
		a.Verdict = AskFirst
	case good > 0:
		a.Verdict, parts = AskFirst, append(parts, fmt.Sprintf("Allow needs %d cases.", enough))
	case a.Other > 0:
		a.Verdict, parts = NoEvidence, []string{display.Plural(a.Other, "incident") + " had no planned action, or no known end."}
	default:
		a.Verdict, parts = NoEvidence, []string{"The month had no such incident."}
	}
	a.Reason = strings.Join(parts, " ")
}

// configLines are the changes of the policies under which the evidence was gathered. A mode belongs to an action, not to a fault. So if an
// action becomes allowed, it leaves the ladders of the faults that do not justify that. No line takes back what acts already.
func configLines(cfg *config.Config, advice []Advice) string {
	var b strings.Builder
	warnings := ""
	for _, name := range slices.Sorted(maps.Keys(cfg.Receiver.Policies)) {
		warnings += actsDespite(name, cfg.Receiver.Policies[name], advice)
		if lines := policyLines(name, cfg.Receiver.Policies[name], advice); lines != "" {
			fmt.Fprintf(&b, "    %q:\n%s", name, lines)
		}
	}
	if b.Len() == 0 {
		return warnings
	}
	text := "receiver:\n  policies:\n" + b.String() + warnings
	if len(cfg.Receiver.Approvers) == 0 && slices.ContainsFunc(advice, func(a Advice) bool { return a.Verdict == AskFirst }) {
		text += "# Only receiver.approvers can approve a proposed action, and there are none yet.\n"
	}
	for _, c := range cfg.Clusters {
		if c.Mode != config.Act {
			text += fmt.Sprintf("# Cluster %s has the mode %s, which limits every policy.\n", c.Name, c.Mode)
		}
	}
	return text
}

// ConfigNote introduces Config.
func (r Report) ConfigNote() string {
	if strings.HasPrefix(r.Config, "#") {
		return "It changes no line of hypervigil.yml, but note this:"
	}
	return "To follow it, merge these lines into hypervigil.yml:"
}

// actsDespite is a comment for each action that runs without an approval, although a case under this policy speaks against it.
func actsDespite(name string, p *config.Policy, advice []Advice) (lines string) {
	for _, a := range advice {
		for _, rung := range slices.Sorted(maps.Keys(a.rungs[name])) {
			if a.rungs[name][rung] && p.ModeOf(rung) == config.Act && slices.Contains(p.Ladder(string(a.Fault)), rung) {
				lines += fmt.Sprintf("# %s: a case speaks against %s, which policy %q allows.\n", a.Title, rung, name) +
					fmt.Sprintf("# With \"%s: propose\" under its rungs, Hypervigil asks first, for every kind of fault.\n", rung)
			}
		}
	}
	return lines
}

func policyLines(name string, p *config.Policy, advice []Advice) string {
	modes, why, allowed := map[string]config.Mode{}, map[string][]string{}, map[string]bool{}
	for _, verdict := range []Verdict{Allow, AskFirst} {
		for _, a := range advice {
			for rung := range a.rungs[name] {
				switch {
				case a.Verdict != verdict:
				case verdict == Allow:
					modes[rung], why[rung], allowed[string(a.Fault)] = config.Act, append(why[rung], a.Title), true
				case modes[rung] != config.Act && p.ModeOf(rung) != config.Act:
					modes[rung], why[rung] = config.Propose, append(why[rung], a.Title)
				}
			}
		}
	}
	var rungs, ladders string
	for _, rung := range slices.Sorted(maps.Keys(modes)) {
		if modes[rung] != p.ModeOf(rung) {
			rungs += fmt.Sprintf("        %s: %s # %s\n", rung, modes[rung], strings.Join(why[rung], "; "))
		}
	}
	for _, a := range advice {
		ladder := p.Ladder(string(a.Fault))
		unjustified := func(rung string) bool { return modes[rung] == config.Act && p.ModeOf(rung) != config.Act }
		if n := slices.IndexFunc(ladder, unjustified); n >= 0 && !allowed[string(a.Fault)] {
			ladders += fmt.Sprintf("        %s: [%s] # %s: %s would run without an approval\n", a.Fault, strings.Join(ladder[:n], ", "), a.Title, ladder[n])
		}
	}
	if rungs != "" {
		rungs = "      rungs:\n" + rungs
	}
	if ladders != "" {
		ladders = "      ladders:\n" + ladders
	}
	return rungs + ladders
}
