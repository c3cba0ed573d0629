//go:build !race

package standalone

import (
	"encoding/csv"
	"html"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

var (
	clusterWord = regexp.MustCompile(`(?i)\b(cluster\w*|roles?|nodes?|quorum|witness|votes?|shared volumes?|live.migrat\w+)\b`)
	hostAction  = regexp.MustCompile(`(?i)\b(reset_vm|shutdown_restart|\w+-VM|reset (the|MES01)|last moves?)\b`)
	// keptName matches flags, labels, links and two alerts, which have the same names in all layers.
	keptName      = regexp.MustCompile(`--(cluster|node)\b|\b(cluster|node)=|ClusterSQLServersDown|ClusterNodeVMsDown|https?://\S+`)
	styleOrScript = regexp.MustCompile(`(?s)<style>.*?</style>|<script>.*?</script>`)
	spokenValue   = regexp.MustCompile(`(?:aria-label|title|placeholder)="([^"]*)"`)
	linkToPage    = regexp.MustCompile(`href="(/(?:vms|nodes|incidents|silences|maintenance|reports|\?)[^"#]*)`)
)

// visitor is an operator who has signed in, and reads all that the console and the commands show.
type visitor struct {
	*virtual
	spec     model.Spec
	banned   []*regexp.Regexp
	cookie   *http.Cookie
	reported map[string]bool
	charted  []string // the charts of a machine cost much, and are read once
}

func visit(t *testing.T, spec model.Spec, banned []*regexp.Regexp, story func(*visitor)) {
	t.Setenv("USER", "ada")
	inVirtualTime(t, spec, config.Act, nil, func(v *virtual) {
		form := url.Values{"name": {"ada"}, "token": {approverToken}}
		request := httptest.NewRequest(http.MethodPost, v.url+"/login", strings.NewReader(form.Encode()))
		request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		request.Header.Set("Origin", v.url)
		w := httptest.NewRecorder()
		v.web.ServeHTTP(w, request)
		cookie := must(http.ParseSetCookie(w.Header().Get("Set-Cookie")))
		r := &visitor{virtual: v, spec: spec, banned: banned, cookie: cookie, reported: map[string]bool{}}
		time.Sleep(time.Minute) // for the first readiness check
		story(r)
		for _, mail := range v.mail.Mailbox() {
			r.read("a mail", mail.Subject+" "+mail.Text)
		}
	})
}

// read reports the banned words of a text, and returns the text on one line.
func (r *visitor) read(where, text string) string {
	text = strings.Join(strings.Fields(text), " ")
	prose := keptName.ReplaceAllString(text, "")
	for _, banned := range r.banned {
		for _, at := range banned.FindAllStringIndex(prose, -1) {
			around := prose[max(0, at[0]-40):min(len(prose), at[1]+25)]
			if !r.reported[around] {
				r.t.Errorf("%s says: %s", where, around)
			}
			r.reported[around] = true
		}
	}
	return text
}

// page reads a page, with the texts for screen readers. It also returns the pages that it links to.
func (r *visitor) page(path string) (text string, links []string) {
	request := httptest.NewRequest(http.MethodGet, r.url+path, nil)
	request.AddCookie(r.cookie)
	w := httptest.NewRecorder()
	r.web.ServeHTTP(w, request)
	if w.Code != http.StatusOK {
		r.t.Errorf("%s: status %d", path, w.Code)
	}
	for _, m := range linkToPage.FindAllStringSubmatch(w.Body.String(), -1) {
		links = append(links, html.UnescapeString(m[1]))
	}
	return r.read(path, spokenText(w.Body.String())), links
}

func spokenText(page string) string {
	page = styleOrScript.ReplaceAllString(page, "")
	parts := []string{htmlTag.ReplaceAllString(page, " ")}
	for _, m := range spokenValue.FindAllStringSubmatch(page, -1) {
		parts = append(parts, m[1])
	}
	return html.UnescapeString(strings.Join(parts, " "))
}

// typed runs a command that has to work.
func (r *visitor) typed(line string) string {
	code, output := r.command("hypervigil " + line)
	if code == 1 || code == 2 {
		r.t.Errorf("%s: exit status %d: %s", line, code, output)
	}
	return r.read(line, output)
}

// walk reads every page that the first one leads to, and the output of every command that shows something.
func (r *visitor) walk() {
	paths := []string{"/", "/?q=1"}
	for n := 0; n < len(paths); n++ {
		_, links := r.page(paths[n])
		for _, link := range links {
			machine, _, isChart := strings.Cut(link, "/charts")
			if isChart && slices.Contains(r.charted, machine) {
				continue
			}
			if isChart {
				r.charted = append(r.charted, machine)
			}
			if !slices.Contains(paths, link) {
				paths = append(paths, link)
			}
		}
	}
	for _, line := range []string{"status --all", "incidents", "pauses", "silences", "maintenance list", "report"} {
		r.typed(line)
	}
	names := append([]string{r.spec.Cluster}, r.spec.Nodes...)
	for _, vm := range r.spec.VMs {
		names = append(names, vm.Name)
		r.read("the page for guests", spokenText(r.get("/vms/"+r.spec.Cluster+"/"+vm.Name)))
	}
	o := r.overview()
	for _, cause := range slices.Concat(o.Causes, o.Healed) {
		names = append(names, cause.Incident)
		_, saved := r.command("hypervigil evidence " + cause.Incident) // an incident without an action has none
		r.read("evidence", saved)
	}
	for _, name := range names {
		r.typed("explain --all " + name)
	}
}

func (r *visitor) contains(text string, wanted ...string) {
	r.t.Helper()
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			r.t.Errorf("%q is missing in: %s", want, text)
		}
	}
}

