//go:build linux && !race

package ctl_test

import (
	"net/netip"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/test/support/adtest"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
)

// TestCheckupOnWindows is TestCheckupWithoutAnyFile with the Windows program. It logs in through SSPI, and encrypts WinRM over HTTP
// with it. The race detector would not see into that program, and only slow the lab down.
func TestCheckupOnWindows(t *testing.T) {
	if !adtest.Apart(t) { // Wine asks Linux for names
		return
	}
	wine := newWine(t)
	program := wine.build(t)
	realm, names := joined(t, "SQL01")
	mountHosts(t, names)
	// At the exit of a program, Wine destroys the locks of MIT Kerberos while another thread may still free a login. MIT Kerberos then ends
	// the process. Windows has no such library, so that run is repeated.
	checkup := func(cache string) (out string, err error) {
		t.Helper()
		env := []string{"KRB5_CONFIG=" + realm.Config, "KRB5CCNAME=FILE:" + cache}
		for range 3 {
			if out, err = wine.command(t, env, "wine", program, "checkup", full("HV1")); !strings.Contains(out, "k5_mutex_") {
				break
			}
		}
		return out, err
	}
	says := func(out, text string) bool { return strings.Contains(strings.Join(strings.Fields(out), " "), text) }
	out, err := checkup(realm.Cache())
	if err == nil || !says(out, "cannot read each other's encrypted messages. Use --credentials") {
		t.Errorf("with Wine's own Kerberos, which cannot encrypt: %v, %s", err, out)
	}
	wine.kerberosAsOnWindows(t)

	out, err = checkup(realm.Cache())
	t.Log(out)
	if err != nil || !healthy(out) {
		t.Errorf("a healthy cluster: %v", err)
	}
	t.Run("in time", func(t *testing.T) {
		quiet.Need(t)
		began := time.Now()
		_, err := checkup(realm.Cache())
		if took := time.Since(began); err != nil || took > 5*time.Second {
			t.Errorf("everything after %s, %v; want it within 5 s", took, err)
		}
	})
	if !says(out, "logs in with NTLM. where: SQL01 (MSSQLSvc/sql01.lab.example:1433) why:") {
		t.Error("the login with NTLM is not reported for SQL01 alone")
	}
	out, err = checkup(filepath.Join(t.TempDir(), "none"))
	if err == nil || !says(out, "a login through remote PowerShell or SSH ends there") {
		t.Errorf("without a login: %v, %s", err, out)
	}
}

// mountHosts lets all programs know these names. Only a test that runs apart may call it.
func mountHosts(t *testing.T, names map[string]netip.Addr) {
	t.Helper()
	hosts, text := filepath.Join(t.TempDir(), "hosts"), "127.0.0.1 localhost\n"
	for name, address := range names {
		text += address.String() + " " + name + "\n"
	}
	write(t, hosts, text)
	if err := syscall.Mount(hosts, "/etc/hosts", "", syscall.MS_BIND, ""); err != nil {
		t.Fatal(err)
	}
}

// kerberosAsOnWindows replaces Wine's Kerberos with testdata/kerberos.c, which says why.
func (w wineHome) kerberosAsOnWindows(t *testing.T) {
	t.Helper()
	const packages = `HKLM\System\CurrentControlSet\Control\Lsa\`
	w.library(t, "standin.dll", "testdata/kerberos.c")
	w.run(t, nil, "wine", "reg", "delete", packages+"Kerberos", "/f")
	w.run(t, nil, "wine", "reg", "add", packages+"standin", "/f")
	w.run(t, nil, "wine", "rundll32", "standin.dll,StorePassword")
}
