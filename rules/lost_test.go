package rules

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
)

// scrapeJobs are the jobs of the generated prometheus.yml with their intervals.
func scrapeJobs(t *testing.T) map[string]time.Duration {
	t.Helper()
	text, err := os.ReadFile("../internal/setup/generate/testdata/prometheus.standard.yml")
	if err != nil {
		t.Fatal(err)
	}
	var file struct {
		Global struct {
			Every model.Duration `yaml:"scrape_interval"`
		} `yaml:"global"`
		Jobs []struct {
			Name  string         `yaml:"job_name"`
			Every model.Duration `yaml:"scrape_interval"`
		} `yaml:"scrape_configs"`
	}
	if err := yaml.Unmarshal(text, &file); err != nil {
		t.Fatal(err)
	}
	jobs := map[string]time.Duration{}
	for _, j := range file.Jobs {
		if j.Every == 0 {
			j.Every = file.Global.Every
		}
		jobs[j.Name] = time.Duration(j.Every)
	}
	return jobs
}

// probed is a target of a module's job. fails is why a probe fails: a dial.Reason, empty if it succeeds, or lost.
func probed(job string, every time.Duration, fails at) target {
	m := config.DefaultModules()[job]
	if m == nil { // a program, or a module of the test's own
		m = &config.Module{}
	}
	of := map[config.Prober]string{
		config.ProberMSSQL: "vm SQL02 sql_instance MSSQLSERVER", config.ProberHyperV: "node HV2",
		config.ProberGuest: "vm SQL02", config.ProberApplication: "vm SQL02", config.ProberService: "vm SQL02",
	}[m.Prober]
	labels := append([]string{"cluster", "hv-cl1"}, strings.Fields(of)...)
	instance := "hv-cl1"
	for n := 3; n < len(labels); n += 2 {
		instance += "/" + labels[n]
	}
	return target{job, instance, labels, every, nil, func(t time.Duration) scrape {
		reason := fails(t)
		if reason == lost {
			return nil
		}
		s := scrape{}
		for _, collector := range m.Collectors {
			s.probe(collector, reason, labels...)
		}
		if job == "mssql_availability" && reason == "" {
			s[series("mssql_up", labels...)] = 1
		}
		return s
	}}
}

// TestOneLostScrapeRaisesNoAlert: Prometheus shows the result of a scrape until the next one, but for five minutes at most. One scrape of each
// job is lost. Then the exporter answers each job once that it could not read the target.
func TestOneLostScrapeRaisesNoAlert(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	timing, err := Standard.Timing()
	if err != nil {
		t.Fatal(err)
	}
	file, err := filepath.Abs(filepath.Join(Standard.String(), File))
	if err != nil {
		t.Fatal(err)
	}
	const end = 10 * time.Minute
	jobs := scrapeJobs(t)
	tests := unitTests{RuleFiles: []string{file}, EvaluationInterval: Duration(timing.TellEvaluation)}
	play := func(name, reason string, failing func(job string) bool) {
		fails := func(job string) at {
			fault := 2 * time.Minute
			if jobs[job] > fault {
				fault = 0 // the only scrape of this job
			}
			if !failing(job) {
				return always("")
			}
			return during(fault, fault+jobs[job], reason, "")
		}
		program := func(job string, o own) func(time.Duration) scrape {
			return func(t time.Duration) scrape {
				if fails(job)(t) == lost {
					return nil
				}
				return o.scrape(t)
			}
		}
		w := (&fakeCluster{}).programs(program(exporterJob, exporter(nil)), program(receiverJob, receiver(nil)))
		for job, every := range jobs {
			if job != exporterJob && job != receiverJob {
				w.asked = append(w.asked, probed(job, every, fails(job)))
			}
		}
		u := unitTest{Name: name, Interval: Duration(timing.SQL), Records: []recorded{{
			Expr: `group by (alertname) (count_over_time(ALERTS{alertstate="firing", alertname!="Watchdog"}[1h]))`, Time: Duration(end),
		}}}
		for series, values := range w.series(timing, timing.SQL, end) {
			u.Series = append(u.Series, input{series, strings.Join(values, " ")})
		}
		tests.Tests = append(tests.Tests, u)
	}
	for _, job := range slices.Sorted(maps.Keys(jobs)) {
		play(job, lost, func(other string) bool { return other == job })
	}
	for _, reason := range []dial.Reason{dial.Auth, dial.TLS, dial.Permission} {
		play(string(reason), string(reason), func(string) bool { return true })
	}
	tests.run(t, library, "alerts that fired")
}

