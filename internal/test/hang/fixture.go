package hang

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// clusterName is the cluster of the peers in the inventory.
const clusterName = "hang"

// target is one probe.
type target struct {
	handler      http.Handler
	module, name string
	// reason is what the probe of a peer that hangs has to say; empty where one module asks several peers, or none that is fresh.
	reason dial.Reason
}

// fixture is a lab of which one host, guest and SQL Server hangs in each way, and exporters of it.
type fixture struct {
	handlers []http.Handler
	peers    peers
	hung     []*target // of the first exporter
	closers  []func() error
}

// fixtureOptions say what to open. All but kerberos and healthy are required.
type fixtureOptions struct {
	variant
	dir       string
	timeout   time.Duration // of every module
	exporters int
	kerberos  *lab.Kerberos
	healthy   string // one more host with a virtual machine
}

// open opens a site; it is to be closed also after an error.
func (f *fixture) open(o fixtureOptions) error {
	spec := model.Spec{Cluster: clusterName, Profile: model.Quick()}
	add := func(name string) {
		spec.Nodes = append(spec.Nodes, "HOST-"+name)
		spec.VMs = append(spec.VMs, model.VMSpec{
			Name: "VM-" + name, Group: "VM-" + name, Node: "HOST-" + name,
			Instances: []string{"MSSQLSERVER"},
		})
	}
	for _, w := range ways() {
		add(string(w))
	}
	if o.healthy != "" {
		add(o.healthy)
	}
	l, err := lab.Start(lab.Options{
		Dir: o.dir, Logger: log.NewNopLogger(), Spec: spec, Scheme: o.scheme, Kerberos: o.kerberos,
		Abandoned: 3 * time.Second, // what a server keeps is no leak of the exporter's
	})
	if err != nil {
		return err
	}
	f.closers = append(f.closers, l.Close)
	path, err := l.Config(lab.ConfigOptions{Encrypt: o.encrypt})
	if err != nil {
		return err
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	inventory := string(text) + "exporter:\n  modules:\n"
	for _, m := range []string{
		"mssql_availability", "mssql_diagnostics", "mssql_databases", "mssql_performance", "hyperv", "wsfc",
		"guest",
	} {
		inventory += fmt.Sprintf("    %s: {timeout: %s}\n", m, o.timeout)
	}
	for _, w := range ways() {
		host, vm, sql := "HOST-"+string(w), "VM-"+string(w), "VM-"+string(w)+"/MSSQLSERVER"
		for _, name := range []string{host, vm, sql} {
			p, err := newPeer(w, w.whole(o.stages(name == sql)), l.Address(name))
			if err != nil {
				return fmt.Errorf("open the peer %s: %w", name, err)
			}
			f.peers = append(f.peers, p)
			inventory = strings.ReplaceAll(inventory, l.Address(name), p.port.Addr().String())
		}
		machine, server := w.reason(o.stages(false)), w.reason(o.stages(true))
		for _, t := range []target{
			{module: "hyperv", name: host, reason: machine},
			{module: "guest", name: vm, reason: machine},
			{module: "mssql_availability", name: sql, reason: server},
			{module: "mssql_databases", name: sql, reason: server},
			{module: "mssql_performance", name: sql, reason: server},
			{module: "mssql_diagnostics", name: sql}, // its stream logs in once for several probes, and says what came of that
		} {
			t.name = clusterName + "/" + t.name
			f.hung = append(f.hung, &t)
		}
	}
	f.closers = append(f.closers, f.peers.close)
	if o.healthy == "" {
		f.hung = append(f.hung, &target{module: "wsfc", name: clusterName})
	}
	path = filepath.Join(o.dir, "hang.yml")
	if err := os.WriteFile(path, []byte(inventory), 0o600); err != nil {
		return err
	}
	for range o.exporters {
		e, err := exporter.New(exporter.Options{ConfigFile: path, Logger: log.NewNopLogger(), Registry: prometheus.NewPedanticRegistry()})
		if err != nil {
			return err
		}
		f.handlers = append(f.handlers, e.Handler())
		f.closers = append(f.closers, func() error {
			ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
			defer cancel()
			return e.Close(ctx)
		})
	}
	for _, t := range f.hung {
		t.handler = f.handlers[0]
	}
	return nil
}

// close closes what was opened, the last first.
func (f *fixture) close() error {
	var errs []error
	for _, c := range slices.Backward(f.closers) {
		errs = append(errs, c())
	}
	f.closers = nil
	return errors.Join(errs...)
}
