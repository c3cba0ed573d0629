package checkup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// Size says how much was read.
func (r *Report) Size() string {
	size := display.Plural(len(r.Servers), "SQL Server")
	host := strings.ToLower(r.Words().Host)
	if host != "" {
		size = display.Plural(r.Nodes, host) + ", " + display.Plural(r.VMs, "VM") + ", " + size
	}
	if len(r.Unseen) > 0 {
		size += ". " + display.Plural(len(r.Unseen), "VM") + " could not be read"
	}
	return size
}

// Columns are the headings for the values of Server.Facts.
func Columns() []string {
	return []string{"Version", "State", "Databases", "Oldest backup", "Oldest CHECKDB"}
}

// Facts are what a table shows of a SQL Server at a time.
func (s Server) Facts(at time.Time) []string {
	if s.Databases == 0 {
		return []string{cmp.Or(s.Version, "?"), s.State, "?", "?", "?"}
	}
	ago := func(t *time.Time) string {
		if t == nil {
			return "never"
		}
		return days(at.Sub(*t)) + " ago"
	}
	return []string{cmp.Or(s.Version, "?"), s.State, fmt.Sprint(s.Databases), ago(s.Backup), ago(s.Check)}
}

// Words are the texts that differ between the layers, for a reader who does not know Hypervigil.
type Words struct {
	Host                            string // the heading for Server.Node; empty without hosts
	WhereToRun, Forecast, Unchanged string
	approval                        string   // ends the verdict about the recoveries
	failedCheck                     string   // the check that reports a failed VM
	replaced                        []string // pairs of a text about a VM and its replacement
}

const (
	runOn     = "Unless a fix says otherwise, run its commands in PowerShell on "
	asService = "Hypervigil can also run as a service that restarts "
	forecast  = "a failed SQL Server. This part only says whether that would work."
)

var layerWords = config.ByLayer[Words]{
	Cluster: Words{
		Host: "Node", WhereToRun: runOn + "a working node.", Forecast: asService + "or moves " + forecast,
		Unchanged: "Nothing was changed in the cluster.", failedCheck: "VMFailed",
	},
	Host: Words{
		Host: "Host", WhereToRun: runOn + "the host.", Forecast: asService + forecast,
		Unchanged: "Nothing was changed.", failedCheck: "VMFilesLost",
	},
	Windows: Words{
		WhereToRun: runOn + "the machine.", Unchanged: "Nothing was changed.",
		Forecast: asService + forecast +
			" If this machine runs on Hyper-V, name its host instead. Hypervigil can then also reset a dead Windows.",
		approval: " By default, it asks you before it ends a SQL Server that hangs.",
		replaced: []string{
			"In the VM", "On the machine", "in the VM", "on the machine", "its VM", "its machine",
			"the virtual disk", "the disk", " Both work while the VM runs.", "", "some guests", "some SQL Servers",
			"the guest operator", "the operator", "in the guest", "on the machine", "the guest", "the machine",
		},
	},
}

// Words returns those of the report's layer.
func (r *Report) Words() Words { return layerWords.For(r.RunsOn) }

// Verdict is what applies to some SQL Servers if a fault occurs.
type Verdict struct {
	Title   string
	Servers []string // empty if it applies to all
	Why     []string
	Fix     string
}

// Recoverable says from which faults Hypervigil could recover the SQL Servers, and why not from the others.
func (r *Report) Recoverable() []Verdict {
	var unknown []string
	var ready, probably []Verdict
	var gaps []*gap
	for _, s := range r.Servers {
		switch {
		case len(s.Recovery) == 0:
			unknown = append(unknown, s.Name)
		case s.hasObstacle():
			gaps = addGaps(gaps, s)
		case s.unproven() != "":
			probably = addVerdict(probably, "Probably", s, s.Name+": "+s.unproven()+".")
		default:
			ready = addVerdict(ready, "Yes", s)
		}
	}
	unknown = append(unknown, r.Unseen...)
	slices.Sort(unknown)
	allReady := len(ready) == 1 && len(ready[0].Servers) == len(r.Servers) && len(unknown) == 0
	if allReady {
		ready[0].Servers = nil
	}
	list := append(ready, probably...)
	for _, g := range gaps {
		g.Title = "No recovery if " + faults(g.faults) + ". " + g.Title
		g.Why = firstReasons(g.Why)
		list = append(list, g.Verdict)
	}
	if len(unknown) > 0 {
		list = append(list, Verdict{Title: "Unknown until the problems above are fixed.", Servers: unknown})
	}
	return list
}

