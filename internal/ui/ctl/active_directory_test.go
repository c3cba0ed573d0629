package ctl_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/test/support/adtest"
	"github.com/hypervigil/hypervigil/internal/test/support/gsstest"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

// TestActiveDirectory runs the programs in a domain of Samba. Hosts and guests are those of the lab, behind a WinRM listener of MIT's GSS
// library, which asks the domain about each login.
func TestActiveDirectory(t *testing.T) {
	if !adtest.Apart(t) {
		return
	}
	net.DefaultResolver = &net.Resolver{} // Samba is the name server here, and the test has its process for itself
	ostest.CacheDir(t)
	l, err := lab.Start(lab.Options{Dir: t.TempDir(), Logger: log.NewNopLogger()})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	path, err := l.Config(lab.ConfigOptions{HoldOff: time.Second, Sample: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	s := &directoryFixture{lab: l, config: path}
	for _, line := range l.Exports() {
		if name, _, ok := strings.Cut(strings.TrimPrefix(line, "export HYPERVIGIL_LAB_WINRM_"), "="); ok && name != line {
			s.machines = append(s.machines, name)
		}
	}
	s.domain = adtest.Start(t, s.machines...)
	gsstest.Start(t, gsstest.Options{Listen: "0.0.0.0:5985", Env: []string{"KRB5_KTNAME=FILE:" + s.domain.Keytab}, Handler: s.windows(t)})
	for _, scheme := range []config.Scheme{config.Kerberos, config.NTLM} {
		t.Run(string(scheme), func(t *testing.T) { s.login(t, scheme) })
	}
	t.Run("not replicated yet", s.late)
}

// directoryFixture is the lab's cluster in a domain.
type directoryFixture struct {
	lab      *lab.Lab
	domain   *adtest.Domain
	machines []string
	config   string // the lab's own
}

// windows answers the decrypted requests for all machines.
func (d *directoryFixture) windows(t *testing.T) http.Handler {
	t.Helper()
	ca, err := os.ReadFile(d.lab.CAFile())
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	password, err := os.ReadFile(filepath.Join(filepath.Dir(d.config), "winrm-reader.pass"))
	if err != nil {
		t.Fatal(err)
	}
	return &httputil.ReverseProxy{
		Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}},
		Rewrite: func(r *httputil.ProxyRequest) {
			name, _, _ := strings.Cut(r.In.Host, ".")
			r.SetURL(&url.URL{Scheme: "https", Host: d.lab.Address(strings.ToUpper(name))})
			r.Out.SetBasicAuth("hv-reader", strings.TrimSpace(string(password)))
		},
	}
}

// configure writes a hypervigil.yml for the domain, in which one account has all roles, and returns its path and that of the password.
func (d *directoryFixture) configure(t *testing.T, account string, scheme config.Scheme, password string) (path, secret string) {
	t.Helper()
	dir := t.TempDir()
	path, secret = filepath.Join(dir, "hypervigil.yml"), filepath.Join(dir, "password")
	text, err := os.ReadFile(d.config)
	if err != nil {
		t.Fatal(err)
	}
	user := adtest.Name + `\` + account
	if scheme == config.Kerberos {
		user = account + "@" + strings.ToLower(adtest.Realm) // as Active Directory shows it
	}
	changes := []string{
		"credentials:\n", fmt.Sprintf("credentials:\n  domain: {username: '%s', password_file: %s, scheme: %s}\n", user, secret, scheme),
		"reader: winrm-reader", "reader: domain", "operator: winrm-operator", "operator: domain", "guest_operator: guest-operator",
		"guest_operator: domain", "winrm: https", "winrm: http",
	}
	for _, name := range d.machines {
		changes = append(changes, `"`+d.lab.Address(name)+`"`, strings.ToLower(name+"."+adtest.Realm))
	}
	write(t, path, strings.NewReplacer(changes...).Replace(string(text)))
	write(t, secret, password)
	return path, secret
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// login starts all programs with a wrong password, which must not lock the account, and corrects it.
func (d *directoryFixture) login(t *testing.T, scheme config.Scheme) {
	account := "hv-" + string(scheme)
	d.domain.Add(account, "Right-Pa55", adtest.Everywhere)
	path, secret := d.configure(t, account, scheme, "Wrong-Pa55")
	found := together(t, path, func() bool { return d.domain.Rejected(account) > 0 })
	if n := d.domain.Rejected(account); n < 1 || n > 4 {
		t.Errorf("the domain has counted %d wrong passwords, want 1 to 4: the fifth one locks the account\n%s", n, found)
	}
	write(t, secret, "Right-Pa55")
	probe := newProbe(t, path)
	for _, target := range []string{"module=hyperv&target=hv-lab/HV1", "module=wsfc&target=hv-lab", "module=guest&target=hv-lab/SQL01"} {
		if failed := probe(target); failed != "" {
			t.Errorf("%s with the right password:\n%s", target, failed)
		}
	}
}

// late logs in with a new account that the preferred domain controller does not know yet. Replication can take hours.
func (d *directoryFixture) late(t *testing.T) {
	d.domain.Add("hv-late", "Right-Pa55", adtest.FirstOnly)
	path, _ := d.configure(t, "hv-late", config.Kerberos, "Right-Pa55")
	const soon = 30 * time.Second
	probe := newProbe(t, path)
	for began := time.Now(); ; time.Sleep(time.Second) {
		failed := probe("module=hyperv&target=hv-lab/HV1")
		if failed == "" {
			return
		}
		if time.Since(began) > soon {
			t.Fatalf("after %s:\n%s", soon, failed)
		}
	}
}

// newProbe starts an exporter, and returns a function that probes a target and returns the lines about failed collectors.
func newProbe(t *testing.T, path string) func(target string) string {
	t.Helper()
	e, err := exporter.New(exporter.Options{ConfigFile: path, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = e.Close(context.Background()) })
	return func(target string) (failed string) {
		w := httptest.NewRecorder()
		e.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/probe?"+target, nil))
		for line := range strings.Lines(w.Body.String()) {
			name, _, _ := strings.Cut(line, "{")
			if (name == "probe_success" || name == "probe_collector_success") && !strings.HasSuffix(line, " 1\n") {
				failed += line
			}
		}
		return failed
	}
}
