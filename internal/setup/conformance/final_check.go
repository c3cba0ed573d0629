package conformance

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// readsBeforeCommand asks Windows as the final check (G9) does before a start, a reset and a move, and judges the answers by its rule.
func readsBeforeCommand(ctx context.Context, c *Clusters, g *guest) Finding {
	const rounds = 3
	at, err := c.locate(ctx, g)
	if err != nil {
		return notLocated(err)
	}
	check := finalCheck{location: at, guest: g.guest}
	commands := []remedy.Command{{Method: remedy.ResetSystem}, {Method: remedy.MoveGroup, Node: at.owner.node}}
	if len(g.vm.SQLServers) > 0 {
		check.service = g.vm.SQLServers[0].ServiceName()
		commands = append(commands, remedy.Command{Method: remedy.StartService, Service: check.service})
	}
	var lines []string
	fewest := rounds
	for _, cmd := range commands {
		timely, took := 0, make([]time.Duration, rounds)
		for n := range rounds {
			began := time.Now()
			snap, err := check.read(ctx, cmd)
			if err != nil {
				return cannot(err)
			}
			took[n] = time.Since(began).Round(time.Millisecond)
			if guard.Timely(snap, cmd, time.Now()).Outcome == guard.Pass && !slices.ContainsFunc(snap.Answers(), tooSlow) {
				timely++
			}
		}
		lines = append(lines, publish("%s: %v, %d in time", known(cmd.Method), took, timely))
		fewest = min(fewest, timely)
	}
	if 2*fewest < rounds {
		return fails(lines, "only %d of %d tries are in time", fewest, rounds)
	}
	return holds(lines, "%d of %d tries are in time", fewest, rounds)
}

// longestReading is how long the receiver waits for one reading of its final check.
const longestReading = 15 * time.Second

// tooSlow reports whether the receiver would have given a reading up.
func tooSlow(a evidence.Answer) bool { return a.Took > longestReading }

// finalCheck has what is read before a command to a VM.
type finalCheck struct {
	location
	guest   *wmi.Guest
	service string // of a SQL Server; empty if the VM has none
}

// read makes all turns of the final check.
func (c finalCheck) read(ctx context.Context, cmd remedy.Command) (*evidence.Snapshot, error) {
	q := evidence.Query{Fields: []evidence.Field{evidence.FieldHost, evidence.FieldViews}, Via: cmd.Node}
	if cmd.Service != "" {
		q.Fields = append(q.Fields, evidence.FieldService)
	}
	q.Last, q.OthersFor = guard.ActsOn(cmd, c.service)
	var mu sync.Mutex
	var failed error
	turn := func(ctx context.Context, q evidence.Query) evidence.Snapshot {
		snap := evidence.Snapshot{Views: map[string]evidence.Reading[wmi.View]{}}
		err := c.turn(ctx, q.Fields, &snap)
		mu.Lock()
		defer mu.Unlock()
		failed = errors.Join(failed, err)
		return snap
	}
	snap := turn(ctx, q)
	if failed == nil {
		gateway.Final(ctx, q, &snap, turn)
	}
	return &snap, failed
}

// turn makes some readings at the same time.
func (c finalCheck) turn(ctx context.Context, fields []evidence.Field, snap *evidence.Snapshot) error {
	var work sync.WaitGroup
	errs := make([]error, len(fields))
	for n, f := range fields {
		work.Go(func() {
			switch f {
			case evidence.FieldHost:
				snap.Host, errs[n] = timed(ctx, c.resource.VMID, c.owner.host.VirtualMachine)
			case evidence.FieldViews:
				snap.Views[c.owner.node], errs[n] = timed(ctx, c.group.Name, c.owner.host.GroupView)
			default:
				snap.Service, errs[n] = timed(ctx, c.service, c.guest.Service)
			}
		})
	}
	work.Wait()
	return errors.Join(errs...)
}

func timed[T any](ctx context.Context, key string, read func(context.Context, string) (T, error)) (evidence.Reading[T], error) {
	at := time.Now()
	v, err := read(ctx, key)
	return evidence.Reading[T]{Value: v, At: at, Took: time.Since(at)}, err
}
