package receiver

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// outdatedFor is how long a page may contradict a newer reading.
const outdatedFor = 10 * time.Second

// TestTheNewestReadingWins plays every fault of the lab and its repair, also with the exporter, Prometheus or Alertmanager stopped. The overview
// follows the receiver's readings within 10 s, to the worse and to the better. TestEverythingSaysTheSame shows that all pages and commands
// follow the overview.
func TestTheNewestReadingWins(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	const begins, lasts, lingers = 20 * time.Second, 6 * time.Minute, 3 * time.Minute
	for n, mode := range []string{"observe", "propose", "act"} {
		s := newTheatre(t, mode)
		for k, f := range model.Faults() {
			if testing.Short() && k%3 != n {
				continue
			}
			for _, stopped := range []string{"", []string{drill.ExporterDown, drill.PrometheusDown, drill.AlertmanagerDown}[n]} {
				t.Run(strings.Join([]string{mode, f.Name, stopped}, " "), func(t *testing.T) {
					t.Parallel()
					steps := []simulate.ScriptStep{{Request: request(f, "SQL01"), At: begins, For: lasts}}
					if stopped != "" {
						steps = slices.Insert(steps, 0, simulate.ScriptStep{Request: model.Request{Fault: stopped}})
					}
					since := map[string]time.Time{}
					s.play(uint64(k), lasts+lingers, steps, func(m moment) {
						now := map[string]time.Time{}
						for _, c := range m.contradictions(m.at.Sub(m.began) > begins+lasts) {
							if now[c] = since[c]; now[c].IsZero() {
								now[c] = m.at
							}
							if m.at.Sub(now[c]) > outdatedFor && !t.Failed() {
								t.Errorf("from %s to %s: %s", now[c].Sub(m.began), m.at.Sub(m.began), c)
							}
						}
						since = now
					})
				})
			}
		}
	}
}

// contradictions compares the overview with the newest readings. After the repair, the alerts for operators still fire, as they do for minutes.
func (m *moment) contradictions(repaired bool) (list []string) {
	o := overview.Of(&m.state, m.at)
	o.Add(*m.alerts.Compared(&m.state, m.at))
	cl := o.Clusters[0]
	seen := m.state.Clusters[cl.Name].Seen
	if seen.Tried.After(seen.At) && seen.Answers > 0 && cl.State != overview.Down {
		list = append(list, "no node has quorum, and the cluster is "+string(cl.State))
	}
	if cl.State == overview.Down && (!o.Headline.NeedsOperator || strings.Contains(o.Headline.Title, "healthy")) {
		list = append(list, "the cluster is down, and the headline is "+o.Headline.Title)
	}
	for _, node := range cl.Nodes {
		dead := slices.ContainsFunc(seen.Nodes, func(n wmi.Node) bool { return n.Name == node.Name && n.State == wmi.NodeDown })
		for _, vm := range node.VMs {
			id := evidence.VM{Cluster: cl.Name, Name: vm.Name}
			known, _ := m.state.VMs.Get(id)
			for _, q := range vm.SQLServers {
				login := known.Answers[q.Instance].Login
				up, name := login.Known() && login.Value.Up, vm.Name+`\`+q.Instance
				switch _, gone := m.gone[server{vm.Name, q.Instance}]; {
				case q.State == overview.Healthy && !up:
					list = append(list, name+" is called healthy after a failed login")
				case q.State == overview.Healthy && gone && dead:
					list = append(list, name+" is called healthy on a dead node")
				case up && !gone:
					list = append(list, m.calledDown(&o, id, q, repaired)...)
				}
			}
		}
	}
	return list
}

// calledDown lists what says that a SQL Server accepts no logins.
func (m *moment) calledDown(o *overview.Overview, id evidence.VM, q overview.SQLServer, repaired bool) (list []string) {
	name := id.Name + `\` + q.Instance + " accepts logins, but "
	if q.Health.State == overview.Down || q.Health.Barred {
		list = append(list, name+"is "+q.Health.Text)
	}
	if i, ok := m.state.Incidents.Get(q.Incident); ok {
		if c, _ := guard.ClassOf(i.Fault); c.LoginDisproves && c.Symptom != "" && strings.HasPrefix(q.Text, c.Symptom) {
			list = append(list, name+"is shown as "+c.Symptom)
		}
	}
	for _, a := range o.Calling() {
		if repaired && a.VM == id && a.Instance == q.Instance && strings.HasSuffix(a.Name, "Refused") {
			list = append(list, name+a.Name+" calls an operator")
		}
	}
	return list
}
