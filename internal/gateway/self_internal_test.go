package gateway

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/go-kit/log"
	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// TestWhatRunsInAVirtualMachine finds Hypervigil by the configured addresses. Documentation addresses belong to nobody; this
// computer's own are the ones that others use for it.
func TestWhatRunsInAVirtualMachine(t *testing.T) {
	t.Setenv("HYPERVIGIL_TEST", "x")
	here, err := interfaces()
	if err != nil {
		t.Fatal(err)
	}
	if slices.ContainsFunc(here, netip.Addr.IsLoopback) {
		t.Errorf("%v: the loopback is every machine's", here)
	}
	for name, tt := range map[string]struct {
		guest, manager string
		want           evidence.Self
	}{
		"nothing":                    {"192.0.2.1", "http://192.0.2.9:9093", evidence.Self{}},
		"an Alertmanager":            {"192.0.2.1", "http://192.0.2.1:9093", evidence.Self{Shares: []string{"Alertmanager 192.0.2.1"}}},
		"a member of etcd":           {"192.0.2.3", "http://192.0.2.9:9093", evidence.Self{Shares: []string{"etcd 192.0.2.3"}}},
		"by the loopback":            {"127.0.0.1", "http://127.0.0.1:9093", evidence.Self{Loopback: true}},
		"a name that does not exist": {"192.0.2.1", "http://alertmanager.invalid:9093", evidence.Self{}},
		"the receiver":               {"here", "http://192.0.2.9:9093", evidence.Self{Shares: []string{"this receiver"}}},
	} {
		t.Run(name, func(t *testing.T) {
			if tt.guest == "here" {
				if len(here) == 0 { // as in a network with only loopback
					here = []netip.Addr{netip.MustParseAddr("192.0.2.5")}
					defer dial.Divert(&wire.Memory{Local: here})()
				}
				tt.guest = here[0].String()
			}
			s := selfGateway(t, tt.guest, tt.manager)
			s.ids = nil
			got, err := s.Self(t.Context(), evidence.VM{Cluster: "c", Name: "SQL01"})
			if err != nil {
				t.Fatal(err)
			}
			if diff := cmp.Diff(tt.want, got); diff != "" {
				t.Errorf("Own (-want +got):\n%s", diff)
			}
		})
	}
}

func selfGateway(t *testing.T, guest, manager string) *gateway {
	t.Helper()
	cfg, err := config.Parse("test.yml", []byte(`credentials: {c: {username: u, password_env: HYPERVIGIL_TEST, scheme: basic}}
clusters:
  - name: c
    reader: c
    operator: c
    guest_operator: c
    nodes: [{name: HV1, addresses: [192.0.2.7]}]
    virtual_machines: [{name: SQL01, guest: {address: "`+guest+`"}, policy: standard, sql_servers: [{instance: MSSQLSERVER, address: "`+guest+`:1433", credential: c}]}]
receiver: {ledger: {path: l.db, etcd: {endpoints: ["https://192.0.2.3:2379"]}}, webhook: {token_env: HYPERVIGIL_TEST}, alertmanagers: ["`+manager+`"], policies: {standard: {mode: act}}}
`))
	if err != nil {
		t.Fatal(err)
	}
	s, err := newGateway(Options{Config: cfg, Logger: log.NewNopLogger()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// TestNothingIsSentToWhatThisRunsOn, whatever was decided: the sender knows its own VM by its id, and by the newest reading.
func TestNothingIsSentToWhatThisRunsOn(t *testing.T) {
	t.Setenv("HYPERVIGIL_TEST", "x")
	const id = "6f9619ff-8b86-d011-b42d-00c04fc964ff"
	c := remedy.Command{Method: remedy.ResetSystem, VM: evidence.VM{Cluster: "c", Name: "SQL01"}, Node: "HV1", VMID: id}
	s := selfGateway(t, "192.0.2.1", "http://192.0.2.1:9093")
	s.ids = []string{strings.ToUpper(id)}
	if r := s.Do(t.Context(), c, c.Created); r.Sent || r.Failure != failNeverTouch {
		t.Errorf("by its id: %+v", r)
	}
	s.ids, c.VMID = nil, ""
	q := &snapshotQuery{gateway: s, cluster: s.clusters["c"], machine: s.clusters["c"].vms["SQL01"]}
	if r := q.self(t.Context()); !r.Known() {
		t.Fatalf("own: %+v", r)
	}
	if r := s.Do(t.Context(), c, c.Created); r.Sent || r.Failure != failNeverTouch || !strings.Contains(r.Detail, "Alertmanager") {
		t.Errorf("by its address: %+v", r)
	}
}

// TestPooled reads the file in which Linux stores what Hyper-V reports to a guest.
func TestPooled(t *testing.T) {
	t.Parallel()
	record := func(key, value string) []byte {
		b := make([]byte, 512+2048)
		copy(b, key)
		copy(b[512:], value)
		return b
	}
	pool := slices.Concat(record("HostName", "hv1"), record(vmIDName, "6F9619FF-8B86-D011-B42D-00C04FC964FF"))
	for name, tt := range map[string]struct {
		pool []byte
		want string
	}{
		"it is there": {pool, "6F9619FF-8B86-D011-B42D-00C04FC964FF"},
		"it is not":   {record("HostName", vmIDName), ""},
		"cut short":   {pool[:len(pool)-1], ""},
		"empty":       {nil, ""},
	} {
		if got := kvpValue(tt.pool, vmIDName); got != tt.want {
			t.Errorf("%s: %q, want %q", name, got, tt.want)
		}
	}
}
