package lab

import (
	"fmt"
	"net/netip"
	"os"
	"regexp"
	"testing"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
)

// TestTheLabReportsOnlyLoopback: programs connect to what machines report, and any other address is somebody's machine.
func TestTheLabReportsOnlyLoopback(t *testing.T) {
	t.Parallel()
	usual := model.Default(model.Quick())
	for kind, spec := range map[string]model.Spec{
		"cluster": usual, "mixed": model.Mixed(model.Quick()), "guest cluster": usual.GuestClustered(), "groups": usual.WithGroupShapes(),
		"host": usual.On(config.LayerHost), "other": usual.On(config.LayerWindows), "single": model.Single(model.Quick()),
	} {
		o := Options{Spec: spec, Dir: t.TempDir(), Logger: log.NewNopLogger()}
		for name, o := range map[string]Options{kind: o, kind + " as installed": o.AsInstalled()} {
			t.Run(name, func(t *testing.T) {
				o.Memory = &wire.Memory{}
				l, err := Start(o)
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				onlyLoopback(t, l)
				for _, c := range []model.Change{
					{Kind: model.AddVM, VM: "NEW"}, {Kind: model.NewAddress, VM: "NEW"}, {Kind: model.AddNode, Node: "HV9"}, {Kind: model.NewAddress, Node: "HV9"},
				} {
					if err := l.Change(c); err != nil && spec.Clustered() { // other sites refuse some
						t.Fatal(err)
					}
				}
				onlyLoopback(t, l)
			})
		}
	}
}

func onlyLoopback(t *testing.T, l *Lab) {
	t.Helper()
	path, err := l.Config(ConfigOptions{})
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	reports := map[string]string{"files": fmt.Sprintln(string(file), l.Exports())}
	var instances []*sqlInstance
	l.view(func(m *model.Model) {
		var machines []map[string]class
		for _, n := range m.Nodes {
			machines = append(machines, hypervClasses(n.Name), hostClasses(n.Name), networkClasses(n.Name))
			if m.Spec.Clustered() {
				machines = append(machines, clusterClasses(n.Name))
			}
		}
		for _, v := range m.VMs {
			machines = append(machines, guestClasses(v.Name), l.connectionClasses(v.Name))
			if inGuestCluster(m, v.Name) {
				machines = append(machines, guestClusterClasses(v.Name))
			}
			reports["registry"] += fmt.Sprintln(registryOf(m, v))
			for _, s := range v.Servers {
				instances = append(instances, &sqlInstance{lab: l, vm: v.Name, instance: s.Instance})
			}
		}
		for _, classes := range machines {
			for name, c := range classes {
				reports[name] += fmt.Sprintln(c.rows(m))
			}
		}
	})
	for _, i := range instances {
		s := i.Snapshot()
		reports["SQL Server"] += fmt.Sprintln(s, s.Hadr)
	}
	found := 0
	for source, text := range reports {
		for _, word := range addressLike.FindAllString(text, -1) {
			a, err := netip.ParseAddr(word)
			if err != nil {
				continue
			}
			found++
			if a.IsGlobalUnicast() || a.IsLinkLocalUnicast() { // no machine has a multicast or broadcast address
				t.Errorf("%s has the address %s, want loopback", source, a)
				break
			}
		}
	}
	if found == 0 {
		t.Error("no address was found")
	}
}

var addressLike = regexp.MustCompile(`\d+(\.\d+){3,}|[0-9a-f:]*::[0-9a-f:]+`)
