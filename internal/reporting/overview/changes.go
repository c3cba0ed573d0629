package overview

import (
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// Change is something that discovery has found in a cluster.
type Change struct {
	Cluster string            `json:"cluster"`
	Kind    config.ChangeKind `json:"kind"`
	Title   string            `json:"title"`
	Text    string            `json:"text"`
	Since   time.Time         `json:"since"`
	// Warning is set if Hypervigil protects less than hypervigil.yml asks for.
	Warning bool `json:"warning,omitempty"`
	// Command writes the change into hypervigil.yml; empty if there is nothing to write.
	Command string `json:"command,omitempty"`
}

// Discovery is what the process knows about its discovery.
type Discovery struct {
	// Update is the command that brings hypervigil.yml up to date.
	Update   string
	Failures []DiscoveryFailure
}

// DiscoveryFailure says why a cluster is not followed.
type DiscoveryFailure struct {
	Cluster, Error string
	Since          time.Time
}

// DiscoveryFails is the kind of a DiscoveryFailure among the changes.
const DiscoveryFails config.ChangeKind = "discovery_fails"

// HowToUpdate introduces Change.Command.
var HowToUpdate = `To update hypervigil.yml with all changes, run this command, and then "` + reloadCommand + `":`

// reloadCommand ends each advice to change hypervigil.yml.
var reloadCommand = display.Program + " reload"

// Changes lists what discovery has found: warnings first, and then the newest. A change that leaves nothing to do is listed for a day.
func Changes(cfg *config.Config, d Discovery, now time.Time) []Change {
	var list []Change
	for _, f := range d.Failures {
		list = append(list, Change{
			Cluster: f.Cluster, Kind: DiscoveryFails, Since: f.Since, Warning: true, Title: "Hypervigil cannot follow the changes of " + f.Cluster,
			Text: "It keeps monitoring the last list of VMs. The error: " + f.Error,
		})
	}
	for _, cluster := range cfg.Clusters {
		if cluster.Discovery == nil {
			continue
		}
		for _, found := range cluster.Discovery.Changes {
			c := describeChange(found, TermsOf(cluster.RunsOn))
			c.Cluster = cluster.Name
			switch {
			case outdatesFile(found):
				c.Command = d.Update
			case found.Kind == config.Unreadable, found.Kind == config.Skipped:
			case now.Sub(found.Since) > endedFor:
				continue
			}
			list = append(list, c)
		}
	}
	slices.SortStableFunc(list, func(a, b Change) int { return b.Since.Compare(a.Since) })
	slices.SortStableFunc(list, func(a, b Change) int { return a.rank() - b.rank() })
	return list
}

// addChanges adds what discovery has found. A healthy headline must not say that no action is needed above a warning.
func (o *Overview) addChanges(list []Change) {
	o.Changes = list
	if len(list) > 0 && list[0].Warning && o.Headline.State == Healthy {
		o.Headline.Text = strings.Replace(o.Headline.Text, "No action needed.", list[0].Title+".", 1)
	}
}

func (c Change) rank() int {
	switch {
	case c.Warning:
		return 0
	case c.Kind == config.Skipped:
		return 2
	}
	return 1
}

// UpdateCommand returns the command that the changes share; empty if none has one.
func UpdateCommand(changes []Change) string {
	for _, c := range changes {
		if c.Command != "" {
			return c.Command
		}
	}
	return ""
}

func outdatesFile(c config.Change) bool {
	isNew := c.Kind == config.Added || c.Kind == config.NodeAdded
	return isNew || (c.Listed && c.Kind != config.Returned)
}

func describeChange(c config.Change, terms Terms) Change {
	name := strings.TrimSuffix(c.Name+`\`+c.Instance, `\`)
	node := Upper(terms.Node) + " " + name
	exclude := "To leave it out, add " + strings.TrimSuffix(c.Name+"/"+c.Instance, "/") + " to discovery.exclude."
	keeps := "It keeps its policy, pauses, windows and history, and the name " + name + " in Hypervigil."
	gone := "Hypervigil no longer monitors it."
	if c.Listed {
		gone += " If that is intended, update hypervigil.yml, which still lists it."
	}
	out := Change{Kind: c.Kind, Since: c.Since}
	say := func(title, text string) Change {
		out.Title = title
		out.Text = text
		return out
	}
	switch c.Kind {
	case config.Added:
		adopt := "To allow recovery, update hypervigil.yml, and give the VM a policy there. "
		if c.Instance != "" {
			adopt = "Once you update hypervigil.yml, the policy of " + c.Name + " applies to it. "
		}
		return say(name+" is new", "Hypervigil monitors it, and sends it no command. "+adopt+exclude)
	case config.Removed:
		out.Warning = c.Listed
		if c.Instance != "" {
			return say(name+" is no longer installed", gone)
		}
		return say(name+" has left the "+terms.Cluster, gone)
	case config.Returned:
		return say(name+" is back in the "+terms.Cluster, "Hypervigil monitors it again.")
	case config.Renamed:
		return say(name+" is now "+c.Detail, keeps)
	case config.RoleRenamed:
		return say("The clustered role of "+name+" is now "+c.Detail, keeps)
	case config.Replaced:
		out.Warning = true
		return say(name+" has a new ID, and is only observed", "It may have been restored from a backup, or be another machine. "+
			"To let its policy apply again, give it the id "+c.Detail+" in hypervigil.yml, and run "+reloadCommand+". "+
			"An update leaves it observed.")
	case config.Readdressed:
		return say(name+" has the new address "+c.Detail, "Hypervigil monitors it there. Its policy stays.")
	case config.Unreadable, config.Skipped:
		return say(name+" is not monitored", "Hypervigil skips VMs and instances if "+strings.TrimSuffix(c.Detail, ".")+
			". It tries again at least once a day. "+exclude)
	case config.NodeAdded:
		return say(node+" has joined the "+terms.Cluster, "Hypervigil monitors it at "+c.Detail+".")
	case config.NodeRemoved:
		return say(node+" has left the "+terms.Cluster, gone)
	case config.NodeRenamed:
		return say(node+" is now "+c.Detail, "Hypervigil monitors it under the new name. Its maintenance windows still apply.")
	case config.NodeReaddressed:
		return say(node+" has the new address "+c.Detail, "Hypervigil monitors it there.")
	}
	return out
}
