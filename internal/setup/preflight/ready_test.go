package preflight_test

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/gateway"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/setup/preflight"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func readerActs(c *config.Config) {
	c.Clusters[0].Operator, c.Clusters[0].GuestOperator = c.Clusters[0].Reader, c.Clusters[0].Reader
}

// TestReadyMeansThatWindowsAcceptsTheCommand takes one right away, runs the readiness check, and then sends each kind of command.
func TestReadyMeansThatWindowsAcceptsTheCommand(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	const guest, operator = "hv-guest", "hv-operator"
	type named = map[evidence.Fault]string
	inGuest := func(why string) named { return named{evidence.Service: why, evidence.Hang: why} }
	for name, test := range map[string]struct {
		revoked lab.Revoked
		change  func(*config.Config)
		want    named // what is missing against each fault that is not ready
	}{
		"all rights": {},
		"no administrator in the guest": {
			revoked: lab.Revoked{Machine: "SQL01", User: guest, Right: lab.Administer},
			want:    inGuest("may not start and stop services on SQL01: it is not an administrator"),
		},
		"no methods in the guest": {
			revoked: lab.Revoked{Machine: "SQL01", User: guest, Right: lab.ExecuteMethods, In: "root/cimv2"},
			want:    inGuest("Execute Methods on root/cimv2"),
		},
		"no methods of Hyper-V": {
			revoked: lab.Revoked{Machine: "HV1", User: operator, Right: lab.ExecuteMethods, In: "root/virtualization/v2"},
			want:    named{evidence.Guest: "may not restart VMs on HV1: it lacks Execute Methods on root/virtualization/v2"},
		},
		"not in Hyper-V Administrators": {
			revoked: lab.Revoked{Machine: "HV1", User: operator, Right: lab.SeeVMs},
			want:    named{evidence.Guest: "may not restart VMs on HV1: it is not a member of Hyper-V Administrators"},
		},
		"no methods of the cluster on the destination": {
			revoked: lab.Revoked{Machine: "HV2", User: operator, Right: lab.ExecuteMethods, In: "root/mscluster"},
			want:    named{evidence.Network: "may not move and start clustered roles on HV2: it lacks Execute Methods on root/MSCluster"},
		},
		"no full access to the cluster": {
			revoked: lab.Revoked{Machine: "HV2", User: operator, Right: lab.Administer},
			want:    named{evidence.Network: "it has no full access to the cluster"},
		},
		"the reader is the operator": {change: readerActs, want: named{
			evidence.Service: "not an administrator", evidence.Hang: "not an administrator",
			evidence.Guest: "Execute Methods", evidence.Network: "Execute Methods",
		}},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			s := start(t, twoNodes())
			s.Alter(lab.Alteration{Revoked: []lab.Revoked{test.revoked}})
			cfg, recoveries := s.recoveries(t, test.change)
			if n := len(s.Counters().VMs["SQL01"].Commands); n > 0 {
				t.Fatalf("the readiness check sent %d commands", n)
			}
			gw, err := gateway.New(gateway.Options{Config: cfg, Logger: log.NewNopLogger()})
			if err != nil {
				t.Fatal(err)
			}
			defer gw.Close()
			vm := evidence.VM{Cluster: cfg.Clusters[0].Name, Name: "SQL01"}
			id := gw.VerifyIdentity(t.Context(), vm).Binding.VMID
			process := gw.Read(t.Context(), evidence.Query{
				VM: vm, Instance: config.DefaultInstance, Fields: []evidence.Field{evidence.FieldProcess}, Timeout: time.Minute,
			}).Process.Value
			for _, cure := range []struct {
				fault evidence.Fault
				remedy.Command
			}{
				{evidence.Hang, remedy.Command{Method: remedy.TerminateProcess, PID: process.ID, Created: process.Created}},
				{evidence.Service, remedy.Command{Method: remedy.StartService, Service: "MSSQLSERVER"}},
				{evidence.Guest, remedy.Command{Method: remedy.ResetSystem, Node: "HV1", VMID: id}},
				{evidence.Network, remedy.Command{Method: remedy.MoveGroup, Node: "HV2", To: "HV2", Group: "SQL01", How: remedy.Live}},
			} {
				n := slices.IndexFunc(recoveries, func(r preflight.Recovery) bool { return r.Fault == cure.fault })
				if n < 0 {
					t.Fatalf("no recovery from %s in %+v", cure.fault, recoveries)
				}
				r, want := recoveries[n], test.want[cure.fault]
				if want == "" && (len(r.Missing) > 0 || r.Unproven != "") || want != "" && (len(r.Missing) != 1 || !strings.Contains(r.Missing[0].Detail, want)) {
					t.Errorf("%s: %+v, want %q missing", cure.fault, r, want)
				}
				cure.VM = vm
				result := gw.Do(t.Context(), cure.Command, time.Now().Add(time.Minute))
				// Hyper-V does not show the VM to an account outside its administrators, so that the command may not even be sent.
				denied := remedy.Shows(cure.Command, result) == evidence.Missing || !result.Answered
				if denied != (want != "") {
					t.Errorf("%s: %s has the result %+v, want denied = %t", cure.fault, cure.Method, result, want != "")
				}
			}
		})
	}
}

