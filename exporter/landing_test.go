package exporter_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestLandingPageNamesWhatFailed: the page lists a target until its next successful probe.
func TestLandingPageNamesWhatFailed(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := serve(t, still(func(p *model.Profile) { p.ServiceStart = 0 }), lab.ConfigOptions{})
		const probe = "/probe?module=mssql_availability&target=hv-lab%2FSQL01%2FMSSQLSERVER"
		shows := func(want bool) {
			t.Helper()
			s.get(http.MethodGet, probe, nil)
			body := s.get(http.MethodGet, "/", nil).Body.String()
			if strings.Contains(body, "Failed probes") != want || strings.Contains(body, "tcp_refused") != want {
				t.Errorf("the page shows a failure: %t, want %t", !want, want)
			}
		}
		shows(false)
		in, err := s.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"})
		if err != nil {
			t.Fatal(err)
		}
		shows(true)
		if body := s.get(http.MethodGet, probe+"&debug=true", nil).Body.String(); !strings.Contains(body, dial.Refused.Describe()) {
			t.Error("?debug=true does not say what the reason means")
		}
		s.lab.Heal(in.ID)
		s.pass(time.Minute)
		shows(false)
	})
}