// views are the four places that say how a machine is.
func (r *visitor) views(vm string) []string {
	first, _ := r.page("/")
	own, _ := r.page("/vms/" + r.spec.Cluster + "/" + vm)
	return []string{first, own, r.typed("status --all"), r.typed("explain " + vm)}
}

func (r *visitor) sees(vm string, wanted ...string) {
	r.t.Helper()
	for _, text := range r.views(vm) {
		r.contains(text, wanted...)
	}
	r.walk()
}

func (r *visitor) seesNothingWrong(vm string) {
	r.t.Helper()
	doubt := regexp.MustCompile(`(?i)unknown|not known yet|not read|degraded|no data`)
	for _, text := range r.views(vm) {
		if doubt.MatchString(text) {
			r.t.Errorf("%q in a healthy site: %s", doubt.FindString(text), text)
		}
	}
	r.contains(r.typed("explain "+vm), "could recover")
	r.contains(r.typed("status"), "No action needed.", "Hypervigil monitors")
	r.walk()
}

// cause injects a fault, and waits. The result ends the fault, and waits until all SQL Servers work.
func (r *visitor) cause(fault, vm string, wait time.Duration) (heal func()) {
	injected := must(r.lab.Inject(model.Request{Fault: fault, VM: vm}))
	time.Sleep(wait)
	return func() {
		r.lab.Heal(injected.ID)
		r.within(10*time.Minute, "healthy after "+fault, func() bool {
			o := r.overview()
			return o.AllHealthy() && !o.Headline.NeedsOperator
		})
	}
}

// downtime is how long this month's report has a machine down.
func (r *visitor) downtime(vm string) time.Duration {
	rows := must(csv.NewReader(strings.NewReader(r.get("/api/v1/report?format=csv&month=2026-03"))).ReadAll())
	row := rows[slices.IndexFunc(rows, func(row []string) bool { return slices.Contains(row, vm) })]
	return time.Duration(must(strconv.ParseFloat(row[slices.Index(rows[0], "down_seconds")], 64))) * time.Second
}

// outage is cause for three minutes, which the report has to count.
func (r *visitor) outage(fault, vm string) (heal func()) {
	before := r.downtime(vm)
	heal = r.cause(fault, vm, 3*time.Minute)
	if got := r.downtime(vm) - before; got < 150*time.Second {
		r.t.Errorf("the report counts %s of 3 min with %s", got, fault)
	}
	return heal
}

