package preflight

import (
	"context"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/clients/promapi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/budget"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/rules"
)

const checkPrometheus = "prometheus"

// rule is a rule in a file for Prometheus.
type rule struct {
	Record      string            `yaml:"record"`
	Alert       string            `yaml:"alert"`
	Expr        string            `yaml:"expr"`
	For         model.Duration    `yaml:"for"`
	Keep        model.Duration    `yaml:"keep_firing_for"`
	Labels      map[string]string `yaml:"labels"`
	Annotations map[string]string `yaml:"annotations"`
}

// name is the name of the series or of the alert. A rule has only one of the two.
func (r rule) name() string { return r.Record + r.Alert }

// loadedRule is a rule as Prometheus has it (prometheus.io, "HTTP API", rules).
type loadedRule struct {
	Name        string            `json:"name"`
	Query       string            `json:"query"`
	Duration    float64           `json:"duration"` // seconds
	Keep        float64           `json:"keepFiringFor"`
	Labels      map[string]string `json:"labels"`
	Annotations map[string]string `json:"annotations"`
	LastError   string            `json:"lastError"`

	LastEvaluation time.Time `json:"lastEvaluation"`

	// Only vmalert has these two.
	Datasource  string  `json:"datasourceType"`
	VMAlertKeep float64 `json:"keep_firing_for"`
}