// addVerdict adds a SQL Server to the verdict about all faults of its layer.
func addVerdict(list []Verdict, answer string, s Server, why ...string) []Verdict {
	var possible []string
	for _, f := range Faults() {
		if s.RunsOn.Has(config.FaultLayer(f.Fault)) {
			possible = append(possible, f.Fault)
		}
	}
	title := answer + ", if " + faults(possible) + "." + layerWords.For(s.RunsOn).approval
	n := slices.IndexFunc(list, func(v Verdict) bool { return v.Title == title })
	if n < 0 {
		n = len(list)
		list = append(list, Verdict{Title: title})
	}
	list[n].Servers = append(list[n].Servers, s.Name)
	list[n].Why = firstReasons(append(list[n].Why, why...))
	return list
}

// firstReasons returns as many reasons as a verdict shows.
func firstReasons(reasons []string) []string {
	const examples = 2
	return reasons[:min(len(reasons), examples)]
}

func (s Server) hasObstacle() bool {
	return slices.ContainsFunc(s.Recovery, func(r Recovery) bool { return len(r.Missing) > 0 })
}

// unproven returns the first thing that could not be found out about the recoveries; empty if there is none.
func (s Server) unproven() string {
	for _, r := range s.Recovery {
		if r.Unproven != "" {
			return r.Unproven
		}
	}
	return ""
}

// gap is one obstacle, with all SQL Servers and faults that it concerns.
type gap struct {
	Verdict
	faults, details []string
}

// addGaps adds the obstacles of a SQL Server to the gaps with the same title.
func addGaps(gaps []*gap, s Server) []*gap {
	for _, recovery := range s.Recovery {
		for _, obstacle := range recovery.Missing {
			n := slices.IndexFunc(gaps, func(g *gap) bool { return g.Title == obstacle.Title })
			if n < 0 {
				n = len(gaps)
				gaps = append(gaps, &gap{Verdict: Verdict{Title: obstacle.Title, Fix: sentence(obstacle.Fix)}})
			}
			g := gaps[n]
			g.faults = append(g.faults, recovery.Fault)
			if !slices.Contains(g.Servers, s.Name) {
				g.Servers = append(g.Servers, s.Name)
			}
			if !slices.Contains(g.details, obstacle.Detail) {
				g.details = append(g.details, obstacle.Detail)
				g.Why = append(g.Why, s.Name+": "+obstacle.Detail+".")
			}
		}
	}
	return gaps
}

// faults lists some faults for a sentence, such as "SQL Server hangs or the node fails".
func faults(which []string) string {
	var list []string
	for _, f := range Faults() {
		if slices.Contains(which, f.Fault) {
			list = append(list, f.Text)
		}
	}
	if n := len(list) - 1; n > 0 {
		return strings.Join(list[:n], ", ") + " or " + list[n]
	}
	return strings.Join(list, "")
}

// Conclusion counts the problems.
func (r *Report) Conclusion() string {
	if len(r.Findings) == 0 && len(r.Unread) > 0 {
		return "No problems found, but not everything was checked."
	}
	if len(r.Findings) == 0 {
		return "No problems found."
	}
	var counts []string
	for _, u := range finding.Urgencies() {
		if n := r.Count(u); n > 0 {
			counts = append(counts, fmt.Sprintf("%s: %d", strings.ToLower(u.Title()), n))
		}
	}
	text := fmt.Sprintf("%s (%s).", display.Plural(len(r.Findings), "problem"), strings.Join(counts, ", "))
	if len(r.Unread) > 0 {
		text += " Not everything was checked."
	}
	return text
}

// Begin says what to do first; empty without findings.
func (r *Report) Begin() string {
	if len(r.Findings) == 0 {
		return ""
	}
	first := r.Findings[0]
	if len(first.Locations) == 0 {
		return "Begin with this: " + first.Title
	}
	var names []string
	for _, p := range first.Locations {
		names = append(names, p.Name)
	}
	return "Begin with " + finding.List(names, 1) + ". " + first.Title
}

// replacerFor puts texts about a VM into the words of a layer.
func replacerFor(layer config.Layer) *strings.Replacer {
	return strings.NewReplacer(layerWords.For(layer).replaced...)
}
