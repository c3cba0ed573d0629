package sqlserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	mssql "github.com/microsoft/go-mssqldb"

	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
)

// ServerState is what SQL Server reports about itself, by accepting a login or by the number of its error.
type ServerState string

// The states.
const (
	// StateUnknown: it reported nothing.
	StateUnknown ServerState = ""
	// StateRunning: it accepted the login.
	StateRunning ServerState = "running"
	// StateStarting: it is starting, recovering or upgrading its own databases (17187, 18401), or looking for its domain (18452).
	StateStarting ServerState = "starting"
	// StatePaused: the service was paused (17142).
	StatePaused ServerState = "paused"
	// StateShuttingDown: it is being stopped (17188, 6005).
	StateShuttingDown ServerState = "shutting_down"
	// StateRestricted: it is in single-user mode or accepts only administrators (18461, 18451).
	StateRestricted ServerState = "restricted"
	// StateExhausted: it has no connection, thread or memory left for a login (17809, 17810, 17189, 17197, 17300, 17803, 17899, 701, 802,
	// 8645, 8651).
	StateExhausted ServerState = "exhausted"
)

// ServerStates lists every state except StateUnknown.
func ServerStates() []ServerState {
	return []ServerState{StateRunning, StateStarting, StatePaused, StateShuttingDown, StateRestricted, StateExhausted}
}

// Error is why an attempt failed.
type Error struct {
	Target string
	Phase  dial.Phase
	Reason dial.Reason
	State  ServerState
	Number int32 // that of SQL Server's error; 0 without one
	// Unlocated is true if nobody reported the port of a named instance.
	Unlocated bool
	// Mismatch says how the setting encrypt does not fit the server, if that is the cause.
	Mismatch EncryptMismatch

	text      string
	ended     error // error of the context, if that ended the attempt
	waiting   bool  // nothing has failed yet
	badAnswer bool  // SQL Server answered, and the answer is the problem
}

// Error names the operation, the target and the cause. It never contains a password.
func (e *Error) Error() string {
	return fmt.Sprintf("%s SQL Server %s: %s", operation(e.Phase), e.Target, e.text)
}

// operation is what the attempt was doing in a phase.
func operation(p dial.Phase) string {
	switch p {
	case dial.PhaseDNS:
		return "find the address of"
	case dial.PhaseTCP, dial.PhasePrelogin:
		return "connect to"
	case dial.PhaseTLS:
		return "encrypt the connection to"
	case dial.PhaseLogin:
		return "log in to"
	case dial.PhaseQuery:
		return "query"
	case dial.PhaseNone:
	}
	return "check"
}

// Unwrap returns the error of the context, if that ended the attempt. Errors of the driver are not wrapped, because they may quote what the
// server sent.
func (e *Error) Unwrap() error { return e.ended }

var (
	// errRouted keeps the driver from following a server to another one.
	errRouted = errors.New("the server redirects the login to another server, which is not allowed")
	// errClearText keeps a login from being sent without encryption.
	errClearText = errors.New("the server supports no encryption, and a login is never sent in clear text")
	// errTooLarge stops an answer that is larger than any from a real SQL Server.
	errTooLarge = fmt.Errorf("answer larger than the limit of %d MiB", maxAnswer>>20)
	// errInvalid means that the driver panicked because of an answer.
	errInvalid = errors.New("the driver cannot process the answer of the server")
	// errPassword means that there is no password to log in with.
	errPassword = errors.New("password not available")
)

// Numbers of SQL Server's errors.
const (
	permissionNumber = 300 // "VIEW SERVER STATE permission was denied"
	untrustedDomain  = 18452
	loginFailed      = 18456
	loginLocked      = 18486
)

// classify converts the error of an attempt to an *Error. It may connect to the instance again (see explainConnection), and may make the
// next attempt look the port up (see discountIfPortUnconfirmed).
func (a *attempt) classify(ctx context.Context, err error) *Error {
	return a.discountIfPortUnconfirmed(a.explain(ctx, err))
}

