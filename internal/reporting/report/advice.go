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

	// rungs has an entry for each action with any evidence: first by the name of the policy, and then by that of the action.
	rungs map[string]map[string]rungEvidence
}

// rungEvidence is what the incidents say about one action under one policy.
type rungEvidence struct {
	against bool // at least one incident speaks against the action
}

// advise returns the advice for each fault class that happened or that has an action, and the lines for hypervigil.yml.
func advise(cfg *config.Config, outages []Outage) ([]Advice, string) {
	// An incident has several outages if it affects several subjects, or if the receiver restarted.
	// Only the outage that best shows how the incident ended is counted.
	byIncident := map[string]*Outage{}
	for n, o := range outages {
		if o.Incident != "" && o.showsEndBetter(byIncident[o.Incident]) {
			byIncident[o.Incident] = &outages[n]
		}
	}
	possible := possibleFaults(cfg)
	list := []Advice{}
	for _, c := range guard.Classes() {
		a := Advice{Fault: c.Fault, Title: titleOf(&c), rungs: map[string]map[string]rungEvidence{}}
		for _, o := range byIncident {
			onPurpose := o.State == history.Stopped || o.State == history.Maintenance
			if o.Fault == c.Fault && !onPurpose {
				a.add(cfg, o)
			}
		}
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

func titleOf(c *guard.FaultClass) string {
	what := "SQL Server"
	if c.Fault.OfService() {
		what = "another service"
	}
	title := strings.ReplaceAll(c.Fails, "%s", what)
	if title == "" {
		return ""
	}
	return strings.ToUpper(title[:1]) + title[1:]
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
	case o.Result != Limited && o.record.Confirmed():
		a.Confirmed++
	default:
		a.Other++
		return
	}
	if vm := cfg.VirtualMachine(o.Cluster, o.VM); vm != nil {
		if a.rungs[vm.Policy] == nil {
			a.rungs[vm.Policy] = map[string]rungEvidence{}
		}
		rung := string(o.Plan.Rung)
		against := o.Result == Failed || o.Result == Rejected || o.Result == Needless
		earlier := a.rungs[vm.Policy][rung]
		a.rungs[vm.Policy][rung] = rungEvidence{against: earlier.against || against}
	}
}

// conclude sets Verdict and Reason from the counts. Allow needs at least minCases incidents for the action, and none against it.
func (a *Advice) conclude() {
	good := a.Helped + a.Confirmed
	bad := a.Needless + a.Failed + a.Rejected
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
	case good >= minCases && bad == 0:
		a.Verdict = Allow
	case bad > 0:
		a.Verdict = AskFirst
	case good > 0:
		a.Verdict = AskFirst
		parts = append(parts, fmt.Sprintf("Allow needs %d cases.", minCases))
	case a.Other > 0:
		a.Verdict = NoEvidence
		parts = []string{display.Plural(a.Other, "incident") + " had no planned action, or no known end."}
	default:
		a.Verdict = NoEvidence
		parts = []string{"The month had no such incident."}
	}
	a.Reason = strings.Join(parts, " ")
}

// configLines returns the YAML that changes the policies under which the evidence was gathered. It never takes back an action that
// already has the mode act, and only warns about it in a comment.
//
// A policy gives a mode to an action, not to a fault. So allowing an action for one fault would allow it for all. The lines therefore
// also shorten the ladders of the faults whose evidence does not justify the action.
func configLines(cfg *config.Config, advice []Advice) string {
	var b strings.Builder
	warnings := ""
	for _, name := range slices.Sorted(maps.Keys(cfg.Receiver.Policies)) {
		warnings += policyWarnings(name, cfg.Receiver.Policies[name], advice)
		if lines := policyLines(name, cfg.Receiver.Policies[name], advice); lines != "" {
			fmt.Fprintf(&b, "    %q:\n%s", name, lines)
		}
	}
	if b.Len() == 0 {
		return warnings
	}
	text := "receiver:\n  policies:\n" + b.String() + warnings
	if len(cfg.ApproverNames()) == 0 && slices.ContainsFunc(advice, func(a Advice) bool { return a.Verdict == AskFirst }) {
		text += "# Only receiver.approvers can approve a proposed action, and there are none yet.\n"
	}
	for _, c := range cfg.Clusters {
		if c.Mode != config.Act {
			kind := overview.Upper(overview.TermsOf(c.RunsOn).Cluster)
			text += fmt.Sprintf("# %s %s has the mode %s, which limits every policy.\n", kind, c.Name, c.Mode)
		}
	}
	return text
}

// ConfigNote introduces Config.
func (r Report) ConfigNote() string {
	if strings.HasPrefix(r.Config, "#") { // the YAML has only comments
		return "It changes no line of hypervigil.yml, but note this:"
	}
	return "To follow it, merge these lines into hypervigil.yml:"
}

// policyWarnings is a comment for each action that runs without an approval, although a case under this policy speaks against it.
func policyWarnings(name string, p *config.Policy, advice []Advice) (lines string) {
	for _, a := range advice {
		for _, rung := range slices.Sorted(maps.Keys(a.rungs[name])) {
			runsWithoutApproval := p.ModeOf(rung) == config.Act && slices.Contains(p.Ladder(string(a.Fault)), rung)
			if a.rungs[name][rung].against && runsWithoutApproval {
				lines += fmt.Sprintf("# %s: a case speaks against %s, which policy %q allows.\n", a.Title, rung, name) +
					fmt.Sprintf("# With \"%s: propose\" under its rungs, Hypervigil asks first, for every kind of fault.\n", rung)
			}
		}
	}
	return lines
}

// advisedModes returns the mode that the advice gives each action of a policy, with the titles of the faults that justify it.
// An action that one fault justifies is allowed, whatever the others say.
func advisedModes(name string, p *config.Policy, advice []Advice) (modes map[string]config.Mode, why map[string][]string) {
	modes = map[string]config.Mode{}
	why = map[string][]string{}
	for _, a := range advice {
		if a.Verdict != Allow {
			continue
		}
		for rung := range a.rungs[name] {
			modes[rung] = config.Act
			why[rung] = append(why[rung], a.Title)
		}
	}
	// This second pass must come after the first, because it skips the actions that the first has allowed.
	for _, a := range advice {
		if a.Verdict != AskFirst {
			continue
		}
		for rung := range a.rungs[name] {
			if modes[rung] != config.Act && p.ModeOf(rung) != config.Act {
				modes[rung] = config.Propose
				why[rung] = append(why[rung], a.Title)
			}
		}
	}
	return modes, why
}

// policyLines are the changes of one policy: the new modes, and the ladders that must lose an action because of them.
func policyLines(name string, p *config.Policy, advice []Advice) string {
	modes, why := advisedModes(name, p, advice)
	var rungs, ladders string
	for _, rung := range slices.Sorted(maps.Keys(modes)) {
		if modes[rung] != p.ModeOf(rung) {
			rungs += fmt.Sprintf("        %s: %s # %s\n", rung, modes[rung], strings.Join(why[rung], "; "))
		}
	}
	for _, a := range advice {
		ladder := p.Ladder(string(a.Fault))
		newlyAllowed := func(rung string) bool { return modes[rung] == config.Act && p.ModeOf(rung) != config.Act }
		justified := a.Verdict == Allow && len(a.rungs[name]) > 0
		if n := slices.IndexFunc(ladder, newlyAllowed); n >= 0 && !justified {
			kept := strings.Join(ladder[:n], ", ")
			ladders += fmt.Sprintf("        %s: [%s] # %s: %s would run without an approval\n", a.Fault, kept, a.Title, ladder[n])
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
