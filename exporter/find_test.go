package exporter

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// TestPageOfALargeSite: with 1,000 VMs, all probes of which fail, each page stays below 100 KB, and every VM is on one of them.
func TestPageOfALargeSite(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	e, file := start(t, &fakeTargets{})
	head, _, _ := strings.Cut(inventory, "      - name: SQL01")
	var b strings.Builder
	fmt.Fprintf(&b, head, strings.TrimSuffix(file, "hypervigil.yml")+"password")
	for n := range 1000 {
		fmt.Fprintf(&b, "      - name: SQL%04d\n        group: ROLE%04d\n", n, n)
		fmt.Fprintf(&b, "        guest: {address: v%d.corp.example}\n        sql_servers:\n", n)
		for port, instance := range []string{"MSSQLSERVER", "PAYROLL"} {
			fmt.Fprintf(&b, "          - {instance: %s, address: \"v%d.corp.example:%d\", credential: reader}\n", instance, n, 1433+port)
		}
	}
	write(t, file, b.String())
	if err := e.Reload(); err != nil {
		t.Fatal(err)
	}
	g, err := e.acquire()
	if err != nil {
		t.Fatal(err)
	}
	defer g.users.Done()
	for _, target := range g.order {
		target.last.failed = map[string]failedProbe{}
		for _, module := range g.modules() {
			target.last.failed[module] = failedProbe{[]dial.Reason{dial.TCPTimeout}, time.Unix(0, 0)}
		}
	}

	next := regexp.MustCompile(`rel="next" href="([^"]+)"`)
	vms := map[string]bool{}
	pages := 0
	for query := ""; ; {
		got := get(e, http.MethodGet, "/"+query)
		if got.Code != http.StatusOK || got.Body.Len() > 100_000 {
			t.Fatalf("%s: status %d, %d bytes, want at most 100,000", query, got.Code, got.Body.Len())
		}
		pages++
		body := got.Body.String()
		_, listed, _ := strings.Cut(body, "</form>")
		for _, vm := range regexp.MustCompile(`<th>SQL\d{4}</th>`).FindAllString(listed, -1) {
			if vms[vm] {
				t.Errorf("%s is on two pages", vm)
			}
			vms[vm] = true
		}
		link := next.FindStringSubmatch(body)
		if link == nil {
			break
		}
		query = strings.ReplaceAll(link[1], "&amp;", "&")
	}
	if len(vms) != 1000 || pages != (1000+3+perPage-1)/perPage {
		t.Errorf("%d VMs on %d pages, want 1000", len(vms), pages)
	}
}

func TestFind(t *testing.T) {
	t.Parallel()
	e, _ := start(t, &fakeTargets{})
	g, err := e.acquire()
	if err != nil {
		t.Fatal(err)
	}
	defer g.users.Done()
	g.targets[targetKey{"mssql", "hv-cl1/SQL01/SALES"}].last.failed = map[string]failedProbe{"mssql_availability": {}}
	all := []string{"hv-cl1", "hv-cl1/HV1", "hv-cl1/HV2", "hv-cl1/SQL01", "hv-cl1/SQL02"}
	for _, c := range []struct {
		name string
		of   selection
		want []string
	}{
		{"everything", selection{}, all},
		{"a cluster", selection{Search: "HV-CL1"}, all},
		{"a VM in any case", selection{Search: "sql02"}, all[4:]},
		{"an instance", selection{Search: "sales"}, all[3:4]},
		{"an address", selection{Search: "v2:1433"}, all[4:]},
		{"a type", selection{Search: "host"}, all[1:3]},
		{"two words", selection{Search: "host hv2"}, all[2:3]},
		{"what failed", selection{Failed: true}, all[3:4]},
		{"what failed and is called otherwise", selection{Search: "SQL02", Failed: true}, nil},
		{"nothing", selection{Search: "nosuch"}, nil},
	} {
		var got []string
		for _, e := range g.find(c.of) {
			got = append(got, e.rows[0].target)
		}
		if diff := cmp.Diff(c.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", c.name, diff)
		}
	}
}

// TestPageKeepsASearchAsText: whatever was searched for is shown as text, and a page that does not exist any more is the last one.
func TestPageKeepsASearchAsText(t *testing.T) {
	t.Parallel()
	e, _ := start(t, &fakeTargets{})
	body := get(e, http.MethodGet, "/?search=%22%3E%3Cscript%3E&page=7").Body.String()
	if strings.Contains(body, "<script") || !strings.Contains(body, `value="&#34;&gt;&lt;script&gt;"`) ||
		!strings.Contains(body, "Nothing found") {
		t.Errorf("the page shows the search as %s", body)
	}
	if body := get(e, http.MethodGet, "/?page=999999999999999999999").Body.String(); !strings.Contains(body, "1 to 5 of 5") {
		t.Errorf("a page beyond the last one shows %s", body)
	}
}

func TestPageNamesOnlyARealCluster(t *testing.T) {
	t.Parallel()
	e, file := start(t, &fakeTargets{})
	if body := get(e, http.MethodGet, "/").Body.String(); !strings.Contains(body, ">Cluster hv-cl1<") {
		t.Errorf("the page lacks the cluster: %s", body)
	}
	text := fmt.Sprintf(inventory, strings.TrimSuffix(file, "hypervigil.yml")+"password")
	write(t, file, strings.Replace(text, "    nodes:", "    runs_on: host\n    nodes:", 1))
	if err := e.Reload(); err != nil {
		t.Fatal(err)
	}
	body := get(e, http.MethodGet, "/").Body.String()
	if found := regexp.MustCompile(`(?i).*\b(clusters?|nodes?|quorum|wsfc)\b.*`).FindAllString(body, -1); found != nil {
		t.Errorf("without a cluster, the page has %q", found)
	}
}