// twoNodes has SQL01 on HV1, and nothing on HV2.
func twoNodes() model.Spec {
	spec := model.Default(model.Quick())
	spec.Nodes = spec.Nodes[:2]
	spec.VMs = []model.VMSpec{{
		Name: "SQL01", Group: "SQL01", Node: "HV1", Instances: []string{config.DefaultInstance},
		Recovery: model.Recovering(time.Second, wmi.RecoverRestart, wmi.RecoverRestart, wmi.RecoverNothing),
	}}
	return spec
}

// recoveries runs the readiness check with a changed configuration.
func (f fixture) recoveries(t *testing.T, change func(*config.Config)) (*config.Config, []preflight.Recovery) {
	t.Helper()
	cfg, err := config.Load(f.path)
	if err != nil {
		t.Fatal(err)
	}
	if change != nil {
		change(cfg)
	}
	set, err := clients.NewCommand(cfg, log.NewNopLogger(), filepath.Join(t.TempDir(), "memory"))
	if err != nil {
		t.Fatal(err)
	}
	u, err := preflight.NewUnprepared(cfg, set, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer u.Close()
	u.Settings(t.Context(), nil)
	return cfg, u.Recoveries(t.Context(), func(evidence.VM) bool { return false })
}

// TestRightsThatWindowsDoesNotReportAreUnknown, and nothing is missing.
func TestRightsThatWindowsDoesNotReportAreUnknown(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		s := start(t, twoNodes())
		s.Alter(lab.Alteration{WMI: func(of lab.Asked, list []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			if of.Class == "__systemsecurity" {
				return nil, lab.AccessDenied
			}
			return list, nil
		}})
		_, recoveries := s.recoveries(t, nil)
		for _, r := range recoveries {
			if len(r.Missing) > 0 || !strings.HasPrefix(r.Unproven, "it is unknown whether the ") {
				t.Errorf("%+v, want an unknown right", r)
			}
		}
		if len(recoveries) == 0 {
			t.Error("no recoveries")
		}
	})
}

// TestObservingWithTheReaderAlone is no problem. A note says what actions would need.
func TestObservingWithTheReaderAlone(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	virtual.Test(t, func(t *testing.T) {
		r := start(t, twoNodes()).run(t, func(c *config.Config) {
			readerActs(c)
			c.Clusters[0].Mode = config.Observe
		})
		needed := func(f preflight.Finding) bool {
			return strings.HasPrefix(f.Fix.String(), "Before you allow them") && strings.Contains(f.Locations[0].Detail, "may not")
		}
		if r.Failed() || !slices.ContainsFunc(r.Notes, needed) {
			t.Errorf("findings = %s\nnotes = %s", texts(r.Findings), texts(r.Notes))
		}
	})
}
