package gateway

import (
	"context"
	"errors"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// login logs in to SQL Server as a client would and, on request, lists the databases. The port has to accept the connection within
// connect.
func login(ctx context.Context, p *sqlserver.Prober, connect time.Duration, databases bool) evidence.Reading[evidence.Login] {
	a := p.AvailabilityWithin(ctx, connect)
	r := evidence.Reading[evidence.Login]{At: a.At}
	if !a.Up {
		return notUp(r, a)
	}
	r.Value = evidence.Login{
		Up: true, ServerName: a.Info.ServerName, MachineName: a.Info.MachineName, StartTime: a.StartTime,
		Clustered: a.Info.IsClustered, Hadr: a.Info.IsHadrEnabled,
	}
	for _, d := range a.Durations {
		r.Value.Took += d
	}
	if !databases {
		return r
	}
	list, err := p.Databases(ctx)
	if err != nil {
		// It is up, which is what matters; clients of the databases notice that they are missing.
		r.Detail = err.Error()
		return r
	}
	r.Value.Databases = make(map[string]string, len(list))
	for _, d := range list {
		if d.Recovery != (sqlserver.Recovery{}) {
			if r.Value.Recovery == nil {
				r.Value.Recovery = map[string]evidence.Recovery{}
			}
			r.Value.Recovery[d.Name] = evidence.Recovery(d.Recovery)
		}
		r.Value.Databases[d.Name] = d.StateDesc
		if d.Recovering { // SQL Server may already report ONLINE, but a restart would start the rollback again
			r.Value.Databases[d.Name] = "RECOVERING"
		}
	}
	return r
}

// notUp distinguishes a SQL Server that does not work from an attempt that proves nothing: a wrong password, an unknown name,
// a certificate, or an attempt that we ended ourselves.
func notUp(r evidence.Reading[evidence.Login], a sqlserver.Availability) evidence.Reading[evidence.Login] {
	var detail string
	if a.Err != nil {
		detail = a.Err.Error()
	}
	if a.Reason.Ours() || a.Reason == dial.Answered || errors.Is(a.Err, context.Canceled) {
		failure := a.Reason
		if failure == dial.Answered {
			failure = dial.Other
		}
		return unread[evidence.Login](r.At, failure, detail)
	}
	if a.Reason == dial.Other && a.ErrorNumber != 0 && (a.State == sqlserver.StateUnknown || a.State == sqlserver.StateRunning) {
		// SQL Server answers with an unknown error: it may work for everybody else.
		return unread[evidence.Login](r.At, dial.Other, detail)
	}
	r.Value = evidence.Login{Reason: a.Reason, ErrorNumber: a.ErrorNumber}
	r.Detail = detail
	return r
}
