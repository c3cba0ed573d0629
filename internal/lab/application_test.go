package lab_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

// TestAWebServerAnswersWhileItWorks: in a VM without a SQL Server, at the URL of the lab's configuration.
func TestAWebServerAnswersWhileItWorks(t *testing.T) {
	t.Parallel()
	ostest.NeedDeadPorts(t)
	l := startFaultyAs(t, func(s model.Spec) model.Spec { return s.Serving("DC01", "W3SVC").Serving("SQL01", "SQLSERVERAGENT") })
	path, err := l.Config(lab.ConfigOptions{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	cluster := cfg.Cluster("hv-lab")
	if agent := cluster.VirtualMachine("SQL01").Service("SQLSERVERAGENT"); agent == nil || agent.Check != "" {
		t.Errorf("SQL Server Agent = %+v, want one without a check", agent)
	}
	url := cluster.VirtualMachine("DC01").Service("W3SVC").URL()
	pem, err := os.ReadFile(l.CAFile())
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	get := func(timeout time.Duration) error {
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		answer, err := client.Do(r)
		if err != nil {
			return err
		}
		return answer.Body.Close()
	}
	for _, tt := range []struct {
		fault   string
		timeout time.Duration
		want    error
	}{
		{model.WebCrash, time.Minute, wire.ErrRefused},
		{model.WebStop, time.Minute, wire.ErrRefused},
		{model.WebHang, 100 * time.Millisecond, context.DeadlineExceeded},
	} {
		if err := get(time.Minute); err != nil {
			t.Fatalf("before %s: %v", tt.fault, err)
		}
		in, err := l.Inject(model.Request{Fault: tt.fault, VM: "DC01"})
		if err != nil {
			t.Fatal(err)
		}
		if err := get(tt.timeout); !errors.Is(err, tt.want) {
			t.Errorf("%s: got %v, want %v", tt.fault, err, tt.want)
		}
		later := func(m *model.Model) { m.Advance(m.Now().Add(time.Minute)) } // stops and starts take a moment
		l.With(later)
		l.Heal(in.ID)
		l.With(later)
	}
}
