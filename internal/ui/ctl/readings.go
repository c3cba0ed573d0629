package ctl

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// addReadings adds "readings". With it, a runbook needs no PromQL.
func (l *commandLine) addReadings(ctx context.Context) {
	c := l.receiver.flags(l.app.Command("readings", "Show what is wrong in the newest readings of a machine: what Hypervigil cannot read, "+
		"and which databases, services and checks fail. Hypervigil repeats each failed reading to show its exact error, "+
		"which can take some seconds. With the separate programs, query your Prometheus instead."))
	l.format.flag(c)
	name := c.Arg("name", "Machine or host, or a failover cluster.").HintAction(l.receiver.vmHints(ctx)).Required().String()
	examples(c, "readings SQL01")
	l.withReceiver(c, func(a *api) error {
		all, err := a.readings(ctx, *name)
		if err != nil {
			return err
		}
		if l.format.json {
			return writeJSON(l.stdout, all)
		}
		return writeTargetReadings(l.stdout, all)
	})
}

// targetReadings is what is wrong with one target: a SQL Server, a machine's Windows, a host or a cluster.
type targetReadings struct {
	Target   string    `json:"target"`
	ReadAt   time.Time `json:"read_at,omitzero"` // of the newest reading
	Problems []string  `json:"problems,omitempty"`
	Errors   []string  `json:"errors,omitempty"`  // of the failed readings, when they were repeated
	Pending  []string  `json:"pending,omitempty"` // readings that have not run yet
}

// scrape is the regular reading of one target with one module (prometheus.io, "HTTP API", targets).
type scrape struct {
	Labels     map[string]string `json:"labels"`
	URL        string            `json:"scrapeUrl"`
	LastScrape time.Time         `json:"lastScrape"`
	LastError  string            `json:"lastError"`
}

// subject returns the machine, the host or else the cluster that is read. It has no name if Hypervigil reads itself.
func (s scrape) subject() evidence.VM {
	return evidence.VM{Cluster: s.Labels["cluster"], Name: cmp.Or(s.Labels["vm"], s.Labels["node"], s.Labels["cluster"])}
}

// below returns a client of a part of the one program, such as config.PrometheusPath.
func (a *api) below(path string) *api {
	client := *a
	client.base = a.base.JoinPath(path)
	return &client
}

// readings returns what is wrong with each target of a machine, a host or a cluster.
func (a *api) readings(ctx context.Context, name string) ([]targetReadings, error) {
	byTarget, err := a.scrapesOf(ctx, name)
	if err != nil {
		return nil, err
	}
	var all []targetReadings
	for _, target := range slices.Sorted(maps.Keys(byTarget)) {
		found, err := a.readingsOfTarget(ctx, target, byTarget[target])
		if err != nil {
			return nil, fmt.Errorf("query the readings of %s: %w", target, err)
		}
		all = append(all, found)
	}
	return all, nil
}

// scrapesOf returns the scrapes of everything with this name, by target.
func (a *api) scrapesOf(ctx context.Context, name string) (map[string][]scrape, error) {
	var answer struct {
		Data struct {
			Scrapes []scrape `json:"activeTargets"`
		} `json:"data"`
	}
	_, err := a.below(config.PrometheusPath).get(ctx, &answer, "targets")
	if isNotFound(err) {
		return nil, fmt.Errorf(`%s has no readings, which only "hypervigil serve" keeps; with the separate programs, `+
			"use the query at the end of the alert's runbook", a.base.Host)
	}
	if err != nil {
		return nil, err
	}
	byTarget := map[string][]scrape{}
	known := map[string]bool{}
	for _, s := range answer.Data.Scrapes {
		subject := s.subject()
		if subject.Name == "" {
			continue
		}
		known[subject.Name] = true
		if hasName(subject, name) {
			target := s.Labels["instance"]
			byTarget[target] = append(byTarget[target], s)
		}
	}
	if len(byTarget) > 0 {
		return byTarget, nil
	}
	advice := "to list the machines, run: " + program + " status --all"
	near := nearest(name, slices.Sorted(maps.Keys(known)))
	if len(near) > 0 {
		advice = "did you mean " + strings.Join(near, " or ") + "?"
	}
	return nil, fmt.Errorf("no readings of %q found; %s", name, advice)
}

func (a *api) readingsOfTarget(ctx context.Context, target string, scrapes []scrape) (targetReadings, error) {
	problems, failedJobs, err := a.problemsOf(ctx, target)
	if err != nil {
		return targetReadings{}, err
	}
	found := targetReadings{Target: target, Problems: problems}
	var failed []scrape
	for _, s := range scrapes {
		if s.LastScrape.After(found.ReadAt) {
			found.ReadAt = s.LastScrape
		}
		if s.LastScrape.IsZero() {
			found.Pending = append(found.Pending, s.Labels["job"])
		}
		if s.LastError != "" {
			found.Problems = append(found.Problems, "The reading "+s.Labels["job"]+" got lost inside Hypervigil: "+s.LastError)
		}
		if failedJobs[s.Labels["job"]] {
			failed = append(failed, s)
		}
	}
	slices.Sort(found.Pending)
	found.Errors = a.exactErrors(ctx, failed)
	return found, nil
}

func writeTargetReadings(w io.Writer, all []targetReadings) error {
	p := &printer{w: w}
	for _, r := range all {
		if r.ReadAt.IsZero() {
			p.line("%s was not read yet.", r.Target)
			continue
		}
		p.line("%s, as of %s", r.Target, timestamp(r.ReadAt))
		if len(r.Problems) == 0 {
			p.line("  No reading or check has failed.")
		}
		if len(r.Pending) > 0 {
			p.prose("  Not read yet: ", strings.Join(r.Pending, ", "))
		}
		for _, problem := range r.Problems {
			p.prose("  - ", dotted(problem))
		}
		for _, text := range r.Errors {
			p.prose("  Error: ", text)
		}
	}
	return p.err
}