// TestTheHourlyJobFailsTwice: the used space of the databases is read once an hour. An alert follows if that fails twice in a row, although SQL
// Server answers.
func TestTheHourlyJobFailsTwice(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	timing, err := Standard.Timing()
	if err != nil {
		t.Fatal(err)
	}
	// The story takes hours, so everything else is read and evaluated once a minute.
	timing.SQL, timing.Self, timing.Evaluation, timing.TellEvaluation = time.Minute, time.Minute, time.Minute, time.Minute
	story := func(name string, fails at, sql at, fires ...alert) scenario {
		w := (&fakeCluster{sql: map[string]at{"SQL02/MSSQLSERVER": sql}}).programs(exporter(nil).scrape, receiver(nil).scrape)
		w.asked = []target{probed("mssql_storage", storage, fails)}
		return scenario{name: name, cluster: w, end: 4 * time.Hour, fires: fires, watch: []string{"HypervigilCollectorBlind", "HypervigilProbesLost"}}
	}
	blind := notice("HypervigilCollectorBlind", "warning", Window(storage)+2*time.Minute, 3*time.Hour,
		"cluster", "hv-cl1", "vm", "SQL02", "sql_instance", "MSSQLSERVER", "job", "mssql_storage", "collector", "storage")
	blind.late = true
	stories := []scenario{
		story("one scrape is lost", during(time.Hour, 2*time.Hour, lost, ""), always("")),
		story("one reading fails", during(time.Hour, 2*time.Hour, string(dial.QueryTimeout), ""), always("")),
		story("two scrapes are lost", during(time.Hour, 3*time.Hour, lost, ""), always(""), blind),
		story("one scrape is lost, and the next reading fails", func(t time.Duration) string {
			return map[time.Duration]string{time.Hour: lost, 2 * time.Hour: string(dial.Permission)}[t]
		}, always(""), blind),
		story("SQL Server was down for both", during(time.Hour, 3*time.Hour, string(dial.Refused), ""), during(50*time.Minute, 150*time.Minute, string(dial.Refused), "")),
	}
	for _, r := range releases() {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			play(t, r, only(t, Standard, stories[0].watch), timing, stories)
		})
	}
}

// TestALostScrapeEndsNoAlert: it would begin again, and page somebody once more. In a story of each alert for operators, its target or program
// is not scraped once while the alert fires.
func TestALostScrapeEndsNoAlert(t *testing.T) {
	t.Parallel()
	skipIfShort(t)
	timing, err := Standard.Timing()
	if err != nil {
		t.Fatal(err)
	}
	timing.Evaluation = timing.TellEvaluation
	slow := timing
	slow.SQL = timing.TellEvaluation // as for the other stories about the state
	t.Run("state", func(t *testing.T) {
		t.Parallel()
		play(t, library, only(t, Standard, stateAlerts), slow, losing(t, slow, stateScenarios(slow), 16))
	})
	t.Run("notices", func(t *testing.T) {
		t.Parallel()
		play(t, library, only(t, Standard, slices.Concat(acting, notices)), timing, losing(t, timing, noticeScenarios(timing), 12))
	})
}

// losing are the first stories of at least so many alerts, in which a scrape is lost after an alert has begun.
func losing(t *testing.T, timing Timing, all []scenario, least int) (stories []scenario) {
	t.Helper()
	seen := map[string]bool{}
	for _, s := range all {
		a := s.fires[0:min(1, len(s.fires))]
		if len(a) == 0 || a[0].name == "Watchdog" || seen[a[0].name] {
			continue
		}
		// lose has a scrape lost if another one follows during the alert.
		lose := func(every time.Duration, scraped func(time.Duration) scrape) func(time.Duration) scrape {
			at := (a[0].from + every) / every * every
			if at+every >= a[0].until {
				return scraped
			}
			seen[a[0].name] = true
			return func(t time.Duration) scrape {
				if t == at {
					return nil
				}
				return scraped(t)
			}
		}
		s.cluster.asked = slices.Clone(s.cluster.asked)
		for n, target := range s.cluster.asked {
			s.cluster.asked[n].scrape = lose(target.every, target.scrape)
		}
		for program, scraped := range s.cluster.own {
			if strings.HasPrefix(program, receiverJob) {
				s.cluster.own[program] = lose(timing.Self, scraped)
			}
		}
		if seen[a[0].name] {
			s.watch = []string{a[0].name}
			stories = append(stories, s)
		}
	}
	if len(stories) < least {
		t.Errorf("only %d alerts fire for long enough to lose a scrape", len(stories))
	}
	return stories
}
