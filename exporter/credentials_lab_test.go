package exporter_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

// TestABadSecretStopsItsOwnTargetsAlone: at start, credentials with an unusable secret are accepted. A check and a reload reject them.
func TestABadSecretStopsItsOwnTargetsAlone(t *testing.T) {
	t.Parallel()
	realm := kdctest.Start(t)
	keytab := realm.Keytab("hv-other")
	s := serve(t, still(nil), lab.ConfigOptions{})
	good, err := os.ReadFile(s.config)
	if err != nil {
		t.Fatal(err)
	}
	password := filepath.Join(t.TempDir(), "sql.pass")
	text := strings.Replace(string(good), "credentials:\n", fmt.Sprintf(`kerberos: {config_file: %q}
credentials:
  lost: {username: hypervigil, password_file: %q}
  foreign: {username: hv-reader, scheme: kerberos, keytab_file: %q}
`, realm.Config, password, keytab), 1)
	for instance, credential := range map[string]string{
		"SQL02/MSSQLSERVER": "lost", "SQL03/MSSQLSERVER": `foreign, spn: "MSSQLSvc/sql03:1433"`,
	} {
		address := fmt.Sprintf("address: %q, credential: ", s.lab.Address(instance))
		text = strings.Replace(text, address+"sql-monitor", address+credential, 1)
	}
	if err := os.WriteFile(s.config, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	says := []string{
		`read password of credential "lost": open ` + password + ": " + ostest.NoFile(),
		`read keytab of credential "foreign": ` + keytab + ": the keytab has no key of hv-reader@" + realm.Name,
	}
	_, checked := exporter.Check(s.config)
	for name, err := range map[string]error{"Check": checked, "Reload": s.Reload()} {
		for _, want := range says {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s() = %v, want %q", name, err, want)
			}
		}
	}
	old := s.Exporter
	var seen safeBuffer
	s.Exporter, err = exporter.New(exporter.Options{
		ConfigFile: s.config, Logger: log.NewLogfmtLogger(&seen), Registry: prometheus.NewPedanticRegistry(),
	})
	if err != nil {
		s.Exporter = old
		t.Fatalf("New() = %v, want an exporter of the other targets", err)
	}
	defer func() {
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
		s.Exporter = old
	}()
	for _, want := range says {
		if !strings.Contains(strings.ReplaceAll(seen.String(), `\"`, `"`), want) {
			t.Errorf("the log lacks %q:\n%s", want, seen.String())
		}
	}
	wants := func(vm, want string) {
		t.Helper()
		all, _ := s.scrape(t, "mssql_availability", "hv-lab/"+vm+"/MSSQLSERVER", 60)
		if got := fmt.Sprint(present(all, "mssql_up", "probe_failure_reason")); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", vm, got, want)
		}
	}
	wants("SQL01", "mssql_up{")
	wants("SQL02", `reason="auth"`)
	wants("SQL03", `reason="auth"`)
	b, err := os.ReadFile(filepath.Join(filepath.Dir(s.config), "sql-monitor.pass"))
	if err == nil {
		err = os.WriteFile(password, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	wants("SQL02", "mssql_up{")
}
