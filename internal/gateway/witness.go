package gateway

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// To find out whether its connections reach a process, the receiver knocks: it opens a connection, reads the guest's sockets, sends a byte,
// closes the connection, and reads the sockets again. An open connection alone proves nothing, because a relay may open one and then forward
// no data. But TCP delivers the end of a connection only after its data, and a process that works closes its own end then.

const (
	// knockWait is how long a relay gets to pass something on, and a healthy process to close its end.
	knockWait = 300 * time.Millisecond
	// knockByte begins a PRELOGIN packet ([MS-TDS] 2.2.3.1.1). One byte is no request in any protocol, so nothing is carried out.
	knockByte = 0x12
	// abandonedConnections is half of the about 200 connections that Windows lets wait for SQL Server
	// (github.com/microsoft/CSS_SQL_Networking_Tools, wiki, "Server has a Connection Backlog").
	abandonedConnections = 100
	// witnessAge is how long readiness checks share a good answer.
	witnessAge = 10 * time.Minute
)

// errNotListening is the result of a readiness check if no knock could be seen.
var errNotListening = errors.New("the guest shows no port on which the process of the service listens")

// suspect is a service that may hang.
type suspect struct {
	service string
	// instance is empty unless it is SQL Server. probed says that the exporter uses its dedicated administrator connection.
	instance string
	probed   bool
	// systemPort is the port of its check, on which HTTP.sys may listen for it; 0 for SQL Server.
	systemPort uint16
	open       func(context.Context) (net.Conn, error)
}

// suspect finds an instance, or another service that has a check.
func (vc *vmClients) suspect(name string) (suspect, bool) {
	if s := vc.config.SQLServer(name); s != nil {
		return suspect{service: s.ServiceName(), instance: s.Instance, probed: s.Admin != nil, open: vc.servers[s.Instance].Open}, true
	}
	other := vc.services[name]
	address := other.config.Endpoint()
	_, port, _ := net.SplitHostPort(address)
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return suspect{}, false
	}
	open := func(ctx context.Context) (net.Conn, error) {
		return other.names.NewTracker().DialContext(ctx, "tcp", address)
	}
	return suspect{service: other.config.Name, systemPort: uint16(number), open: open}, true
}

// witness asks the guest about an instance or another service. It uses the reader account in a readiness check too, as an incident would.
func (q *question) witness(ctx context.Context, name string) evidence.Reading[evidence.Witness] {
	s, ok := q.machine.suspect(name)
	if !ok {
		return evidence.Reading[evidence.Witness]{}
	}
	if q.query.Rehearsal {
		if kept, ok := q.machine.witnessed.recent(name); ok {
			return kept
		}
		defer q.guestTurns.take(ctx, guestTurn)()
	}
	ctx, cancel := context.WithTimeout(ctx, q.query.WitnessLimit())
	defer cancel()
	r := inGuest(ctx, q.machine.reader, func(g *wmi.Guest, ctx context.Context) (evidence.Witness, error) { return q.askGuest(ctx, g, s) })
	q.machine.witnessed.keep(name, r)
	return r
}

// askGuest reads the counter and the sockets of a service that may have users.
func (q *question) askGuest(ctx context.Context, g *wmi.Guest, s suspect) (evidence.Witness, error) {
	soon, cancel := context.WithTimeout(ctx, q.query.LimitOf(evidence.FromGuest)) // a silent guest takes no longer than for other readings
	defer cancel()
	service, err := g.Service(soon, s.service)
	if err != nil {
		return evidence.Witness{}, err
	}
	if !evidence.Serves(service.State) {
		return evidence.Witness{Stopped: true}, nil
	}
	w := evidence.Witness{Probed: s.probed}
	listener := wmi.Listener{PID: service.ProcessID, SystemPort: s.systemPort}
	count := func() (err error) {
		if s.instance != "" {
			w.Batches, err = g.Batches(ctx, s.instance)
		}
		return err
	}
	if q.query.Rehearsal { // one after the other, so that one connection to the guest is enough
		if err := listens(ctx, g, listener); err != nil {
			return w, err
		}
		err = count()
		return w, err
	}
	var work errgroup.Group
	work.Go(count)
	work.Go(func() (err error) {
		sockets := func() ([]wmi.Socket, error) { return g.Sockets(ctx, listener) }
		w.Arrival, err = q.knock(ctx, s, sockets)
		return err
	})
	err = work.Wait()
	return w, err
}

