package preflight_test

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestServices(t *testing.T) {
	if testing.Short() {
		t.Skip("it runs preflight many times")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick()).Serving("SQL01", "SQLSERVERAGENT", "A", "B", "C", "D").Serving("DC01", "W3SVC")
		spec.VMs = slices.DeleteFunc(spec.VMs, func(vm model.VMSpec) bool { return len(vm.Services) == 0 })
		s := start(t, spec)
		if r := s.run(t, nil); len(r.Findings)+len(r.Unchecked) > 0 {
			t.Errorf("healthy services: findings %q, unchecked %v", texts(r.Findings), r.Unchecked)
		}
		pools := s.prometheus.pools
		s.prometheus.pools = slices.DeleteFunc(slices.Clone(pools), func(p string) bool { return strings.HasPrefix(p, "service_") })
		misconfiguration{want: []string{"error prometheus: Prometheus lacks a scrape job for the services*hypervigilctl generate prometheus"}}.check(t, s)
		s.prometheus.pools = pools

		status := virtual.Serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			code, _ := strconv.Atoi(r.URL.Path[1:])
			w.WriteHeader(code)
		}))
		stranger := virtual.Unstarted(t, http.NotFoundHandler())
		stranger.StartTLS()
		if _, err := s.Inject(model.Request{Fault: model.WebCrash, VM: "SQL01", Instance: "D"}); err != nil {
			t.Fatal(err)
		}
		s.Alter(lab.Alteration{Revoked: []lab.Revoked{{Machine: "DC01", User: "hv-reader", Right: lab.ReadServices}}})
		r := s.run(t, func(c *config.Config) {
			vm := c.VirtualMachine("hv-lab", "SQL01")
			vm.Service("A").Check, vm.Service("B").Check, vm.Service("C").Check = status+"/503?key=hidden", status+"/401", stranger.URL
			vm.Services = append(vm.Services, &config.Service{Name: "SQLSERVERAGNT"}, &config.Service{Name: "SQL Server Agent"}, &config.Service{Name: "Spooler"})
		})
		const each, correct = "On each of them, as an administrator:\n", "Correct its name in hypervigil.yml. "
		want := []string{
			"A service does not run: it ended with an error, or its start failed. | hv-lab/SQL01/D | See the System event log. Then start the service. " + each + "Start-Service -Name 'D'",
			"A service runs, but its check returns a server error. | hv-lab/SQL01/A | If the service works, correct its check in hypervigil.yml.",
			"The account hv-reader may not read the Windows service W3SVC. | hv-lab/DC01/W3SVC | " + each +
				"docs/windows/permissions.ps1 -Account 'hv-reader' -Role Guest -ServiceName 'W3SVC'",
			"The certificate of a service is not from a trusted CA. | hv-lab/SQL01/C | " +
				"Name the certificate of your CA with --ca-file of a command. In hypervigil.yml, it is tls.ca_file.",
			"The check of a service returns a status other than 2xx. | hv-lab/SQL01/B | " +
				"If this is the normal answer, as from a site with a login, add accept_status: [401] to the service in hypervigil.yml. " +
				"Otherwise correct its check.",
			"The machine has no Windows service SQL Server Agent. | hv-lab/SQL01/SQL Server Agent | " + correct + "Did you mean SQLSERVERAGENT?",
			"The machine has no Windows service SQLSERVERAGNT. | hv-lab/SQL01/SQLSERVERAGNT | " + correct + "Did you mean SQLSERVERAGENT?",
			"The machine has no Windows service Spooler. | hv-lab/SQL01/Spooler | " + correct +
				"Use the column Name, not DisplayName, of this list on the machine:\nGet-Service",
		}
		got := texts(r.Findings)
		for n := range got {
			got[n] = strings.TrimPrefix(got[n], "error service: ")
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("findings (-want +got):\n%s", diff)
		}
		for _, f := range r.Findings {
			if strings.Contains(f.Locations[0].Detail, "hidden") {
				t.Errorf("the query of a URL is shown: %s", f.Locations[0].Detail)
			}
		}
	})
}

func TestAServiceInAClusterOfGuests(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		spec := model.Default(model.Quick()).GuestClustered().Serving("SQL01", "W3SVC")
		got := texts(start(t, spec).run(t, nil).Findings)
		got = slices.DeleteFunc(got, func(f string) bool { return !strings.Contains(f, "W3SVC") })
		if len(got) != 1 || !strings.HasPrefix(got[0], "warning service: The machine of a service is a node of a failover cluster.") {
			t.Errorf("findings = %q", got)
		}
	})
}
