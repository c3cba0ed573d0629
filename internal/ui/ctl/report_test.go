package ctl_test

import (
	"bytes"
	"context"
	"encoding/csv"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/reporting/report"
	"github.com/hypervigil/hypervigil/internal/ui/console"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// serveHistory serves a console with a history, and returns its URL.
func serveHistory(t *testing.T, cfg *config.Config, book *history.Book) string {
	t.Helper()
	state := incident.New(cfg, time.Now())
	h, err := console.New(console.Options{
		State: func() *incident.State { return &state }, Take: func(context.Context, incident.Event) error { return nil },
		Reload: func() error { return nil }, Approver: func(*http.Request) (string, error) { return "", http.ErrNoCookie }, Denied: func() {},
		List: ledger.NewMemory().List, Gatherer: prometheus.NewRegistry(), Logger: log.NewNopLogger(),
		History: func(context.Context, time.Time, time.Time) (*history.Book, error) { return book, nil },
	})
	if err != nil {
		t.Fatal(err)
	}
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return server.URL
}

// oddName would be a formula in a spreadsheet, and markup in a page.
const oddName = `=SUM(1,"<b>")`

// serveMarch serves a simulated March 2025, in which a VM with an odd name crashed once.
func serveMarch(t *testing.T) string {
	t.Helper()
	march := time.Date(2025, 3, 1, 0, 0, 0, 0, time.UTC)
	from, april := march.Add(50*time.Hour), march.AddDate(0, 1, 0)
	to := from.Add(47 * time.Minute)
	head, _ := json.Marshal(history.Head{Since: march, Until: april, SimulatedUntil: april})
	record, _ := json.Marshal(history.Record{
		Spans: []history.Span{
			{From: march, State: history.NotRunning},
			{From: march.Add(12 * time.Minute), State: history.Up},
			{From: from, State: history.Down},
			{From: to, State: history.Up},
		},
		Outages: []history.Outage{{
			From: from, To: to, State: history.Down, Incident: "one", Fault: evidence.Service, Closed: true, RepairedBy: incident.BySomebodyElse,
			Plan: history.Plan{Rung: config.RungRestartService, At: from.Add(2 * time.Second), Stage: history.WouldAct},
		}},
	})
	key := history.MonthOf(march).Key(history.Subject{Cluster: "0012", VM: oddName, Name: "MSSQLSERVER"})
	book, err := history.Read([]ledger.Op{{Key: history.HeadKey, Value: head}, {Key: key, Value: record}})
	if err != nil {
		t.Fatal(err)
	}
	cfg := config.Default()
	cfg.Clusters = []*config.Cluster{{Name: "0012", Mode: config.Act, VirtualMachines: []*config.VirtualMachine{
		{Name: oddName, Policy: config.StandardPolicy, SQLServers: []*config.SQLServer{{Instance: "MSSQLSERVER"}}},
	}}}
	return serveHistory(t, cfg, book)
}

func TestReportInEachFormat(t *testing.T) {
	t.Parallel()
	url := serveMarch(t)
	march := func(args ...string) string {
		return run(t, append([]string{"report", "--receiver.url", url, "--month", "2025-03"}, args...)...)
	}
	file := filepath.Join(t.TempDir(), "march.html")
	march("--out", file) // its ending names the format
	saved, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.Get(url + "/reports?month=2025-03")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var page bytes.Buffer
	if _, err := page.ReadFrom(resp.Body); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"text": march(), "file": string(saved), "page": page.String()} {
		for _, want := range []string{
			"In March 2025, 0 of 1 SQL Server met the target of 99.9 %", "99.894 %", "12 min Hypervigil not running", "Ask first",
			"down for 47 min", "An operator or another program started it again.", "Hypervigil would have started it after 2 s, but was not allowed to.",
			"would have saved about 45 min", "restart_service: propose",
			"Simulated: ",
		} {
			if !strings.Contains(strings.ReplaceAll(text, "\u00a0", " "), want) {
				t.Errorf("the %s lacks %q", name, want)
			}
		}
		if strings.Contains(text, oddName) != (name == "text") {
			t.Errorf("the %s does not show the name as text", name)
		}
	}
	for _, outside := range []string{"<script", "href=", "src="} {
		if bytes.Contains(saved, []byte(outside)) {
			t.Errorf("the file has %s", outside)
		}
	}
	var r report.Report
	if err := json.Unmarshal([]byte(march("-o", "json")), &r); err != nil || r.Availability[0].Down != 2820 || !r.Simulated {
		t.Errorf("JSON: %+v, %v; want 2820 s down, simulated", r, err)
	}
	for table, cells := range map[string][]string{
		"availability": {"'0012", "'" + oddName, "99.8946", "2820", "true"},
		"outages":      {"'" + oddName + " crashed", "2025-03-03T02:00:00Z", "somebody_else", "-2698", "2025-03-03 02:00:00"},
		"events":       {"SQL Server " + oddName + " crashed", "2025-03-03 02:00:00", "2025-03-03 02:47:00", "UTC", "2820"},
		"advice":       {"service", "ask_first"},
	} {
		rows, err := csv.NewReader(strings.NewReader(march("--format", "csv", "--table", table))).ReadAll()
		if err != nil || len(rows) < 2 {
			t.Fatalf("%s: %v, %v", table, rows, err)
		}
		for _, want := range cells {
			if !slices.Contains(rows[1], want) {
				t.Errorf("%s: %q lacks %q", table, rows[1], want)
			}
		}
	}
}

func TestReportOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"availability": [{"label": "SQL07", "omitted_outages": 2}], "outages": [{"from": "2025-03-03T02:00:00Z",
			"title": "SQL07 crashed", "ending": "It is back.", "response": "Hypervigil started it.", "result_text": "The action helped"}]}`)
	}))
	defer server.Close()
	got := run(t, "report", "--receiver.url", server.URL)
	for _, want := range []string{"\nSQL07  ", "SQL07 had 2 more", "02:00  SQL07 crashed.", "started it.", "It is back. The action helped."} {
		if !strings.Contains(got, want) {
			t.Errorf("the report lacks %q:\n%s", want, got)
		}
	}
}

func TestCSVForEachRegion(t *testing.T) {
	t.Parallel()
	url := serveMarch(t)
	for args, want := range map[string]string{
		"":                                      ",99.8946,99.9,",
		"--separator semicolon":                 ";99,8946;99,9;",
		"--separator semicolon --decimal point": ";99.8946;99.9;",
		"--separator tab":                       "\t99.8946\t99.9\t",
		"--decimal comma":                       `,"99,8946","99,9",`,
		"--table outages":                       ",response,incident,simulated,event,", // the released columns keep their places
	} {
		got := run(t, strings.Fields("report --month 2025-03 --format csv --receiver.url "+url+" "+args)...)
		if !strings.Contains(got, want) {
			t.Errorf("report %s = %q, want %q", args, got, want)
		}
	}
	for path, want := range map[string]string{
		"/reports?month=2025-03":        "month=2025-03&amp;table=events&amp;separator=semicolon",
		"/api/v1/report?separator=pipe": "is not a separator; use comma, semicolon or tab",
		"/api/v1/report?decimal=dot":    "is not a decimal mark; use point or comma",
	} {
		resp, err := http.Get(url + path)
		if err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || !bytes.Contains(got, []byte(want)) {
			t.Errorf("%s = %s, %v; want %q", path, got, err, want)
		}
	}
}

func TestReportOfAWrongMonth(t *testing.T) {
	t.Parallel()
	url := serveMarch(t)
	for args, want := range map[string]string{
		"--month March":        "such as 2026-11",
		"--month 2999-01":      "2999-01 has not begun",
		"--month 2024-01":      "Nothing was recorded in January 2024",
		"--table outages":      "--table needs --format=csv",
		"--separator tab":      "--separator needs --format=csv",
		"--separator pipe":     "semicolon",
		"--format csv -o json": "use either",
	} {
		var out bytes.Buffer
		code := ctl.Run(t.Context(), append([]string{"report", "--receiver.url", url}, strings.Fields(args)...), &out, &out)
		if !strings.Contains(out.String(), want) || (code == 0) != (args == "--month 2024-01") {
			t.Errorf("report %s = %d, %q; want %q", args, code, &out, want)
		}
	}
}
