package gateway

import (
	"context"
	"sync"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// sqlDumper is the program that writes SQL Server's dumps (learn.microsoft.com, "Use the Sqldumper.exe tool to generate a
// dump file in SQL Server").
const sqlDumper = "SqlDumper.exe"

// sqlSetup is the program of SQL Server's setup (learn.microsoft.com, "Implement SQL Server Agent Security").
const sqlSetup = "ScenarioEngine.exe"

// siblings tries a login to the VM's other instances, and reads from those that accept none whether they still serve
// connected users.
func (q *question) siblings(
	ctx context.Context,
) (map[string]evidence.Reading[evidence.Login], map[string]evidence.Reading[evidence.Diagnostics]) {
	logins, say := map[string]evidence.Reading[evidence.Login]{}, map[string]evidence.Reading[evidence.Diagnostics]{}
	var mu sync.Mutex
	var work sync.WaitGroup
	for _, s := range q.machine.config.SQLServers {
		if s.Instance == q.query.Instance {
			continue
		}
		work.Go(func() {
			// Both at once, because a login that hangs takes all the time.
			soon, cancel := context.WithTimeout(ctx, q.query.Timeout)
			defer cancel()
			d := make(chan evidence.Reading[evidence.Diagnostics], 1)
			go func() { d <- diagnostics(soon, q.machine.streams[s.Instance]) }()
			r, last := login(ctx, q.machine.servers[s.Instance], q.query.Timeout, false), <-d
			mu.Lock()
			defer mu.Unlock()
			logins[s.Instance] = r
			if !r.Value.Up {
				say[s.Instance] = last
			}
		})
	}
	work.Wait()
	return logins, say
}
