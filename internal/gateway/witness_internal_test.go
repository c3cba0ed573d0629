package gateway

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func TestArrival(t *testing.T) {
	t.Parallel()
	const ours, other = 50000, 50001
	from := func(port uint16, state wmi.TCPState) []wmi.Socket {
		return []wmi.Socket{{LocalPort: 1433, RemoteAddress: "192.0.2.1", RemotePort: port, State: state}}
	}
	open, left := wmi.TCPEstablished, wmi.TCPCloseWait
	for name, tt := range map[string]struct {
		before, after []wmi.Socket
		want          evidence.Arrival
	}{
		"the process hangs":                     {from(ours, open), from(ours, left), evidence.ArrivedDirectly},
		"the process closes its end":            {from(ours, open), nil, evidence.ArrivedAndClosed},
		"a firewall passes only the handshake":  {from(ours, open), from(ours, open), evidence.NotArrived},
		"the process hangs behind a relay":      {from(other, open), from(other, left), evidence.ArrivedRelayed},
		"a relay connects and forwards nothing": {from(other, open), from(other, open), evidence.NotArrived},
		"a load balancer checks the port":       {from(other, open), nil, evidence.NotArrived},
		"a connection was left open long ago":   {from(other, left), from(other, left), evidence.NotArrived},
		"nothing arrives":                       {nil, nil, evidence.NotArrived},
	} {
		if got := arrival(ours, tt.before, tt.after); got != tt.want {
			t.Errorf("%s: arrival = %q, want %q", name, got, tt.want)
		}
	}
}
