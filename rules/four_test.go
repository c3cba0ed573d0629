package rules

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

// playedStory is a story with its samples by series, and how often it is evaluated.
type playedStory struct {
	scenario
	samples map[string]string
	every   time.Duration
}

// playedStories returns all stories of the other tests, at the standard speed.
func playedStories(t *testing.T) []playedStory {
	t.Helper()
	timing, err := Standard.Timing()
	if err != nil {
		t.Fatal(err)
	}
	slow, daily := timing, timing
	slow.SQL = timing.TellEvaluation
	daily.SQL, daily.TellEvaluation = time.Minute, 5*time.Minute
	var all []playedStory
	add := func(timing Timing, every time.Duration, stories []scenario) {
		for _, s := range stories {
			samples := map[string]string{}
			for name, values := range s.cluster.series(timing, timing.SQL, s.end) {
				samples[name] = strings.Join(values, " ")
			}
			all = append(all, playedStory{s, samples, every})
		}
	}
	add(timing, timing.Evaluation, scenarios(timing))
	add(timing, timing.TellEvaluation, noticeScenarios(timing))
	add(slow, timing.TellEvaluation, stateScenarios(timing))
	add(daily, daily.TellEvaluation, missing())
	add(timing, ServiceInterval, serviceScenarios())
	for _, s := range serials() {
		add(s.timing(), s.step, s.stories)
	}
	return all
}

func (s playedStory) watches(alert string) bool {
	return slices.Contains(s.watch, alert) || len(s.watch) == 0 && slices.Contains(acting, alert)
}

func (s playedStory) firings(alert string) []alertTime {
	var list []alertTime
	for _, a := range s.fires {
		if a.name == alert {
			list = append(list, alertTime{a.from, a.until})
		}
	}
	return list
}

type alertTime struct{ from, until time.Duration }

var instanceAndJob = regexp.MustCompile(`instance="[^"]*",job="[^"]*"`)

// beside reports whether two stories differ in one thing only: a single target reports something else, in a metric that the rules read.
// For Hypervigil's own programs that is a single metric, unless the program is missing. Other targets may fail completely.
func (s playedStory) beside(other playedStory, read map[string]bool) bool {
	targets, metrics := map[string]bool{}, map[string]bool{}
	reads, own := false, true
	names := maps.Clone(s.samples)
	maps.Copy(names, other.samples)
	for name := range names {
		a, b := s.samples[name], other.samples[name]
		n := min(len(a), len(b)) // the one may end before the other
		if a != "" && b != "" && a[:n] == b[:n] {
			continue
		}
		metric, _, _ := strings.Cut(name, "{")
		targets[instanceAndJob.FindString(name)], metrics[metric] = true, true
		reads = reads || read[metric]
		own = own && strings.Contains(name, `job="hypervigil_`)
	}
	return reads && len(targets) == 1 && (!own || len(metrics) == 1 || read["up"] && metrics["up"])
}

// changes reports whether anything that is read comes, goes, or changes otherwise than by the same at each sample.
func (s playedStory) changes(read map[string]bool) bool {
	for name, values := range s.samples {
		if metric, _, _ := strings.Cut(name, "{"); !read[metric] {
			continue
		}
		var before, by float64
		seen := 0
		for n, value := range strings.Fields(values) {
			if value == "_" {
				continue
			}
			if value == "stale" || seen == 0 && n > 0 {
				return true
			}
			now := number(value)
			if seen == 1 {
				by = now - before
			}
			if seen > 1 && now-before != by {
				return true
			}
			before = now
			seen++
		}
	}
	return false
}

var words = regexp.MustCompile(`[a-zA-Z_:][a-zA-Z0-9_:]*`)

// reads lists the words of an alert's expression and of the recordings in it.
func reads(exprs map[string]string, expr string, into map[string]bool) {
	for _, word := range words.FindAllString(expr, -1) {
		if into[word] {
			continue
		}
		into[word] = true
		if more, ok := exprs[word]; ok {
			reads(exprs, more, into)
		}
	}
}

// TestEveryAlertIsTestedInFourWays: every alert is silent while all is healthy and until its time has come, then fires, then resolves. It is
// also silent in a situation that differs from a firing one in a single target.
func TestEveryAlertIsTestedInFourWays(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	exprs := map[string]string{}
	var alerts []string
	for _, g := range load(t, Standard).Groups {
		for _, r := range g.Rules {
			if exprs[r.Record+r.Alert] = r.Expr; r.Alert != "" {
				alerts = append(alerts, r.Alert)
			}
		}
	}
	stories := playedStories(t)
	for _, name := range alerts {
		if name == "Watchdog" || name == "SQLServerCheckTooOld" {
			continue // the first fires always; the other one's story takes a week: TestCheckTooOld
		}
		read := map[string]bool{}
		reads(exprs, exprs[name], read)
		var before, resolves, well bool
		alike := name == "SQLServerPagesDamaged" || name == "SQLServerJobFailed" || name == "HypervigilLedgerLost" // they repeat one value: nothing looks like it
		for _, s := range stories {
			if !s.watches(name) {
				continue
			}
			fires := s.firings(name)
			for _, f := range fires {
				before = before || f.from >= s.every
				resolves = resolves || f.until > 0 && f.until <= s.end
			}
			if len(fires) > 0 {
				continue
			}
			well = well || len(s.fires) == 0 || len(s.fires) == 1 && s.fires[0].name == "Watchdog"
			alike = alike || s.changes(read) && slices.ContainsFunc(stories, func(o playedStory) bool {
				return o.watches(name) && len(o.firings(name)) > 0 && s.beside(o, read)
			})
		}
		for what, found := range map[string]bool{
			"it is silent one moment before its time": before, "it resolves": resolves, "all is well": well, "something looks like it, and it is silent": alike,
		} {
			if !found {
				t.Errorf("%s: there is no story in which %s", name, what)
			}
		}
	}
}
