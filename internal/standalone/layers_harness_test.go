//go:build !race

package standalone

import (
	"flag"
	"fmt"
	"html"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/meter"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

var everyVariant = flag.Bool("every-variant", false, "play each story about layers with each kind of machine, and wait for late pages")

// variants returns the first one, or all with -every-variant.
func variants[T any](all ...T) []T {
	if *everyVariant {
		return all
	}
	return all[:1]
}

// allPages is how long a story waits for pages. With -every-variant that is longer than the last alert about a fault takes.
func allPages() time.Duration { return slices.Max(variants(3*time.Minute, 17*time.Minute)) }

// firstDay plays a story on machines as they are installed, at ordinary speed. Its hypervigil.yml is that of "hypervigil serve NAME", with
// the mode act and the channels. edit does what else the user does before the start, and may be nil.
func firstDay(t *testing.T, spec model.Spec, edit, story func(*virtual)) {
	t.Helper()
	ostest.CacheDir(t)
	spec.Stealth = true
	serve := func(v *virtual, o *Options) {
		v.flags = nil // only before the first start
		v.lab.SetDelays(meter.Ordinary())
		check(v.t, os.Remove(v.file))
		name, credentials, err := v.lab.Discovery()
		check(v.t, err)
		first := *o
		first.Slog = slog.New(slog.DiscardHandler)
		check(v.t, Discover(v.t.Context(), first, Cluster{Node: name, Credentials: credentials}))
		v.replaceInFile("standard: {mode: observe}", "standard: {mode: act}")
		v.write(filepath.Base(v.file), string(must(os.ReadFile(v.file)))+mailAndPager(v))
		v.write("connection.yml", "{url: '"+v.url+"'}")
		if edit != nil {
			edit(v)
		}
		v.replaceInFile("    mode: observe ", "    mode: act ")
	}
	site{spec: spec, mode: config.Act, installed: true, flags: serve}.play(t, story)
}

// withoutCluster is firstDay for a site without a cluster. The program must be ready, and must neither ask for a cluster nor speak of one.
func withoutCluster(t *testing.T, spec model.Spec, edit, story func(*virtual)) {
	t.Helper()
	firstDay(t, spec, edit, func(v *virtual) {
		v.isReady()
		before := v.lab.Usage()
		story(v)
		for _, count := range v.lab.Usage().Since(before) {
			if (meter.Usage{count}).ClusterQueries() > 0 {
				v.t.Errorf("a query for a cluster: %+v", count)
			}
		}
		v.showsNoCluster()
		for _, m := range v.mail.Mailbox() {
			v.namesNoCluster("the mail "+m.Subject, m.Subject+"\n"+m.Text)
		}
	})
}

// add adds a machine to hypervigil.yml.
func (v *virtual) add(machine string) {
	v.t.Helper()
	v.succeeds("hypervigil discover --update '" + v.file + "' --write --add " + machine)
}

func (v *virtual) isReady() {
	v.t.Helper()
	w := httptest.NewRecorder()
	v.web.ServeHTTP(w, httptest.NewRequest("GET", v.url+"/-/ready", nil))
	if o := v.overview(); w.Code != http.StatusOK || !o.AllHealthy() {
		v.t.Fatalf("not ready: %s\n%+v\n%s", w.Body, o.Headline, must(os.ReadFile(v.file)))
	}
}

var (
	clusterWords = regexp.MustCompile(`(?i).{0,70}(^|[ ("])(roles?|quorum|clusters?|nodes?)([ ,:;)']|\. |\.?$).{0,50}`)
	markup       = regexp.MustCompile(`(?s)<(script|style).*?</(script|style)>|<[^>]*>`)
	consoleLink  = regexp.MustCompile(`href="[^"]*?((?:vms|nodes|incidents)/[^"?#]+)`)
)

// namesNoCluster fails for words of clusters. Flags, labels and paths keep their names.
func (v *virtual) namesNoCluster(where, text string) {
	v.t.Helper()
	for _, found := range clusterWords.FindAllString(strings.Join(strings.Fields(text), " "), -1) {
		v.t.Errorf("%s speaks of a cluster: %s", where, found)
	}
}

// showsNoCluster reads status, explain, and the console with its pages of machines and incidents.
func (v *virtual) showsNoCluster() {
	v.t.Helper()
	lines := []string{"hypervigil status --all"}
	for _, vm := range must(config.Load(v.file)).Clusters[0].VirtualMachines {
		lines = append(lines, "hypervigil explain "+vm.Name)
	}
	for _, line := range lines {
		code, out := v.command(line)
		if code == 1 || code == 2 { // higher ones describe the site
			v.t.Errorf("%s: exit status %d: %s", line, code, out)
		}
		v.namesNoCluster(line, out)
	}
	paths := []string{"/", "/incidents", "/maintenance", "/reports", "/preflight"}
	for n := 0; n < len(paths); n++ {
		page := v.get(paths[n])
		v.namesNoCluster(paths[n], html.UnescapeString(markup.ReplaceAllString(page, " ")))
		for _, link := range consoleLink.FindAllStringSubmatch(page, -1) {
			if !slices.Contains(paths, "/"+link[1]) {
				paths = append(paths, "/"+link[1])
			}
		}
	}
}

// episode is what follows one fault of one machine.
type episode struct {
	*virtual
	at    *lab.Lab
	fault model.Injected
	vm    string
}

func (v *virtual) cause(fault, vm string) episode { return v.causeIn(v.lab, fault, vm) }

func (v *virtual) causeIn(l *lab.Lab, fault, vm string) episode {
	v.t.Helper()
	in, err := l.Inject(model.Request{Fault: fault, VM: vm})
	check(v.t, err)
	return episode{v, l, in, vm}
}

func (e episode) String() string { return e.fault.Request.Fault + " of " + e.vm }

// commands are those to any machine since the fault.
func (e episode) commands() (list []model.Count) {
	for _, vm := range e.at.Counters().VMs {
		list = append(list, vm.Commands...)
	}
	return slices.DeleteFunc(list, func(c model.Count) bool { return c.At.Before(e.fault.At) })
}

func (e episode) pages() []page {
	return slices.DeleteFunc(e.sent(), func(p page) bool { return p.at.Before(e.fault.At) })
}

// staysUntouched waits, and expects no command since the fault.
func (e episode) staysUntouched(d time.Duration) {
	e.t.Helper()
	time.Sleep(d)
	if commands := e.commands(); len(commands) > 0 {
		e.t.Errorf("%s: commands %v, want none", e, commands)
	}
}

func (e episode) pagedNobody() {
	e.t.Helper()
	for _, p := range e.pages() {
		e.t.Errorf("%s: %s, want no page: %s", e, describe([]page{p}, e.fault.At), p.Annotations)
	}
}

// pagedOnce expects one page since the fault, with all the parts in its labels or texts.
func (e episode) pagedOnce(parts ...string) {
	e.t.Helper()
	pages := e.pages()
	var text string
	for _, p := range pages {
		text += fmt.Sprintln(map[string]string(p.Labels), p.Annotations["summary"], p.Annotations["description"])
	}
	e.t.Logf("%s: %s\n%s", e, describe(pages, e.fault.At), text)
	lacks := func(part string) bool { return !strings.Contains(text, part) }
	if len(pages) != 1 || slices.ContainsFunc(parts, lacks) {
		e.t.Errorf("%s: want one page with %q", e, parts)
	}
}

// isHealed expects a first command within a limit, and then a healthy site. It returns the methods of all commands.
func (e episode) isHealed(limit time.Duration) (methods []string) {
	e.t.Helper()
	e.within(limit+time.Minute, e.String()+" gets a command", func() bool { return len(e.commands()) > 0 })
	took := e.commands()[0].At.Sub(e.fault.At)
	e.t.Logf("%s: first command after %s", e, took)
	if took > limit+meter.Ordinary().Stall.Longest { // a single fault may meet a stall of WMI
		e.t.Errorf("%s: want the first command within %s", e, limit)
	}
	e.settles()
	for _, c := range e.commands() {
		methods = append(methods, c.Method)
	}
	return methods
}

// ends lets an operator end the fault.
func (e episode) ends() {
	e.t.Helper()
	e.at.Heal(e.fault.ID)
	e.settles()
}

// settles waits until all SQL Servers are healthy, and nothing needs an operator.
func (e episode) settles() {
	e.t.Helper()
	e.within(10*time.Minute, "all is healthy after "+e.String(), func() bool {
		o := e.overview()
		down := slices.ContainsFunc(e.at.State().Instances, func(i lab.InstanceState) bool { return !i.Up })
		calling := slices.ContainsFunc(o.Alerts.Firing, func(a overview.Alert) bool { return a.Recovery || a.Severity == "critical" })
		return !down && !calling && o.AllHealthy() && len(o.Causes) == 0
	})
}
