package receiver_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestRecoveryOverHTTP restarts a crashed SQL Server on a cluster whose WinRM listens on HTTP, as Windows is installed.
func TestRecoveryOverHTTP(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Run(t, config.NTLM.String(), func(t *testing.T) { recoverOverHTTP(t, config.NTLM, lab.Options{}) })
	// A real KDC needs the real clock.
	for scheme, options := range map[config.Scheme]func(*testing.T) lab.Options{
		config.Kerberos: func(t *testing.T) lab.Options {
			r := kdctest.Start(t)
			return lab.Options{Kerberos: &lab.Kerberos{
				Realm: r.Name, ConfigFile: r.Config, Services: r.Keytab(lab.ServiceWinRM, lab.ServiceSQL), Accounts: r.Keytab(lab.Accounts()...),
			}}
		},
		// The configuration has no credentials, and the receiver runs as an account that has logged in.
		config.Integrated: func(t *testing.T) lab.Options {
			r := kdctest.Start(t)
			r.Add(lab.Administrator, "secret")
			r.Login(lab.Administrator, "secret", "1h")
			return lab.Options{Kerberos: &lab.Kerberos{Realm: r.Name, ConfigFile: r.Config, Services: r.Keytab(lab.ServiceWinRM, lab.ServiceSQL)}}
		},
	} {
		t.Run(scheme.String(), func(t *testing.T) {
			t.Parallel()
			recoverOverHTTP(t, scheme, options(t))
		})
	}
}

func recoverOverHTTP(t *testing.T, scheme config.Scheme, o lab.Options) {
	o.Scheme, o.WinRM = scheme, config.HTTP
	c := newChainOn(t, o, quickPolicy)
	s := c.serve()
	s.ready()
	in, err := c.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"})
	if err != nil {
		t.Fatal(err)
	}
	at := time.Time(in.At).Add(time.Millisecond)
	c.alerts.set(at, serviceAlert("SQL01"))
	if code := c.post(s.webhook, body("firing", at, serviceAlert("SQL01"))); code != http.StatusAccepted {
		t.Fatalf("webhook answered %d, want 202", code)
	}
	c.heal("SQL01")
	if i := s.phase(incident.Healed, 30*time.Second); i.HealedBy != incident.ByHypervigil {
		t.Errorf("healed by %q, want hypervigil", i.HealedBy)
	}
	if diff := cmp.Diff([]string{"Win32_Service.StartService"}, methods(c.lab, "SQL01")); diff != "" {
		t.Errorf("commands received (-want +got):\n%s", diff)
	}
}
