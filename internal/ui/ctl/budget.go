package ctl

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/alecthomas/kingpin/v2"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/budget"
)

// addBudget adds "preflight budget" under a name.
func addBudget(app *kingpin.Application, name string, commands map[string]func() error, stdout io.Writer, asked *format) {
	c := app.Command(name, "Estimate the time from a fault to the first recovery command (best, typical and worst case), step by step, "+
		"from the configuration files of Prometheus and Alertmanager.")
	file := configFlag(c).String()
	prometheus := c.Flag("prometheus", "Path of prometheus.yml. Its rule_files and scrape_config_files are read, too. "+
		"Default: the one in this folder, or else in /etc/prometheus.").
		Default(hereOr(filepath.Join(config.Here().Prometheus, "prometheus.yml"))).PlaceHolder("FILE").String()
	alertmanager := c.Flag("alertmanager", "Path of alertmanager.yml. Default: as for --prometheus.").
		Default(hereOr(filepath.Join(config.Here().Alertmanager, "alertmanager.yml"))).PlaceHolder("FILE").String()
	policy := c.Flag("policy", "Policy in hypervigil.yml, which sets the waiting times.").Default(config.StandardPolicy).String()
	// The defaults are Windows Server 2016's: SameSubnetDelay 1 s, SameSubnetThreshold 10, ResiliencyDefaultPeriod 240 s.
	delay := c.Flag("cluster.heartbeat-delay", "The cluster's SameSubnetDelay.").Default("1s").Duration()
	threshold := c.Flag("cluster.heartbeat-threshold", "The cluster's SameSubnetThreshold: a node counts as down after this number of "+
		"missed heartbeats.").Default("10").Uint32()
	resiliency := c.Flag("cluster.resiliency", "The cluster's ResiliencyDefaultPeriod.").Default("240s").Duration()
	guest := c.Flag("guest.heartbeat", "How long a host still reports the heartbeat of a crashed guest as OK. Microsoft does not document "+
		"this time; the default is an assumption.").Default("10s").Duration()
	asked.flag(c)
	examples(c, "preflight budget --policy standard")
	commands[c.FullCommand()] = func() error {
		cfg, err := config.Load(*file)
		if err != nil {
			return err
		}
		p, ok := cfg.Receiver.Policies[*policy]
		if !ok {
			return fmt.Errorf("--policy %[2]s: no such policy in %[1]s", *file, *policy)
		}
		sources, err := sourcesOf(*prometheus, *alertmanager)
		if err != nil {
			return err
		}
		sources.Modules = cfg.Exporter.Modules
		chain, err := budget.Read(sources)
		if err != nil {
			return err
		}
		classes, err := chain.Estimate(budget.Parameters{
			Policy: p, GuestHeartbeat: *guest,
			Info: wmi.Info{SameSubnetDelay: *delay, SameSubnetThreshold: *threshold, ResiliencyDefaultPeriod: *resiliency},
		})
		if err != nil {
			return err
		}
		if asked.json {
			e := json.NewEncoder(stdout)
			e.SetIndent("", "  ")
			return e.Encode(classes)
		}
		return printBudget(stdout, classes)
	}
}

// sourcesOf reads both files and the files that Prometheus includes.
func sourcesOf(prometheus, alertmanager string) (s budget.Sources, err error) {
	if s.Prometheus, err = readYAML(prometheus); err != nil {
		return s, err
	}
	if s.Alertmanager, err = readYAML(alertmanager); err != nil {
		return s, err
	}
	var f struct {
		RuleFiles         []string `yaml:"rule_files"`
		ScrapeConfigFiles []string `yaml:"scrape_config_files"`
	}
	if err := yaml.Unmarshal(s.Prometheus, &f); err != nil {
		return s, fmt.Errorf("%s: %w", prometheus, err)
	}
	if s.Scrapes, err = included(prometheus, "scrape_config_files", f.ScrapeConfigFiles); err != nil {
		return s, err
	}
	if s.Rules, err = included(prometheus, "rule_files", f.RuleFiles); err != nil {
		return s, err
	}
	if len(s.Rules) == 0 {
		return s, errors.New(prometheus + ": no file matches rule_files")
	}
	return s, nil
}

// included reads the files that a list of patterns in prometheus.yml names, relative to its folder.
func included(prometheus, list string, patterns []string) (map[string][]byte, error) {
	all := map[string][]byte{}
	for _, pattern := range patterns {
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(filepath.Dir(prometheus), pattern)
		}
		files, err := filepath.Glob(pattern)
		if err != nil {
			return nil, fmt.Errorf("%s: %s %q: %w", prometheus, list, pattern, err)
		}
		for _, file := range files {
			if all[file], err = readYAML(file); err != nil {
				return nil, err
			}
		}
	}
	return all, nil
}

// printBudget writes a table for each fault class.
func printBudget(w io.Writer, classes []budget.Class) error {
	slices.SortStableFunc(classes, func(a, b budget.Class) int { return overview.OftenFirst(a.Fault, b.Fault) })
	for n, c := range classes {
		if n > 0 {
			fmt.Fprintln(w)
		}
		of := string(c.Fault)
		if c.Stealth {
			of += " (firewall drops connections)"
		}
		fmt.Fprintf(w, "Fault %s, alert %s\n", of, c.Alert)
		rows := [][]string{{"  STEP", "BEST", "TYPICAL", "WORST", "SHARE", "DETAILS"}}
		row := func(name string, s budget.Span, share, why string) {
			rows = append(rows, []string{"  " + name, display.Duration(s.Best), display.Duration(s.Typical), display.Duration(s.Worst), share, why})
		}
		for _, s := range c.Stages {
			why := s.Why
			if s.FromParameter {
				why += " (assumed)"
			}
			share := "-"
			if c.Total.Typical > 0 {
				share = fmt.Sprintf("%.0f %%", 100*float64(s.Typical)/float64(c.Total.Typical))
			}
			row(stepName(s.Name), s.Span, share, why)
		}
		row("total", c.Total, "", "")
		if len(c.Stages) > 0 {
			if err := table(w, rows); err != nil {
				return err
			}
		}
		for _, note := range c.Notes {
			fmt.Fprintf(w, "  Note: %s.\n", note)
		}
	}
	out := &printer{w: w}
	out.line("")
	out.prose("", fmt.Sprintf("Alertmanager can wait for group_interval (%s) instead of group_wait if another alert of the same group fires, "+
		"or has fired within the last 15 min.", display.Duration(classes[0].Again)))
	return out.err
}

// stepName returns the words for a step whose name in the JSON is another.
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
