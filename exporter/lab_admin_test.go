package exporter_test

import (
	"database/sql"
	"net/url"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	mssql "github.com/microsoft/go-mssqldb"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestTheAdministratorsConnectionOfTheLab uses the dedicated administrator connection while SQL Server is healthy, while an administrator
// occupies the connection, while all logins hang, and after the process has ended.
func TestTheAdministratorsConnectionOfTheLab(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := serve(t, still(nil), lab.ConfigOptions{})
		const target = "hv-lab/SQL01/MSSQLSERVER"
		look := func(want ...string) {
			t.Helper()
			all, _ := s.scrape(t, "admin", target, 30)
			for i, w := range want {
				want[i] = strings.Replace(w, "STATE", "mssql_remote_admin_state", 1)
			}
			wantSeries(t, all, want...)
		}
		look(`probe_success{} 1`, `mssql_logins_remote_admin_available{} 1`, `STATE{state="answers"} 1`)

		person := s.administrator(t, "SQL01/MSSQLSERVER")
		look(`probe_success{} 1`, `mssql_logins_remote_admin_available{} 0`, `STATE{state="taken"} 1`)
		if err := person.Close(); err != nil {
			t.Fatal(err)
		}

		hang, err := s.lab.Inject(model.Request{Fault: model.SQLHang, VM: "SQL01"})
		if err != nil {
			t.Fatal(err)
		}
		all, _ := s.scrape(t, "mssql_availability", target, 1)
		wantSeries(t, all, `mssql_up{} 0`)
		s.await(t, "admin", target, `mssql_logins_remote_admin_available{} 1`) // the person's has ended by now
		if !s.lab.Heal(hang.ID) {
			t.Fatal("not healed")
		}

		if _, err := s.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}); err != nil {
			t.Fatal(err)
		}
		look(`probe_success{} 0`, `probe_failure_reason{collector="admin_connection",reason="tcp_refused"} 1`,
			`mssql_logins_remote_admin_available{} 0`, `STATE{state="refused"} 1`)
	})
}

// administrator occupies the dedicated administrator connection of an instance with another client.
func (f *fixture) administrator(t *testing.T, instance string) *sql.DB {
	t.Helper()
	vm, _, _ := strings.Cut(instance, "/")
	u := url.URL{Scheme: "sqlserver", Host: f.lab.Address(instance + lab.Dedicated), User: url.UserPassword("hv-admin", f.accounts()["hv-admin"]), RawQuery: url.Values{
		"encrypt": {"strict"}, "certificate": {f.lab.CAFile()}, "hostNameInCertificate": {vm}, "dial timeout": {"20"},
	}.Encode()}
	connector, err := mssql.NewConnector(u.String())
	if err != nil {
		t.Fatal(err)
	}
	connector.Dialer = virtual.Network()
	db := sql.OpenDB(connector)
	t.Cleanup(func() { _ = db.Close() })
	db.SetMaxOpenConns(1)
	synctest.Wait() // SQL Server notices the end of the exporter's connection
	if err := db.PingContext(t.Context()); err != nil {
		t.Fatal(err)
	}
	return db
}

// await scrapes until a series is there.
func (f *fixture) await(t *testing.T, module, target, want string) {
	t.Helper()
	name, rest, _ := strings.Cut(want, "{} ")
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(100 * time.Millisecond) {
		all, _ := f.scrape(t, module, target, 30)
		if lines := all[name]; len(lines) == 1 && strings.HasSuffix(lines[0], "} "+rest) {
			return
		}
	}
	t.Fatalf("never %s", want)
}
