package lab

import (
	"net"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// connectionKeys are those of MSFT_NetTCPConnection (CIM_NetworkPipe).
const connectionKeys = "InstanceID"

// backlog is how many connections Windows lets wait for a SQL Server that hangs.
const backlog = 200

// connectionClasses returns the classes of root/StandardCimv2 in a guest. They show the real connections of the lab's ports.
func (l *Lab) connectionClasses(vm string) map[string]class {
	return map[string]class{"MSFT_NetTCPConnection": {connectionKeys, func(m *model.Model) []row {
		var rows []row
		for _, s := range m.VM(vm).Services {
			rows = append(rows, l.sockets(vm, s)...)
		}
		return rows
	}}}
}

// sockets returns the listening port of a service, and the connections to it.
func (l *Lab) sockets(vm string, s *model.Service) []row {
	name, owner := s.Name, uint32(wmi.SystemProcess) // HTTP.sys listens for a web server
	if s.Server != nil {
		name, owner = s.Server.Instance, s.PID
		if g := s.Server.Clustered(); g != nil {
			vm = g.Guests[0] // the lab serves it under this name
		}
	}
	n := slices.IndexFunc(l.endpoints, func(e *endpoint) bool { return e.name == vm+"/"+name })
	if n < 0 || s.PID == 0 || !l.endpoints[n].port.Listens() {
		return nil
	}
	port := l.endpoints[n].port
	socket := func(from *net.TCPAddr, state wmi.TCPState) row {
		return row{
			"InstanceID", port.Addr().String() + "++" + from.String(), "LocalPort", port.Addr().(*net.TCPAddr).Port,
			"RemoteAddress", from.IP.String(), "RemotePort", from.Port, "State", uint16(state), "OwningProcess", owner,
		}
	}
	rows := []row{socket(&net.TCPAddr{IP: net.IPv4zero}, wmi.TCPListen)}
	for _, c := range port.Clients() {
		state := wmi.TCPEstablished
		if c.Left {
			state = wmi.TCPCloseWait
		}
		rows = append(rows, socket(c.From, state))
	}
	if s.Server != nil && s.Server.Full() {
		for n := range backlog { // users who have given up
			rows = append(rows, socket(&net.TCPAddr{IP: net.IPv4(127, 0, 0, 3), Port: 1024 + n}, wmi.TCPCloseWait))
		}
	}
	return rows
}

// batchClass finds the counters of a SQL Server of a guest, a class of root/cimv2. It has no rows function if there is no such instance.
func batchClass(v *model.VM, name string) class {
	n := slices.IndexFunc(v.Servers, func(s *model.Server) bool { return wmi.BatchesClass(s.Instance) == name })
	if n < 0 {
		return class{}
	}
	s := v.Servers[n]
	return class{"", func(m *model.Model) []row {
		if s.Service().PID == 0 {
			return nil
		}
		return []row{{"BatchRequestsPersec", s.Batches(m.Now())}}
	}}
}
