package sqlserver

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/sqlengine"
	"github.com/hypervigil/hypervigil/internal/lab/tdsserver"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestWhatBecomesOfASmallWrite(t *testing.T) {
	t.Parallel()
	rows := func(n uint64) tdsserver.Response {
		return tdsserver.Response{Results: []tdsserver.Result{{Counted: true, Affected: n}}}
	}
	refused := func(number int32, class byte) tdsserver.Response {
		return tdsserver.Fail(&tdsserver.Error{Number: number, Class: class, Message: "no"})
	}
	for name, tt := range map[string]struct {
		answer tdsserver.Response
		state  WriteState
		reason dial.Reason
	}{
		"committed":                  {rows(1), WriteCommitted, dial.Answered},
		"a full log":                 {refused(9002, 17), WriteLogFull, dial.Other},
		"a read-only database":       {refused(3906, 16), WriteReadOnly, dial.Other},
		"a full filegroup":           {refused(1105, 17), WriteNoSpace, dial.Other},
		"a write before it hangs":    {refused(1222, 16), WriteLocked, dial.Other},
		"a deadlock":                 {refused(1205, 13), WriteDeadlocked, dial.Other},
		"a disk's error":             {refused(823, 24), WriteDiskError, dial.Other},
		"a damaged page":             {refused(824, 24), WriteDiskError, dial.Other},
		"a log that is gone":         {refused(9001, 21), WriteUnavailable, dial.Other},
		"a recovering database":      {refused(922, 14), WriteUnavailable, dial.Other},
		"no memory":                  {refused(701, 17), WriteRefused, dial.Other},
		"another error":              {refused(3624, 16), WriteRefused, dial.Other},
		"no permission on the table": {refused(229, 14), WriteUnknown, dial.Permission},
		"no such table":              {refused(208, 16), WriteUnknown, dial.Other},
		"a table of someone else's":  {refused(207, 16), WriteUnknown, dial.Other},
		"a table without a row":      {rows(0), WriteUnknown, dial.Other},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			asked := make(chan string, 1)
			p := start(t, server{handler: handler{query: func(_ context.Context, _ *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
				asked <- r.Text
				return tt.answer
			}}}).prober(t, config.Strict)
			w := p.Writer(config.Table{Database: "sales [old]", Schema: "dbo", Name: "w"})
			got := w.Write(within(t, 20*time.Second))
			if got.State != tt.state || got.Reason != tt.reason || (got.Err == nil) != (tt.state == WriteCommitted) {
				t.Errorf("Write = %+v, want state %d and reason %q", got, tt.state, tt.reason)
			}
			if text := <-asked; !strings.HasPrefix(text, "UPDATE TOP (1) [sales [old]]].[dbo].[w] WITH (NOWAIT) SET hypervigil_written = ") {
				t.Errorf("it sent %q", text)
			}
		})
	}
}

// TestNoWriteOnASecondary: after the first refusal, the database is left alone until this instance is the primary.
func TestNoWriteOnASecondary(t *testing.T) {
	t.Parallel()
	var role, tries atomic.Int64
	role.Store(2)
	m := &model{more: func(s *sqlengine.Snapshot) {
		s.Databases = append(s.Databases, sqlengine.Database{ID: 7, Name: "Sales"})
		s.Hadr = &sqlengine.Hadr{Groups: []sqlengine.Group{{Name: "ag", Replicas: []sqlengine.Replica{{
			Local: true, Role: role.Load(), Databases: []sqlengine.ReplicaDatabase{{Name: "Sales"}},
		}}}}}
	}}
	engine, err := sqlengine.New(m)
	if err != nil {
		t.Fatal(err)
	}
	w := start(t, server{model: m, handler: handler{query: func(ctx context.Context, s *tdsserver.Session, r tdsserver.Request) tdsserver.Response {
		if !strings.HasPrefix(r.Text, "UPDATE") {
			return engine.Query(ctx, s, r)
		}
		tries.Add(1)
		if role.Load() == 1 {
			return tdsserver.Response{Results: []tdsserver.Result{{Counted: true, Affected: 1}}}
		}
		return tdsserver.Fail(&tdsserver.Error{Number: 976, Class: 14, Message: "not accessible for queries"})
	}}}).prober(t, config.Strict).Writer(config.Table{Database: "sales", Schema: "dbo", Name: "w"})
	for range 3 {
		if got := w.Write(within(t, 20*time.Second)); got.State != WriteUnavailable {
			t.Errorf("Write on a secondary = %+v, want that the database is not available", got)
		}
	}
	role.Store(1)
	if got := w.Write(within(t, 20*time.Second)); got.State != WriteCommitted {
		t.Errorf("Write on the primary = %+v", got)
	}
	if n := tries.Load(); n != 2 {
		t.Errorf("%d writes were sent, want one to the secondary and one to the primary", n)
	}
}

// TestAWriteThatHangs: SQL Server must have had enough time for the write. The rest of a probe after a slow login is not enough.
func TestAWriteThatHangs(t *testing.T) {
	silent := func(ctx context.Context, _ *tdsserver.Session, _ tdsserver.Request) tdsserver.Response {
		<-ctx.Done()
		return tdsserver.Response{}
	}
	for name, tt := range map[string]struct {
		stage  func(context.Context, tdsserver.Stage) error
		within time.Duration
		state  WriteState
		reason dial.Reason
	}{
		"for long":     {nil, 3 * time.Second, WriteStalled, dial.QueryTimeout},
		"for a moment": {nil, 300 * time.Millisecond, WriteUnknown, dial.QueryTimeout},
		"not begun":    {holding(tdsserver.LoginRead), time.Second, WriteUnknown, dial.LoginTimeout},
	} {
		virtual.Run(t, name, func(t *testing.T) {
			p := start(t, server{handler: handler{query: silent}, stage: tt.stage}).prober(t, config.Strict)
			began := time.Now()
			got := p.Writer(config.Table{Database: "sales", Schema: "dbo", Name: "w"}).Write(within(t, tt.within))
			late := time.Since(began) - tt.within
			if got.State != tt.state || got.Reason != tt.reason || late > lateness {
				t.Errorf("returned %v after its deadline with %+v, want state %d and reason %q within %v", late, got, tt.state, tt.reason, lateness)
			}
			wantNothingLeft(t, p)
		})
	}
}