// maintain runs a short maintenance, and returns the list with its result.
func (r *visitor) maintain(scope string) string {
	r.typed("maintenance start --for 1m --reason updates " + scope)
	r.walk()
	time.Sleep(2 * time.Minute)
	text, _ := r.page("/maintenance")
	return text
}

// mistakes reads the answers to wrong names.
func (r *visitor) mistakes() {
	for _, line := range []string{
		"explain NONE", "maintenance start --reason r --node NONE", "maintenance start --reason r --cluster NONE", "pause --reason r --vm NONE",
		"silence --reason r --vm NONE --cluster " + r.spec.Cluster, "silence --reason r --volume NONE",
	} {
		_, output := r.command("hypervigil " + line)
		r.contains(r.read(line, output), "NONE")
	}
	for _, path := range []string{"/vms/NONE/NONE", "/nodes/NONE/NONE"} {
		r.contains(r.read(path, spokenText(r.get(path))), "not in the inventory")
	}
}

func TestTextsOfASingleMachine(t *testing.T) {
	proof.Need(t)
	visit(t, model.Single(model.Paper()), []*regexp.Regexp{clusterWord, hostAction}, func(r *visitor) {
		r.seesNothingWrong("MES01")
		r.mistakes()
		r.contains(r.maintain("--cluster plant"), "As before")

		heal := r.cause(model.SQLHang, "MES01", 90*time.Second)
		r.sees("MES01", "approval")
		heal()

		r.typed("pause --reason test")
		r.outage(model.PowerLoss, "MES01")
		r.sees("MES01", "MES01 (plant) does not answer", "Test-NetConnection")
	})
}

func TestTextsOfStandaloneHosts(t *testing.T) {
	proof.Need(t)
	visit(t, model.Branch(model.Paper()), []*regexp.Regexp{clusterWord}, func(r *visitor) {
		r.seesNothingWrong("SQL11")
		r.mistakes()

		r.cause(model.GuestHang, "SQL12", 0)
		heal := r.cause(model.ReplicaStarted, "SQL11", 2*time.Minute)
		r.sees("SQL11", "runs on HV11 and HV12 at once", "Stop-VM -Name 'SQL11'")
		heal()

		heal = r.outage(model.VMOff, "SQL11")
		r.sees("SQL11", "off", "Start-VM -Name 'SQL11'")
		r.contains(r.typed("status"), "the VM is off on HV11")
		heal()

		r.outage(model.HostPowerOff, "SQL11")
		r.sees("SQL11", "HV11 (branch) does not answer", "Test-NetConnection")
		r.contains(r.typed("status"), "its host HV11 does not answer") // although its replica is off
		r.typed("silence HyperVHostDown --node HV11 --reason test")
		r.contains(r.maintain("--node HV11"), "Maintenance of host HV11", "Host HV11 is still not answering")
	})
}

func TestTheLossOfAClusterSaysNothingAboutOtherMachines(t *testing.T) {
	proof.Need(t)
	spec := cluster(model.Fault{})
	instances := spec.VMs[0].Instances
	spec.VMs = append(spec.VMs,
		model.VMSpec{Name: "LOCAL", Node: "HV2", Instances: instances, RunsOn: config.LayerHost},
		model.VMSpec{Name: "METAL", Instances: instances, RunsOn: config.LayerWindows})
	visit(t, spec, nil, func(r *visitor) {
		r.seesNothingWrong("METAL")
		r.contains(r.typed("status"), "LOCAL HV2 healthy", "METAL - healthy", "3 votes")
		r.cause(model.QuorumLost, "", time.Minute)
		if o := r.overview(); o.Clusters[0].State != overview.Down {
			t.Errorf("the cluster is %s", o.Clusters[0].State)
		}
		r.cause(model.PowerLoss, "METAL", 30*time.Second)
		r.contains(r.typed("status"), "LOCAL HV2 healthy", "METAL - no answer")
		if got := r.downtime("LOCAL") + r.downtime("METAL"); got > 0 {
			t.Errorf("the report takes the lost quorum as proof of %s of downtime", got)
		}
	})
}
