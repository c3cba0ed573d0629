// Package experiment runs the demo and the drill: it plays scenarios, compares the lab's counters with what is expected, and writes a
// report.
//
//	o := experiment.Flags(command)
//	err := o.Run(ctx, os.Stdout)
//
// On the real clock it runs the real programs (internal/lab/stack). In virtual time it runs only Step, the safety checks and a ledger in
// memory over the lab's model (internal/lab/simulate), without waiting. Configurations without Hypervigil use the lab alone. On both
// clocks, the durations of boots, moves and service starts are parameters of the profile.
package experiment

import (
	"cmp"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/rules"
)

// DefaultDelays are the times of WinRM and WMI on the real clock, unless others are chosen.
const DefaultDelays = "ordinary"

// delaysFlag adds the flag for them.
func delaysFlag(c *kingpin.CmdClause) *kingpin.FlagClause {
	return c.Flag("delays", "Times of WinRM and WMI in real time: "+meter.Syntax+".").Default(DefaultDelays)
}

// parseDelays returns the delays of such a flag.
func parseDelays(text string) (meter.Delays, error) { return meter.Parse(cmp.Or(text, DefaultDelays)) }

// setting is one trial that is to be played.
type setting struct {
	Scenario      drill.Scenario
	Configuration string
	Era           string
	Clock         string
	Profile       model.Profile
	Repetition    int // from 1
	// Expected is nil where a scenario of the user's expects nothing.
	Expected *drill.Expected

	// measured leaves every limit at production's value, and lets several trials run at once.
	measured bool
	// toCommand ends the trial with the first command. No transactions run in it.
	toCommand bool
	// otherVictim is a VM that another trial follows at the same time. This trial ignores its incidents.
	otherVictim string
	// patient waits for the expected outcome. A late answer can block an incident, and Hypervigil goes on when answers are in time again.
	patient bool
	// On the real clock:
	speed  rules.Speed // of Prometheus; fast where empty
	delays string      // of WinRM and WMI, for meter.Parse; DefaultDelays where empty
	seed   uint64      // of the lab
	// cluster, if set, changes the scenario's cluster.
	cluster func(model.Spec) model.Spec

	// actor is someone else than our receiver who moves the victim; name is what the report calls him.
	actor func(*model.Model) time.Duration
	name  string
}

// describe says in which world a trial was played.
func (s setting) describe(t *drill.Trial, clock string) {
	ladder := "default"
	if s.Scenario.Policy != drill.DefaultPolicy {
		ladder = s.Scenario.Policy
	}
	if s.Configuration != drill.MonitoredHostCluster {
		ladder = ""
	}
	if s.name != "" {
		ladder = s.name
	}
	t.Configuration, t.Scenario, t.Title, t.Class = s.Configuration, s.Scenario.Name, s.Scenario.Title, s.Scenario.Class
	t.Era, t.Clock, t.Repetition, t.Ladder = s.Era, clock, s.Repetition, ladder
}
