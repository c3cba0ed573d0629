package lab

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
)

// The ports after the installation. WinRM has none for HTTPS (learn.microsoft.com, "Installation and configuration for Windows Remote
// Management" and "Configure the Windows Firewall to allow SQL Server access").
const (
	httpPort    = "5985"
	sqlPort     = "1433"
	browserPort = "1434"
)

// ownNetwork returns a loopback network in which each host and guest of a lab can have an address of its own. No other lab takes it until
// the reservation is closed.
func (o Options) ownNetwork() (network string, reservation net.Listener, err error) {
	if o.Memory != nil {
		number := 1
		for other := o.Beside; other != nil; other = other.options.Beside {
			number++
		}
		return fmt.Sprintf("127.%d", number), nil, nil
	}
	const (
		attempts     = 20 // others may have chosen the same network
		reservedPort = "5984"
	)
	for range attempts {
		network = fmt.Sprintf("127.%d", 1+rand.IntN(254))
		if reservation, err = net.Listen("tcp", net.JoinHostPort(model.Spec{Network: network}.NameServers()[0], reservedPort)); err == nil {
			return network, reservation, nil
		}
	}
	return "", nil, fmt.Errorf("find free loopback addresses: %w", err)
}

// listenAddress is where a program of a host or guest listens: on its usual port, if the machine has an address of its own.
func (l *Lab) listenAddress(machine, port string) string {
	if !l.options.SQLSetup {
		return loopback
	}
	v := l.model.VM(machine)
	if v != nil && !v.Removed {
		return net.JoinHostPort(v.Address, port)
	}
	return net.JoinHostPort(l.options.Spec.HostAddress(0, l.model.Node(machine).Number), port)
}

// controlAddresses are two addresses outside of the cluster: those of the domain controllers, if machines have addresses of their own.
func (l *Lab) controlAddresses() []string {
	if !l.options.SQLSetup {
		return []string{loopback, loopback}
	}
	var out []string
	for _, host := range l.options.Spec.NameServers() {
		out = append(out, net.JoinHostPort(host, httpPort))
	}
	return out
}

// sqlPort opens the port of an instance. moves gives it another number after each start; it is nil if the port is fixed.
func (l *Lab) sqlPort(vm, instance string) (port *wire.Port, moves func(*model.Model) error, err error) {
	named := l.options.SQLSetup && instance != config.DefaultInstance
	number := sqlPort
	if named {
		number = "0"
	}
	port, err = l.listen(l.listenAddress(vm, number))
	if err != nil {
		return nil, nil, err
	}
	var last uint32
	l.view(func(m *model.Model) {
		_, server := m.Instance(vm, instance)
		server.Listen(numberOf(port))
		last = server.Service().PID
	})
	if !named {
		return port, nil, nil
	}
	return port, func(m *model.Model) error {
		_, server := m.Instance(vm, instance)
		pid := server.Service().PID
		if pid == 0 || pid == last {
			return nil
		}
		last = pid
		_, err := port.Move()
		server.Listen(numberOf(port))
		return err
	}, nil
}

func numberOf(p *wire.Port) uint16 { return uint16(p.Addr().(*net.TCPAddr).Port) }

// browse starts the SQL Server Browser of a guest. It reports no instance that is stopped: whether Microsoft's does is not documented.
func (l *Lab) browse(v *model.VM) error {
	installed := l.options.SQLSetup && !l.options.WithoutBrowser && len(v.Servers) > 0
	address := v.Address
	if !installed || slices.Contains(l.browsers, address) {
		return nil
	}
	c, err := l.listenPacket(l.listenAddress(v.Name, browserPort))
	if err != nil {
		return err
	}
	l.browsers = append(l.browsers, address)
	l.run(v.Name+"/browser", func(ctx context.Context) error {
		return tdsserver.ServeBrowser(ctx, c, v.Name, func() (list []tdsserver.Listed) {
			l.with(func(m *model.Model) {
				if v.Address == address && guestBehaviour(m, v) == wire.Answering {
					for _, s := range v.Servers {
						if s.Service().PID != 0 {
							list = append(list, tdsserver.Listed{Instance: s.Instance, Version: sqlVersion, Port: s.Port})
						}
					}
				}
			})
			return list
		})
	})
	return nil
}

func (l *Lab) listenPacket(address string) (net.PacketConn, error) {
	if l.options.Memory != nil {
		return l.options.Memory.ListenPacket(address)
	}
	return net.ListenPacket("udp", address)
}

// Discovery returns what hypervigilctl needs to find the SQL Servers: the address of the first machine, and a file with the accounts.
func (l *Lab) Discovery() (node, credentials string, err error) {
	text := "credentials:\n"
	var errs []error
	a := l.accounts
	for _, c := range []named{{"reader", "", a.reader}, {"sql", "", a.sql}, {"operator", "", a.operator}, {"guest-operator", "", a.guest}} {
		entry, err := l.credential(l.options.Dir, c.credential, c.account)
		text, errs = text+entry, append(errs, err)
	}
	path := filepath.Join(l.options.Dir, "credentials.yml")
	errs = append(errs, os.WriteFile(path, []byte(text), 0o600))
	spec := l.options.Spec
	node = spec.HostAddress(0, 1)
	if len(spec.Nodes) == 0 {
		node = spec.GuestAddress(spec.VMs[0].Name)
	}
	return node, path, errors.Join(errs...)
}
