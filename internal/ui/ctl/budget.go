package ctl

import (
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/budget"
)

// addBudget adds "preflight budget". The name is a parameter, because the command also keeps its earlier name (addEarlierNames).
func (l *commandLine) addBudget(name string) {
	c := l.app.Command(name, "Estimate the time from a fault to the first recovery command (best, typical and worst case), step by step, "+
		"from the configuration files of Prometheus and Alertmanager.")
	file := configFlag(c).String()
	prometheus := c.Flag("prometheus", "Path of prometheus.yml. Its rule_files and scrape_config_files are read, too. "+
		"Default: the one in this folder, or else in /etc/prometheus.").
		Default(localOrInstalled(filepath.Join(config.Here().Prometheus, "prometheus.yml"))).PlaceHolder("FILE").String()
	alertmanager := c.Flag("alertmanager", "Path of alertmanager.yml. Default: as for --prometheus.").
		Default(localOrInstalled(filepath.Join(config.Here().Alertmanager, "alertmanager.yml"))).PlaceHolder("FILE").String()
	policy := c.Flag("policy", "Policy in hypervigil.yml, which sets the waiting times.").Default(config.StandardPolicy).String()
	// The defaults are Windows Server 2016's: SameSubnetDelay 1 s, SameSubnetThreshold 10, ResiliencyDefaultPeriod 240 s.
	delay := c.Flag("cluster.heartbeat-delay", "A failover cluster's SameSubnetDelay.").Default("1s").Duration()
	threshold := c.Flag("cluster.heartbeat-threshold", "A failover cluster's SameSubnetThreshold: a node counts as down after this "+
		"number of missed heartbeats.").Default("10").Uint32()
	resiliency := c.Flag("cluster.resiliency", "A failover cluster's ResiliencyDefaultPeriod.").Default("240s").Duration()
	guest := c.Flag("guest.heartbeat", "How long a host still reports the heartbeat of a crashed guest as OK. Microsoft does not document "+
		"this time; the default is an assumption.").Default("10s").Duration()
	l.format.flag(c)
	examples(c, "preflight budget --policy standard")
	l.run[c.FullCommand()] = func() error {
		cfg, err := config.Load(*file)
		if err != nil {
			return err
		}
		chosen, ok := cfg.Receiver.Policies[*policy]
		if !ok {
			return fmt.Errorf("--policy %[2]s: no such policy in %[1]s", *file, *policy)
		}
		sources, err := readBudgetSources(*prometheus, *alertmanager)
		if err != nil {
			return err
		}
		sources.Modules = cfg.Exporter.Modules
		chain, err := budget.Read(sources)
		if err != nil {
			return err
		}
		classes, err := chain.Estimate(budget.Parameters{
			Policy: chosen, Layer: cfg.HighestLayer(), GuestHeartbeat: *guest,
			Info: wmi.Info{SameSubnetDelay: *delay, SameSubnetThreshold: *threshold, ResiliencyDefaultPeriod: *resiliency},
		})
		if err != nil {
			return err
		}
		if l.format.json {
			return writeJSON(l.stdout, classes)
		}
		return printBudget(l.stdout, classes)
	}
}

// readBudgetSources reads prometheus.yml, alertmanager.yml and the files that prometheus.yml includes.
func readBudgetSources(prometheus, alertmanager string) (sources budget.Sources, err error) {
	if sources.Prometheus, err = readYAML(prometheus); err != nil {
		return sources, err
	}
	if sources.Alertmanager, err = readYAML(alertmanager); err != nil {
		return sources, err
	}
	var includes struct {
		RuleFiles         []string `yaml:"rule_files"`
		ScrapeConfigFiles []string `yaml:"scrape_config_files"`
	}
	if err := yaml.Unmarshal(sources.Prometheus, &includes); err != nil {
		return sources, fmt.Errorf("%s: %w", prometheus, err)
	}
	if sources.Scrapes, err = readIncluded(prometheus, "scrape_config_files", includes.ScrapeConfigFiles); err != nil {
		return sources, err
	}
	if sources.Rules, err = readIncluded(prometheus, "rule_files", includes.RuleFiles); err != nil {
		return sources, err
	}
	if len(sources.Rules) == 0 {
		return sources, errors.New(prometheus + ": no file matches rule_files")
	}
	return sources, nil
}

// readIncluded reads the files that match the patterns of one key in prometheus.yml, and returns their content by path. A relative
// pattern starts at the folder of prometheus.yml.
func readIncluded(prometheus, key string, patterns []string) (map[string][]byte, error) {
	all := map[string][]byte{}
	for _, pattern := range patterns {
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(filepath.Dir(prometheus), pattern)
		}
		files, err := filepath.Glob(pattern)
		if err != nil {
			return nil, fmt.Errorf("%s: %s %q: %w", prometheus, key, pattern, err)
		}
		for _, file := range files {
			content, err := readYAML(file)
			if err != nil {
				return nil, err
			}
			all[file] = content
		}
	}
	return all, nil
}

// printBudget writes a table for each fault class.
func printBudget(w io.Writer, classes []budget.Class) error {
	slices.SortStableFunc(classes, func(a, b budget.Class) int { return overview.OftenFirst(a.Fault, b.Fault) })
	for n, class := range classes {
		if n > 0 {
			fmt.Fprintln(w)
		}
		fault := string(class.Fault)
		if class.Stealth {
			fault += " (firewall drops connections)"
		}
		fmt.Fprintf(w, "Fault %s, alert %s\n", fault, class.Alert)
		if len(class.Stages) > 0 {
			if err := table(w, budgetRows(class)); err != nil {
				return err
			}
		}
		for _, note := range class.Notes {
			fmt.Fprintf(w, "  Note: %s.\n", note)
		}
	}
	out := &printer{w: w}
	out.line("")
	out.prose("", fmt.Sprintf("Alertmanager can wait for group_interval (%s) instead of group_wait if another alert of the same group fires, "+
		"or has fired within the last 15 min.", display.Duration(classes[0].Again)))
	return out.err
}

// budgetRows returns the table of one fault class: a row for each step, and the total.
func budgetRows(class budget.Class) [][]string {
	rows := [][]string{{"  STEP", "BEST", "TYPICAL", "WORST", "SHARE", "DETAILS"}}
	for _, stage := range class.Stages {
		why := stage.Why
		if stage.FromParameter {
			why += " (assumed)"
		}
		share := "-"
		if class.Total.Typical > 0 {
			share = fmt.Sprintf("%.0f %%", 100*float64(stage.Typical)/float64(class.Total.Typical))
		}
		rows = append(rows, budgetRow(stepName(stage.Name), stage.Span, share, why))
	}
	return append(rows, budgetRow("total", class.Total, "", ""))
}

func budgetRow(name string, s budget.Span, share, why string) []string {
	return []string{"  " + name, display.Duration(s.Best), display.Duration(s.Typical), display.Duration(s.Worst), share, why}
}

// stepName returns the words that people read for a step. The JSON keeps its released names.
func stepName(stage string) string {
	switch stage {
	case "guards":
		return "safety checks"
	case "evidence":
		return "diagnostics"
	case "re-validation":
		return "final check"
	}
	return stage
}
