package console_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/adtest"
	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

// TestNoPageHasABarrier: axe-core finds no serious one in any page, on a wide and a narrow screen, light and dark.
func TestNoPageHasABarrier(t *testing.T) {
	t.Parallel()
	if !adtest.Apart(t) { // Chromium always looks for a route to the internet
		return
	}
	chromium := external.Need(t, "chromium")
	where, err := exec.CommandContext(t.Context(), external.Need(t, "node:axe-core"), "-p", "require.resolve('axe-core/axe.min.js')").Output()
	if err != nil {
		t.Fatal(err)
	}
	axe, err := os.ReadFile(strings.TrimSpace(string(where)))
	if err != nil {
		t.Fatal(err)
	}
	b := newBrowser(t)
	b.usePrometheus(falling("x"))
	b.useHistory()
	b.signIn()
	// The page as an operator sees it, with everything unfolded, and with axe-core instead of its own script.
	own := regexp.MustCompile(`(?s)<script>.*</script>`)
	const run = `<script>onload = () => axe.run(document, {resultTypes: ["violations"]}).then((r) => parent.postMessage(
		r.violations.map((v) => ({id: v.id, impact: v.impact, at: v.nodes.map((n) => n.html)})), "*"))</script>`
	// One page shows all others, one after the other: Chromium takes long to start.
	const all = `<!doctype html><iframe id="page"></iframe><pre id="found"></pre><script>
		const page = document.getElementById("page"), found = {}, views = [];
		for (const path of ["/", "/incidents/one", "/vms/hv-cl1/SQL01", "/vms/hv-cl1/SQL01/charts", "/nodes/hv-cl1/HV1", "/incidents", "/reports", "/login",
			"/runbooks/SQLServerDown"])
			for (const scheme of ["", "/dark"]) for (const width of [1280, 390]) views.push([scheme + path, width]);
		const next = () => {
			if (views.length === 0) document.getElementById("found").textContent = JSON.stringify(found);
			else [page.src, page.width] = views[0];
		};
		onmessage = (e) => { found[views.shift().join(" ")] = e.data; next(); };
		next();
	</script>`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		if r.URL.Path == "/all" {
			fmt.Fprint(w, all)
			return
		}
		page := b.send("GET", cmp.Or(strings.TrimPrefix(r.URL.Path, "/dark"), "/"), nil).Body.String()
		page = own.ReplaceAllLiteralString(page, "<script>"+string(axe)+"</script>"+run)
		page = strings.ReplaceAll(page, "<details ", "<details open ")
		if strings.HasPrefix(r.URL.Path, "/dark") {
			page = strings.ReplaceAll(page, "(prefers-color-scheme: dark)", "all")
		}
		fmt.Fprint(w, page)
	}))
	t.Cleanup(server.Close)
	out, err := exec.CommandContext(t.Context(), chromium, "--headless=new", "--no-sandbox", "--disable-gpu", "--user-data-dir="+t.TempDir(),
		"--virtual-time-budget=60000", "--dump-dom", server.URL+"/all").Output()
	if err != nil {
		t.Fatal(err)
	}
	var found map[string][]struct {
		ID, Impact string
		At         []string
	}
	m := regexp.MustCompile(`(?s)<pre id="found">(.*?)</pre>`).FindSubmatch(out)
	if m == nil || json.Unmarshal([]byte(html.UnescapeString(string(m[1]))), &found) != nil || len(found) != 9*4 {
		t.Fatalf("axe-core did not check every page: %.300s", out)
	}
	for view, list := range found {
		for _, f := range list {
			if f.Impact == "serious" || f.Impact == "critical" {
				t.Errorf("%s: %s (%s) at %.300q", view, f.ID, f.Impact, f.At)
			}
		}
	}
}