// explain converts the error of an attempt to an *Error, on the assumption that the port belongs to the instance.
func (a *attempt) explain(ctx context.Context, err error) *Error {
	if cause, ok := errors.AsType[*unreached](err); ok {
		err = cause.error
	}
	phase := a.progress.at()
	e := &Error{Target: a.prober.address, Phase: phase, text: a.redact(err), badAnswer: a.answerIsProblem(err)}
	if held := a.held.Load(); held != nil {
		a.explainHeld(ctx, e, held)
		return e
	}
	var server mssql.Error
	if errors.As(err, &server) {
		e.Number, e.Reason, e.State = classifyServerError(server, phase)
		if a.prober.seeksDomain(e.Number, domainTime) {
			e.Reason = dial.Other
			e.State = StateStarting
		}
		return e
	}
	a.explainWithoutServerError(ctx, e, err)
	return e
}

// explainWithoutServerError completes the error of an attempt for which SQL Server sent no error of its own. The first cause that matches
// decides the reason.
func (a *attempt) explainWithoutServerError(ctx context.Context, e *Error, err error) {
	switch {
	case ctx.Err() != nil:
		e.ended = ctx.Err()
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		// A connection attempt can time out just before the context ends.
		e.ended = context.DeadlineExceeded
	}
	var noPort *notFound
	switch {
	case errors.As(err, &noPort):
		e.Reason = noPort.Reason()
		e.Unlocated = true
	case errors.Is(err, errOtherInstance):
		e.Reason = dial.Other
	case errors.Is(err, errNoRows), errors.Is(err, errKeptClosed):
		e.Reason = dial.Other
		e.State = StateRunning
	case errors.Is(err, errHung):
		e.Reason = dial.ProviderHung
	case errors.Is(err, errPassword), errors.As(err, new(*authError)), a.awaitingTicket.Load():
		// If we cannot authenticate, for example because the KDC does not respond, that shows nothing about SQL Server.
		e.Reason = dial.Auth
	case errors.Is(err, errRowsHidden):
		e.Reason = dial.Permission
		e.State = StateRunning
	case errors.Is(err, errClearText):
		e.Reason = dial.TLS
	case errors.Is(err, errRouted), errors.Is(err, errTooLarge), errors.Is(err, errInvalid):
		e.Reason = dial.Protocol
	case errors.Is(a.progress.lastError(), errTooLarge):
		e.Reason = dial.Protocol
		e.text = errTooLarge.Error()
	default:
		a.explainConnection(ctx, e, err)
	}
}

// explainHeld completes the error of an attempt whose secret was not sent.
func (a *attempt) explainHeld(ctx context.Context, e *Error, held *lockout.Blocked) {
	e.text = held.Error()
	switch held.Waited {
	case "": // the secret was rejected before
		e.Reason = dial.Auth
		if why, ok := errors.AsType[*refusal](held); ok && a.prober.seeksDomain(why.number, domainTime) {
			e.Number = why.number
			e.Reason = dial.Other
			e.State = StateStarting
		}
	case a.peer(): // this instance has not answered an earlier login
		e.Reason = dial.LoginTimeout
		e.ended = ctx.Err()
	default: // another instance has not answered, and this one was not asked
		e.Reason = dial.ProviderHung
		e.ended = ctx.Err()
	}
}

// explainConnection completes the error of an attempt whose connection failed. Three mistakes in the setup of encryption look like a hang
// or a closed connection, and get the reason TLS here. To recognize Force Strict Encryption, it may open further connections.
func (a *attempt) explainConnection(ctx context.Context, e *Error, err error) {
	// The driver converts some errors to text. The connection still has the original one.
	e.Reason = a.progress.refine(dial.Classify(ctx, a.tracker, errors.Join(err, a.progress.lastError())))
	switch {
	case e.Reason == dial.TLSTimeout && a.prober.tooOld.Load():
		e.Reason = dial.TLS
		e.text = errTooOldForStrict.Error()
		e.Mismatch = TooOldForStrict
	case e.Reason == dial.Protocol && a.hungUp():
		e.Reason = dial.TLS
		e.text = errHungUp.Error()
	case e.Reason == dial.Protocol && a.strictOnly(ctx):
		e.Reason = dial.TLS
		e.text = errStrictOnly.Error()
		e.Mismatch = StrictOnly
	case e.Reason == dial.TLS:
		e.text = remedy(e.text)
	}
}

