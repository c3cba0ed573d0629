package gateway

import (
	"context"
	"errors"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// login logs in to SQL Server as a client would. The port has to accept the connection within connectTimeout.
func login(ctx context.Context, p *sqlserver.Prober, connectTimeout time.Duration) evidence.Reading[evidence.Login] {
	attempt := p.AvailabilityWithin(ctx, connectTimeout)
	r := evidence.Reading[evidence.Login]{At: attempt.At}
	if !attempt.Up {
		return notUp(r, attempt)
	}
	r.Value = evidence.Login{
		Up: true, ServerName: attempt.Info.ServerName, MachineName: attempt.Info.MachineName, StartTime: attempt.StartTime,
		Clustered: attempt.Info.IsClustered, Hadr: attempt.Info.IsHadrEnabled,
	}
	for _, d := range attempt.Durations {
		r.Value.Took += d
	}
	return r
}

// loginWithDatabases is login, and then lists the databases.
func loginWithDatabases(ctx context.Context, p *sqlserver.Prober, connectTimeout time.Duration) evidence.Reading[evidence.Login] {
	r := login(ctx, p, connectTimeout)
	if !r.Value.Up {
		return r
	}
	list, err := p.Databases(ctx)
	if err != nil {
		// The login still counts as successful. Callers that need the databases find that Databases is nil.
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
func notUp(r evidence.Reading[evidence.Login], attempt sqlserver.Availability) evidence.Reading[evidence.Login] {
	var detail string
	if attempt.Err != nil {
		detail = attempt.Err.Error()
	}
	ourFault := attempt.Reason.Ours() || errors.Is(attempt.Err, context.Canceled)
	noReasonGiven := attempt.Reason == dial.Answered
	if ourFault || noReasonGiven {
		failure := attempt.Reason
		if noReasonGiven {
			failure = dial.Other
		}
		return unread[evidence.Login](r.At, failure, detail)
	}
	unknownError := attempt.Reason == dial.Other && attempt.ErrorNumber != 0
	mayBeRunning := attempt.State == sqlserver.StateUnknown || attempt.State == sqlserver.StateRunning
	if unknownError && mayBeRunning {
		// SQL Server answers with an unknown error: it may work for everybody else.
		return unread[evidence.Login](r.At, dial.Other, detail)
	}
	r.Value = evidence.Login{Reason: attempt.Reason, ErrorNumber: attempt.ErrorNumber}
	if !mayBeRunning {
		r.Value.State = string(attempt.State)
	}
	r.Detail = detail
	return r
}
