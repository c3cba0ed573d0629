package discover_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/setup/discover"
	"github.com/hypervigil/hypervigil/internal/test/support/offline"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

// fenced is a network that fails the test at each connection to anything but loopback.
type fenced struct {
	wire.Memory
	t     *testing.T
	dials atomic.Int64
}

func (f *fenced) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	f.dials.Add(1)
	if at, _ := netip.ParseAddrPort(address); !at.Addr().IsLoopback() {
		f.t.Errorf("connection to %s, want only loopback", address)
	}
	return f.Memory.DialContext(ctx, network, address)
}

// TestDiscoveryOfTheLabStaysOnThisMachine follows all that a lab reports, and then all that discovery has written.
func TestDiscoveryOfTheLabStaysOnThisMachine(t *testing.T) {
	ostest.NeedLinux(t, "a resolver that a test can watch")
	defer offline.Resolve(nil)()
	two := model.Default(model.Quick())
	two.VMs = two.VMs[:2]
	for kind, spec := range map[string]model.Spec{
		"cluster": two, "guest cluster": two.GuestClustered(), "host": two.On(config.LayerHost), "single": model.Single(model.Quick()),
	} {
		o := lab.Options{Spec: spec, Dir: t.TempDir(), Logger: log.NewNopLogger()}
		for name, o := range map[string]lab.Options{kind: o, kind + " as installed": o.AsInstalled()} {
			t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { discoverFenced(t, o) }) })
		}
	}
}

func discoverFenced(t *testing.T, o lab.Options) {
	network := &fenced{t: t}
	defer dial.Divert(network)()
	net.DefaultResolver.Dial = func(context.Context, string, string) (net.Conn, error) {
		t.Error("a name server was asked")
		return nil, errors.ErrUnsupported
	}
	o.Memory = &network.Memory
	l, err := lab.Start(o)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	own, err := l.Config(lab.ConfigOptions{})
	if err != nil {
		t.Fatal(err)
	}
	node, accounts, err := l.Discovery()
	if err != nil {
		t.Fatal(err)
	}
	credentials, err := discover.ReadCredentials(accounts)
	if err != nil {
		t.Fatal(err)
	}
	written := filepath.Join(t.TempDir(), "hypervigil.yml")
	start := discover.Start{Node: node, Memory: written + ".rejected", Standalone: true, Ledger: "ledger.db"}
	if !o.SQLSetup {
		start.Node, start.CAFile = l.Address("HV1"), l.CAFile()
		if len(o.Spec.Nodes) == 0 {
			start.Node = l.Address(o.Spec.VMs[0].Name)
		}
	}
	text, _, err := discover.New(t.Context(), start, credentials)
	if err := errors.Join(err, os.WriteFile(written, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	if o.Spec.Clustered() {
		if err := errors.Join(l.Change(model.Change{Kind: model.AddNode, Node: "HV9"}), l.Change(model.Change{Kind: model.AddVM, VM: "NEW"})); err != nil {
			t.Fatal(err)
		}
	}
	// These may fail: without addresses of their own, machines do not answer where they report to be.
	for _, path := range []string{own, written} {
		_, err = discover.Renew(t.Context(), path, start.Memory, nil)
		t.Log("update:", err)
	}
	start.Node = strings.Replace(start.Node, "127.0.0.1:", "localhost:", 1)
	_, _, err = discover.New(t.Context(), start, credentials)
	t.Log("by name:", err)
	if network.dials.Load() == 0 {
		t.Error("no connection was seen")
	}
}