// answerIsProblem reports whether SQL Server answered, and we cannot use the answer. It may have another version, or we have a bug, but
// it does not hang.
func (a *attempt) answerIsProblem(err error) bool {
	last := a.progress.lastError()
	if isAny(err, errShape, errRouted, errInvalid, errTooLarge) || errors.Is(last, errTooLarge) {
		return true
	}
	// The driver returns the same error for a broken connection and for the end of the procedure.
	return errors.Is(err, errStreamEnded) && last == nil
}

// isAny reports whether err is one of the targets.
func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}

// redact returns the text of an error without the password, which a server could send back.
func (a *attempt) redact(err error) string {
	text := err.Error()
	if secret := a.secret.Reveal(); secret != "" {
		text = strings.ReplaceAll(text, secret, "<secret>")
	}
	return strings.ReplaceAll(text, "\n", "; ")
}

// classifyServerError classifies SQL Server's error. Of several, the first known number counts: 4060 is followed by 18456.
func classifyServerError(server mssql.Error, phase dial.Phase) (int32, dial.Reason, ServerState) {
	for _, e := range append(server.All, server) {
		if reason, state, ok := classifyNumber(e.Number); ok {
			return e.Number, reason, state
		}
	}
	state := StateUnknown
	if phase == dial.PhaseQuery {
		state = StateRunning // it accepted the login
	}
	return server.Number, dial.Other, state
}

// classifyNumber returns what an error number means for us, if it is known (learn.microsoft.com, "Database Engine events and errors").
func classifyNumber(number int32) (dial.Reason, ServerState, bool) {
	switch number {
	case 17187, 18401:
		return dial.Other, StateStarting, true
	case 17142:
		return dial.Other, StatePaused, true
	case 17188, 6005:
		return dial.Other, StateShuttingDown, true
	case 18451, 18461:
		return dial.Other, StateRestricted, true
	case 17809, 17810, // no connection left, no administrator's connection left
		17189, 17197, 17300, 17803, 17899, // no thread, time or memory for a login
		701, 802, 8645, 8651: // no memory for a statement
		return dial.Other, StateExhausted, true
	case 18456, // wrong user name or password; clients always see state 1
		18450, 18452, // untrusted connection, untrusted domain
		18458, 18459, 18460, // licenses
		18462, 18463, 18464, 18465, 18466, 18467, 18468, // password change
		18470, 18486, 18487, 18488, // disabled, locked, expired, must be changed
		17892: // logon trigger
		return dial.Auth, StateRunning, true
	case 229, 230, 262, 297, 300, 371, 916, 4060, 4064:
		return dial.Permission, StateRunning, true
	}
	return "", StateUnknown, false
}

// refusesSecret reports whether an error rejects the secret itself, so that further attempts could lock the account. These are a wrong name
// or password, a login that is already locked, and a Windows account that its domain does not confirm (MSSQLSERVER_18456,
// MSSQLSERVER_18452). An instance that is starting returns 18401. Errors about a disabled account or an expired password mean that the
// password was right.
func refusesSecret(number int32) bool {
	return number == loginFailed || number == loginLocked || number == untrustedDomain
}

// isPermission reports whether SQL Server rejected a statement because of a missing permission.
func isPermission(err error) bool {
	var server mssql.Error
	if !errors.As(err, &server) {
		return false
	}
	_, reason, _ := classifyServerError(server, dial.PhaseQuery)
	return reason == dial.Permission
}