// prometheus checks whether Prometheus has the rules of this version, and whether it scrapes the exporter and the receiver.
func (c *checks) prometheus(ctx context.Context) {
	server := c.config.Receiver.Prometheus
	if server == nil {
		c.found.skip(Unchecked{checkPrometheus, "The rules and scrape jobs of Prometheus, because hypervigil.yml has no " +
			"receiver.prometheus with its URL."})
		return
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var loaded struct {
		Data struct {
			Groups []struct {
				Rules []loadedRule `json:"rules"`
			} `json:"groups"`
		} `json:"data"`
	}
	if err := promapi.Get(ctx, *server, "api/v1/rules", nil, &loaded); err != nil {
		c.found.unanswered(checkPrometheus, "Prometheus", err)
		return
	}
	var all []loadedRule
	for _, g := range loaded.Data.Groups {
		all = append(all, g.Rules...)
	}
	isVictoriaMetrics := c.checkIfVictoriaMetrics(ctx, all)
	if isVictoriaMetrics {
		return
	}
	c.rules(all)
	c.offset(ctx, all)
	c.jobs(ctx)
	c.historyReach(ctx)
}

// sampledRule is a recording rule that has a sample for each SQL Server. It tells how old the data is that Hypervigil's rules evaluate.
const sampledRule = "sql_instance:probes:count"

// offset checks whether Prometheus evaluates the rules on old data. A group may have a query_offset of its own, which the API does not
// show. But Prometheus gives the result of a recording rule the time of its data (prometheus.io, "Recording rules", query_offset).
func (c *checks) offset(ctx context.Context, loaded []loadedRule) {
	server := c.config.Receiver.Prometheus
	var settings struct {
		Data struct {
			YAML string `json:"yaml"`
		} `json:"data"`
	}
	err := promapi.Get(ctx, *server, "api/v1/status/config", nil, &settings)
	var offset time.Duration
	if err == nil {
		offset, err = budget.QueryOffset([]byte(settings.Data.YAML))
	}
	if err != nil {
		c.found.skip(Unchecked{checkPrometheus, "The configuration of Prometheus: " + detail(err)})
		return
	}
	if offset == 0 || c.hasSmallerOffset(ctx, loaded, offset) {
		return
	}
	late := "global.rule_query_offset: every recovery begins " + display.Duration(offset) + " later"
	c.found.add(oldData, Location{Name: server.URL, Detail: late}, server.URL)
}

// hasSmallerOffset reports whether Hypervigil's groups have a query_offset of less than half of the global one. It derives their offset
// from the age that the data of sampledRule had at its last evaluation, and returns false if that is unknown.
func (c *checks) hasSmallerOffset(ctx context.Context, loaded []loadedRule, global time.Duration) bool {
	var newest struct {
		Data struct {
			Result []struct {
				Value model.SamplePair `json:"value"`
			} `json:"result"`
		} `json:"data"`
	}
	query := url.Values{"query": {"max(timestamp(" + sampledRule + "))"}}
	err := promapi.Get(ctx, *c.config.Receiver.Prometheus, "api/v1/query", query, &newest)
	if err != nil || len(newest.Data.Result) == 0 {
		return false
	}
	dataAt := time.UnixMilli(int64(1000 * newest.Data.Result[0].Value.Value))
	return slices.ContainsFunc(loaded, func(r loadedRule) bool {
		ownOffset := r.LastEvaluation.Sub(dataAt)
		return r.Name == sampledRule && ownOffset < global/2
	})
}

// rules compares the loaded rules with those of this version at the speed that fits best. It also notes the rules whose evaluation fails.
func (c *checks) rules(loaded []loadedRule) {
	location := Location{Name: c.config.Receiver.Prometheus.URL}
	byName := map[string][]loadedRule{}
	for _, l := range loaded {
		byName[l.Name] = append(byName[l.Name], l)
	}
	bySpeed, err := ownRules()
	if err != nil {
		c.found.skip(Unchecked{checkPrometheus, "The rules of Prometheus: " + detail(err)})
		return
	}
	var fewestDiffering []string // the rules that are missing or different at the speed that fits best
	var speed rules.Speed
	total := 0 // how many rules that speed has
	for _, s := range rules.Speeds() {
		own := bySpeed[s]
		differing := differingRules(own, byName)
		if speed == "" || len(differing) < len(fewestDiffering) {
			fewestDiffering = differing
			speed = s
			total = len(own)
		}
		c.noteFailingRules(location.Name, own, byName)
	}
	command := writeRules(speed, consoleOf(loaded))
	switch {
	case len(fewestDiffering) == total: // not one rule matches
		c.found.add(noRules(command), location, location.Name)
	case len(fewestDiffering) > 0:
		slices.Sort(fewestDiffering)
		location.Detail = "missing or different: " + shortList(slices.Compact(fewestDiffering))
		c.found.add(otherRules(command), location, location.Name)
	default:
		c.checkLinks(loaded, speed)
	}
}

// writeRules is the command that writes the rules. console is quoted for a shell.
func writeRules(speed rules.Speed, console string) string {
	return "hypervigilctl generate rules --speed " + speed.String() + " --out " + installation.PrometheusFolder + " --console-url " + console
}

// differingRules lists the names of the rules for which no loaded rule has the same content.
func differingRules(own []rule, loadedByName map[string][]loadedRule) []string {
	var names []string
	for _, r := range own {
		if !slices.ContainsFunc(loadedByName[r.name()], r.matches) {
			names = append(names, r.name())
		}
	}
	return names
}

// noteFailingRules adds a finding if the Prometheus at an address cannot evaluate one of Hypervigil's rules.
func (c *checks) noteFailingRules(address string, own []rule, loadedByName map[string][]loadedRule) {
	for _, r := range own {
		for _, l := range loadedByName[r.name()] {
			if l.LastError != "" {
				c.found.add(failingRules, Location{Name: address, Detail: l.Name + ": " + oneLine(l.LastError)}, address)
			}
		}
	}
}

// consoleOf is the address of the console to which the loaded rules link, so that the new ones keep it.
func consoleOf(loaded []loadedRule) string {
	for _, l := range loaded {
		if console := consoleIn(l); console != "" {
			return display.Shell(console)
		}
	}
	return "http://RECEIVER:9878"
}

// consoleIn is the address of the console to which a rule links; empty if it has no such link.
func consoleIn(l loadedRule) string {
	console, _, ok := strings.Cut(l.Annotations[installation.ConsoleURL], "/{{")
	if !ok {
		return ""
	}
	return console
}

// ownRules has the rules of this version for each speed. The receiver repeats its preflight, so they are read only once. Nothing may
// change them.
var ownRules = sync.OnceValues(func() (map[rules.Speed][]rule, error) {
	bySpeed := map[rules.Speed][]rule{}
	for _, s := range rules.Speeds() {
		list, err := rulesOf(s)
		if err != nil {
			return nil, err
		}
		bySpeed[s] = list
	}
	return bySpeed, nil
})

func rulesOf(s rules.Speed) ([]rule, error) {
	text, err := generate.Rules(generate.RuleOptions{Speed: s})
	if err != nil {
		return nil, err
	}
	var f struct {
		Groups []struct {
			Rules []rule `yaml:"rules"`
		} `yaml:"groups"`
	}
	err = yaml.Unmarshal(text, &f)
	var all []rule
	for _, g := range f.Groups {
		all = append(all, g.Rules...)
	}
	return all, err
}

// matches reports whether a loaded rule has the same content. Its links may differ, and its commands may be fitted to the installation.
func (r rule) matches(l loadedRule) bool {
	own := maps.Clone(r.Annotations)
	loaded := maps.Clone(l.Annotations)
	for _, link := range []string{installation.RunbookURL, installation.RunbookCommand, installation.ConsoleURL} {
		delete(own, link)
		delete(loaded, link)
	}
	sameText := func(ownText, loadedText string) bool {
		return ownText == loadedText || installation.Neutral(ownText) == installation.Neutral(loadedText)
	}
	sameFor := time.Duration(r.For).Seconds() == l.Duration
	sameKeep := time.Duration(r.Keep).Seconds() == max(l.Keep, l.VMAlertKeep)
	if !sameFor || !sameKeep {
		return false
	}
	return maps.Equal(r.Labels, l.Labels) && maps.EqualFunc(own, loaded, sameText) && sameQuery(r.Expr, l.Query)
}

// sameQuery compares a query with that of Prometheus, which writes queries in its own way. The loaded one may select more narrowly, as
// "generate rules --selector" does.
func sameQuery(own, loaded string) bool {
	promql := parser.NewParser(parser.Options{})
	ownExpr, ownErr := promql.ParseExpr(own)
	loadedExpr, loadedErr := promql.ParseExpr(loaded)
	if ownErr != nil || loadedErr != nil {
		return false
	}
	ownSelectors := selectors(ownExpr)
	loadedSelectors := selectors(loadedExpr)
	if len(ownSelectors) != len(loadedSelectors) {
		return false
	}
	for n, selector := range loadedSelectors {
		required := ownSelectors[n].LabelMatchers
		for _, matcher := range required {
			if !slices.ContainsFunc(selector.LabelMatchers, func(m *labels.Matcher) bool { return m.String() == matcher.String() }) {
				return false
			}
		}
		// The selector is a part of loadedExpr. This removes its further matchers there, so that the texts can be compared.
		selector.LabelMatchers = required
	}
	return ownExpr.String() == loadedExpr.String()
}

// selectors lists what a query selects, in its order.
func selectors(e parser.Expr) (list []*parser.VectorSelector) {
	parser.Inspect(e, func(n parser.Node, _ []parser.Node) error {
		if s, ok := n.(*parser.VectorSelector); ok {
			list = append(list, s)
		}
		return nil
	})
	return list
}

// jobs checks the scrape jobs that alerts need.
func (c *checks) jobs(ctx context.Context) {
	server := c.config.Receiver.Prometheus
	var pools struct {
		Data struct {
			ScrapePools []string `json:"scrapePools"`
		} `json:"data"`
	}
	if err := promapi.Get(ctx, *server, "api/v1/scrape_pools", nil, &pools); err != nil {
		c.found.skip(Unchecked{checkPrometheus, "The scrape jobs of Prometheus: " + detail(err)})
		return
	}
	c.pools(ctx, pools.Data.ScrapePools)
}

// pools checks that each job that Hypervigil needs is among the scrape jobs with these names, and that its targets answer.
func (c *checks) pools(ctx context.Context, pools []string) {
	server := c.config.Receiver.Prometheus
	// Outside the receiver, preflight may run before Hypervigil has ever been started.
	inReceiver := c.gateway == nil
	if !inReceiver && !c.answersPrometheus(ctx, pools) {
		c.found.skipUntilStart(Unchecked{checkPrometheus, "The scrape jobs of Prometheus, because it gets no answer from Hypervigil yet. Start " +
			"hypervigil-exporter and hypervigil-receiver, and run preflight again a minute later."})
		return
	}
	jobs := []string{"mssql_availability", "hyperv", "wsfc", "guest", generate.ExporterJob, generate.ReceiverJob, generate.StoppedJob}
	layers := map[string]config.Layer{"hyperv": config.LayerHost, "wsfc": config.LayerCluster}
	jobs = slices.DeleteFunc(jobs, func(job string) bool {
		needed, named := layers[job]
		return named && !c.config.HighestLayer().Has(needed)
	})
	for _, job := range append(jobs, c.serviceJobs()...) {
		// In an existing Prometheus, the names of the jobs have a prefix.
		prefixed := "hypervigil_" + strings.TrimPrefix(job, "hypervigil_")
		n := slices.IndexFunc(pools, func(p string) bool { return p == job || strings.HasSuffix(p, prefixed) })
		if n < 0 {
			why := noJob
			switch job {
			case generate.StoppedJob:
				why = noStoppedJob
			case serviceStateJob, serviceCheckJob:
				why = noServiceJob
			}
			c.found.add(why, Location{Name: server.URL, Detail: "missing: " + job}, server.URL)
			continue
		}
		c.checkTargets(ctx, pools[n])
	}
	c.checkAlertmanagerScraped(ctx, pools)
}

const (
	serviceStateJob = "service_state"
	serviceCheckJob = "service_check"
)

// serviceJobs are the scrape jobs that the services in hypervigil.yml need.
func (c *checks) serviceJobs() (jobs []string) {
	for _, cl := range c.config.Clusters {
		for _, vm := range cl.VirtualMachines {
			for _, s := range vm.Services {
				if s.Check != "" {
					return []string{serviceStateJob, serviceCheckJob}
				}
				jobs = []string{serviceStateJob}
			}
		}
	}
	return jobs
}

// answersPrometheus reports whether Prometheus gets an answer from the exporter or the receiver. Before their first start, nothing is wrong
// if it gets none, and if the exporter lists no targets for the other jobs.
func (c *checks) answersPrometheus(ctx context.Context, pools []string) bool {
	return slices.ContainsFunc(pools, func(pool string) bool {
		if !strings.HasSuffix(pool, generate.ExporterJob) && !strings.HasSuffix(pool, generate.ReceiverJob) {
			return false
		}
		targets, err := c.activeTargets(ctx, pool)
		if err != nil {
			return true // unknown, so the scrape jobs are checked; checkTargets reports such an error
		}
		return slices.ContainsFunc(targets, func(t scraped) bool { return t.Health == "up" })
	})
}

// scraped is a target of Prometheus (prometheus.io, "HTTP API", targets).
type scraped struct {
	Pool      string `json:"scrapePool"`
	Health    string `json:"health"`
	LastError string `json:"lastError"`
}

// activeTargets lists the targets of a scrape job.
func (c *checks) activeTargets(ctx context.Context, pool string) ([]scraped, error) {
	var answer struct {
		Data struct {
			Targets []scraped `json:"activeTargets"`
		} `json:"data"`
	}
	err := promapi.Get(ctx, *c.config.Receiver.Prometheus, "api/v1/targets", url.Values{"state": {"active"}, "scrapePool": {pool}}, &answer)
	// VictoriaMetrics may answer with the targets of all jobs.
	return slices.DeleteFunc(answer.Data.Targets, func(t scraped) bool { return t.Pool != "" && t.Pool != pool }), err
}

// checkTargets checks whether the targets of a scrape job answer.
func (c *checks) checkTargets(ctx context.Context, pool string) {
	targets, err := c.activeTargets(ctx, pool)
	if err != nil {
		c.found.skip(Unchecked{checkPrometheus, "The targets of the scrape job " + pool + ": " + detail(err)})
		return
	}
	var down int
	var lastError string
	for _, t := range targets {
		if t.Health == "down" {
			down++
			lastError = t.LastError
		}
	}
	location := Location{Name: "scrape job " + pool}
	switch {
	case len(targets) == 0:
		c.found.add(noTargets, location, pool)
	case down > 0:
		location.Detail = fmt.Sprintf("%d of %d targets do not answer: %s", down, len(targets), oneLine(lastError))
		c.found.add(downTargets, location, pool)
	}
}

const noAlerts = "Hypervigil learns of no fault, and recovers nothing."

var rewriteJobs = finding.Separate("Write the scrape jobs again, and reload Prometheus:").
	Run("hypervigilctl generate prometheus --config " + ownFile + " --out " + installation.PrometheusFolder + " --merge " +
		filepath.Join(installation.PrometheusFolder, "prometheus.yml"))

func noRules(command string) cause {
	return cause{
		Error, checkPrometheus, "Prometheus has no rules of Hypervigil.", noAlerts,
		finding.Separate("Write the rules, list the file under rule_files in prometheus.yml, and reload Prometheus:").
			Run(command),
	}
}

func otherRules(command string) cause {
	return cause{
		Warning, checkPrometheus, "Prometheus has the rules of another version of Hypervigil, or changed ones.",
		"Some alerts may be missing, or mean something else than this version expects.",
		finding.Separate("Write the rules again, and reload Prometheus:").Run(command),
	}
}

var (
	failingRules = cause{
		Warning, checkPrometheus, "Prometheus cannot evaluate a rule of Hypervigil.",
		"Its alert is never raised.",
		finding.Say("See the error. Two series with the same labels often come from two scrape jobs for the same targets."),
	}
	oldData = cause{
		Warning, checkPrometheus, "Prometheus evaluates the rules on old data.",
		"Each fault is noticed later, and SQL Server is down for longer.",
		finding.Separate("Set query_offset: 0s for each group in hypervigil.rules.yml, or remove rule_query_offset from " +
			"prometheus.yml, and reload Prometheus."),
	}
	noJob = cause{
		Error, checkPrometheus, "Prometheus lacks a scrape job of Hypervigil.", noAlerts, rewriteJobs,
	}
	noServiceJob = cause{
		Error, checkPrometheus, "Prometheus lacks a scrape job for the services in hypervigil.yml.",
		"Hypervigil does not notice when one of them fails.", rewriteJobs,
	}
	noStoppedJob = cause{
		Warning, checkPrometheus, "Prometheus does not read the exporter's list of SQL Servers that have just stopped.",
		"A crash is noticed at the next login to SQL Server, up to 5 s later.", rewriteJobs,
	}
	noTargets = cause{
		Error, checkPrometheus, "A scrape job of Prometheus has no targets.", noAlerts,
		finding.Separate("Start hypervigil-exporter, which lists them. If it runs, the job has a wrong URL, user or CA file.").
			And(rewriteJobs),
	}
	downTargets = cause{
		Error, checkPrometheus, "Prometheus gets no answer from Hypervigil.", noAlerts,
		finding.Separate("Start hypervigil-exporter and hypervigil-receiver. If they run, the job has a wrong URL, user or CA file.").
			And(rewriteJobs),
	}
)