// listens returns an error unless the guest shows a listening port of a process.
func listens(ctx context.Context, g *wmi.Guest, l wmi.Listener) error {
	ports, err := g.Listening(ctx, l)
	if err == nil && len(ports) == 0 {
		return errNotListening
	}
	return err
}

// knock finds out what the guest sees of a connection to a service.
func (q *question) knock(ctx context.Context, s suspect, sockets func() ([]wmi.Socket, error)) (evidence.Arrival, error) {
	connecting, cancel := context.WithTimeout(ctx, q.query.Timeout)
	defer cancel()
	c, failure := s.open(connecting)
	if failure != nil {
		waiting, err := sockets()
		refused := dial.Classify(connecting, dial.NewTracker(), failure) == dial.Refused
		if refused && len(inState(waiting, wmi.TCPCloseWait)) >= abandonedConnections {
			return evidence.BacklogFull, err
		}
		return evidence.NotArrived, err
	}
	defer c.Close()
	local, _ := netip.ParseAddrPort(c.LocalAddr().String())
	before, err := sockets()
	if err == nil && !fromPort(before, local.Port()) { // a relay needs a moment to open its own connection
		pause(ctx, knockWait)
		before, err = sockets()
	}
	if err != nil {
		return "", err
	}
	_, _ = c.Write([]byte{knockByte}) // if this fails, the guest shows no end of the connection
	_ = c.Close()
	pause(ctx, knockWait)
	after, err := sockets()
	return arrival(local.Port(), before, after), err
}

// arrival compares the guest's sockets before and after the end of the connection from a port. Only the port identifies it, because
// address translation usually keeps that.
func arrival(port uint16, before, after []wmi.Socket) evidence.Arrival {
	wasOpen, isOpen, leftOpen := inState(before, wmi.TCPEstablished), inState(after, wmi.TCPEstablished), inState(after, wmi.TCPCloseWait)
	var ended, abandoned []wmi.Socket
	for s := range wasOpen {
		if !isOpen[s] {
			ended = append(ended, s)
		}
		if leftOpen[s] {
			abandoned = append(abandoned, s)
		}
	}
	switch {
	case fromPort(abandoned, port):
		return evidence.ArrivedDirectly
	case fromPort(ended, port):
		return evidence.ArrivedAndClosed
	case len(abandoned) > 0:
		return evidence.ArrivedRelayed
	}
	return evidence.NotArrived
}

// inState is the set of the connections that are in a state. Its members have no state, so that two sets can be compared.
func inState(sockets []wmi.Socket, state wmi.TCPState) map[wmi.Socket]bool {
	set := map[wmi.Socket]bool{}
	for _, s := range sockets {
		if s.State == state {
			s.State = 0
			set[s] = true
		}
	}
	return set
}

// fromPort reports whether one of the connections comes from a port.
func fromPort(sockets []wmi.Socket, port uint16) bool {
	return slices.ContainsFunc(sockets, func(s wmi.Socket) bool { return s.RemotePort == port })
}

// pause waits for a time, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}

// siblingWitnesses asks the guest about the other instances whose logins have failed.
func (q *question) siblingWitnesses(ctx context.Context) map[string]evidence.Reading[evidence.Witness] {
	if q.query.Rehearsal || !q.wants(evidence.FieldSiblingWitnesses) {
		return nil
	}
	logins := q.round.Siblings
	silent := slices.DeleteFunc(slices.Collect(maps.Keys(logins)), func(instance string) bool { return logins[instance].Value.Up })
	return together(silent, func(instance string) evidence.Reading[evidence.Witness] { return q.witness(ctx, instance) })
}

// witnessed has the last answers of one guest, by instance or service. The zero value is ready, and safe for concurrent use.
type witnessed struct {
	mu      sync.Mutex
	answers map[string]evidence.Reading[evidence.Witness]
}

func (w *witnessed) keep(name string, r evidence.Reading[evidence.Witness]) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.answers == nil {
		w.answers = map[string]evidence.Reading[evidence.Witness]{}
	}
	w.answers[name] = r
}

// recent returns the last answer if it still shows that the guest can be asked. A failure is not kept, so that its fix shows soon.
func (w *witnessed) recent(name string) (evidence.Reading[evidence.Witness], bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r := w.answers[name]
	return r, r.Known() && !r.Value.Stopped && time.Since(r.At) < witnessAge
}
