package receiver_test

import (
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// relay forwards TCP connections until it stalls. Then it still opens a connection to its target for each client, but passes nothing on.
type relay struct {
	listener net.Listener
	stalled  atomic.Bool
	work     sync.WaitGroup
}

// relayTo puts a relay before an endpoint of the lab, and writes its address into the configuration.
func (c *chain) relayTo(endpoint string) *relay {
	t, target := c.t, c.lab.Address(endpoint)
	listener := virtual.Network().Listen()
	r := &relay{listener: listener}
	var open []net.Conn
	r.work.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				break
			}
			server, err := virtual.Network().DialContext(t.Context(), "tcp", target)
			if err != nil {
				client.Close()
				continue
			}
			open = append(open, client, server)
			r.work.Go(func() { r.forward(client, server) })
			r.work.Go(func() { r.forward(server, client) })
		}
		for _, conn := range open {
			conn.Close()
		}
	})
	t.Cleanup(func() {
		listener.Close()
		r.work.Wait()
	})
	text, err := os.ReadFile(c.config)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(c.config, []byte(strings.ReplaceAll(string(text), target, listener.Addr().String())), 0o600); err != nil {
		t.Fatal(err)
	}
	return r
}

func (r *relay) forward(from, to net.Conn) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		if r.stalled.Load() {
			return
		}
		_, _ = to.Write(buffer[:n]) // the other direction notices a failure
		if err != nil {
			to.Close()
			return
		}
	}
}

// idle keeps the counters of all SQL Servers still.
func idle(of lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
	if strings.HasSuffix(of.Class, "sqlstatistics") {
		list[0].Properties[0].Value = uint64(7)
	}
	return list, nil
}

// TestARelayBeforeThePort: only a process that really hangs is ended, whether the relay works or stalls.
func TestARelayBeforeThePort(t *testing.T) {
	if testing.Short() {
		t.Skip("each of six receivers plays half a minute")
	}
	const vm = "SQL119" // the name decides when the first readiness check comes, and this one comes at once
	oldPermissions := []lab.Revoked{{Machine: vm, User: "hv-reader", Right: lab.ReadNamespace, In: "root/StandardCimv2"}}
	for name, tt := range map[string]struct {
		service, fault string // without a fault, the relay stalls
		direct         bool
		altered        lab.Alteration
		says           string // empty if a command is expected
	}{
		"a busy SQL Server":         {says: "serves others"},
		"an idle SQL Server":        {altered: lab.Alteration{WMI: idle}, says: "does not see Hypervigil's connections"},
		"the old permissions":       {altered: lab.Alteration{Revoked: oldPermissions}, says: "cannot ask the guest"},
		"a web server":              {service: "W3SVC", says: "does not see Hypervigil's connections"},
		"a hang behind the relay":   {fault: model.SQLHang},
		"a hang that fills a queue": {fault: model.SQLHangBusy, direct: true},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			spec := model.Default(model.Quick())
			spec.VMs = []model.VMSpec{{Name: vm, Group: vm, Node: "HV1", Instances: []string{"MSSQLSERVER"}, Services: []string{"W3SVC"}}}
			c := newChainOn(t, lab.Options{Spec: spec}, "      health_check_timeout: 15s\n")
			sampleFaster(t, c.config)
			c.lab.Alter(tt.altered)
			labels, endpoint := serviceAlert(vm), vm+"/MSSQLSERVER"
			labels["alertname"], labels["fault"] = "SQLServerHung", "hang"
			if tt.service != "" {
				delete(labels, "sql_instance")
				labels["alertname"], labels["fault"], labels["service"] = "WindowsServiceHung", "windows_service_hang", tt.service
				endpoint = vm + "/" + tt.service
			}
			r := &relay{}
			if !tt.direct {
				r = c.relayTo(endpoint)
			}
			s := c.serve()
			s.ready()
			s.checked(vm, tt.altered.Revoked != nil)
			if tt.fault == "" {
				r.stalled.Store(true)
			} else if _, err := c.lab.Inject(model.Request{Fault: tt.fault, VM: vm}); err != nil {
				t.Fatal(err)
			}
			at := time.Now()
			c.alerts.set(at, labels)
			if code := c.post(s.webhook, body("firing", at, labels)); code != http.StatusAccepted {
				t.Fatalf("webhook: %d", code)
			}
			if tt.says == "" {
				until(t, "the end of the process", time.Minute, func() (bool, string) {
					return slices.Contains(received(c.lab), "Win32_Process.Terminate"), incidents(t, s.web.URL)[0].Summary
				})
				return
			}
			i := s.phase(incident.Proposed, time.Minute)
			if got := received(c.lab); len(got) > 0 || !strings.Contains(i.Summary, tt.says) {
				t.Errorf("commands %v and %q, want none and %q", got, i.Summary, tt.says)
			}
		})
	}
}

// checked waits for the first readiness check of a VM, which also opens the connection for health reports. It must say whether the guest
// can be asked about a hang.
func (s *served) checked(vm string, denied bool) {
	t := s.chain.t
	until(t, "a readiness check", time.Minute, func() (bool, string) {
		_, text := get(t, s.web.URL+"/api/v1/rescues?short=true&vm="+vm)
		done := strings.Contains(text, `"fault": "hang"`)
		return done && strings.Contains(text, "a hang of SQL Server would need approval") == denied, text
	})
}
