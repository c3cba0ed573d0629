package ctl_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/checkup"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// TestCheckup goes from a node's address to a report, a web page and a configuration, as an administrator does who has nothing else.
func TestCheckup(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		cache := ostest.CacheDir(t)
		vars := serve(t, "--as-installed", "--era", "today")
		dir := t.TempDir()
		page, file := filepath.Join(dir, "report.html"), filepath.Join(dir, "hypervigil.yml")
		check := func(node string, more ...string) (code int, out, errs string) {
			var stdout, stderr bytes.Buffer
			args := append([]string{"checkup", node, "--credentials", vars["CREDENTIALS"]}, more...)
			code = ctl.Run(t.Context(), args, &stdout, &stderr)
			return code, stdout.String(), stderr.String()
		}
		code, out, errs := check(vars["NODE"], "--html", page, "--save", file)
		if code != 0 || !strings.HasPrefix(out, "hv-lab: 3 nodes, 5 VMs, 5 SQL Servers.\n\nNo problems found.\n") ||
			!strings.Contains(out, "\n  Yes, if SQL Server crashes, SQL Server hangs, Windows fails") {
			t.Errorf("a healthy cluster: %d, %s\n%s", code, out, errs)
		}
		if _, err := config.Load(file); err != nil {
			t.Errorf("--save: %v", err)
		}
		html, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		text := string(html)
		for _, want := range []string{"<title>Check-up of hv-lab</title>", "No problems found.", `SQL03\REPORTING`, "</html>"} {
			if !strings.Contains(text, want) {
				t.Errorf("the page lacks %q", want)
			}
		}
		for _, account := range []string{vars["READER_USER"], vars["SQL_USER"], "src=", "<link", "<script", "@import", "url("} {
			if strings.Contains(strings.ReplaceAll(text, "hypervigil/hypervigil", ""), account) {
				t.Errorf("the page has %q", account)
			}
		}
		if left, err := os.ReadDir(cache); err != nil || len(left) > 0 {
			t.Errorf("it leaves %v in the cache, %v", left, err)
		}

		var before, after checkup.Report
		for _, r := range []*checkup.Report{&before, &after} {
			_, out, errs := check(vars["NODE"], "--output", "json")
			if err := json.Unmarshal([]byte(out), r); err != nil {
				t.Fatalf("--output json: %v, %s", err, errs)
			}
			r.At = before.At
		}
		if a, b := marshal(t, before), marshal(t, after); a != b || len(before.Servers) != 5 {
			t.Errorf("two runs differ:\n%s\n%s", a, b)
		}

		for node, want := range map[string]string{
			"nowhere.invalid": "read nowhere.invalid: host name nowhere.invalid not found. Use the full name",
			`sql01\SALES`:     "this is the name of a SQL Server",
		} {
			if code, out, errs := check(node); code != 1 || out != "" || !strings.Contains(errs, want) {
				t.Errorf("checkup %s = %d, %q, %q, want 1 and %q", node, code, out, errs, want)
			}
		}
		text = run(t, "discover", "--node", vars["NODE"], "--credentials", vars["CREDENTIALS"])
		if saved, err := os.ReadFile(file); err != nil || string(saved) != text {
			t.Errorf("--save differs from discover: %v", err)
		}
		wrong := strings.Replace(vars["CREDENTIALS"], "credentials.yml", "reader.pass", 1)
		if err := os.WriteFile(wrong, []byte("wrong"), 0o600); err != nil {
			t.Fatal(err)
		}
		if code, _, errs := check(vars["NODE"]); code != 1 || !strings.Contains(errs, "rejected the account or its password") ||
			!strings.Contains(errs, "Correct the password in "+wrong) {
			t.Errorf("with a wrong password: %d, %s", code, errs)
		}
	})
}

func marshal(t *testing.T, r checkup.Report) string {
	t.Helper()
	b, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// TestCheckupOfAMixedSite: what is not checked is printed, and is no reason for another exit status.
func TestCheckupOfAMixedSite(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	ostest.CacheDir(t)
	virtual.Test(t, func(t *testing.T) {
		vars := serve(t, "--as-installed", "--mixed")
		var out bytes.Buffer
		code := ctl.Run(t.Context(), []string{"checkup", `\\` + vars["NODE"], "--credentials", vars["CREDENTIALS"]}, &out, &out)
		t.Log(&out)
		for _, want := range []string{"No problems found.\n", "where:  ERP01", "where:  FW01", "where:  WEB01"} {
			if code != 0 || !strings.Contains(out.String(), want) {
				t.Errorf("exit status %d, want 0 and %q", code, want)
			}
		}
	})
}

// TestCheckupWithoutACluster: neither the text nor the page names what the user does not have.
func TestCheckupWithoutACluster(t *testing.T) {
	ostest.CacheDir(t)
	for flag, wants := range map[string][]string{
		"--single":       {"mes01: 1 SQL Server.\n", "Yes, if SQL Server crashes or SQL Server hangs. By default, it asks"},
		"--runs-on=host": {"hv1: 1 host, ", " HOST ", " HV1 ", "Yes, if SQL Server crashes, SQL Server hangs or Windows fails."},
	} {
		virtual.Run(t, flag, func(t *testing.T) {
			vars := serve(t, "--as-installed", "--era", "today", flag)
			page := filepath.Join(t.TempDir(), "report.html")
			var out bytes.Buffer
			args := []string{"checkup", vars["NODE"], "--credentials", vars["CREDENTIALS"], "--html", page, "--save", page + ".yml", "--standalone"}
			code := ctl.Run(t.Context(), args, &out, &out)
			t.Log(&out)
			for _, want := range append(wants, "No problems found.\n") {
				if code != 0 || !strings.Contains(out.String(), want) {
					t.Errorf("%s: exit status %d, want 0 and %q", flag, code, want)
				}
			}
			html, err := os.ReadFile(page)
			if found := regexp.MustCompile(`(?i).*\b(cluster|role|node|quorum).*`).FindAllString(out.String()+string(html), -1); err != nil || found != nil {
				t.Errorf("%s: %q, %v", flag, found, err)
			}
		})
	}
}
