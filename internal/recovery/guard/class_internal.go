package guard

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

func internalClass() FaultClass {
	return FaultClass{
		Fault:   evidence.Internal,
		Symptom: "internal error",
		Title:   "%s has an internal error",
		Past:    "%s had an internal error",
		Fails:   "%s reports an internal error",
		Brief:   "SQL Server reports an internal error",
		Alert:   "SQLServerInternalError",
		Paged:   true,
		Server:  ServerRuns,
		Timeout: 2 * time.Second,
		Over:    noError,
		needs:   []evidence.Field{evidence.FieldDiagnostics},
		confirm: func(in *Input, snap *evidence.Snapshot) Verdict {
			if in.Policy.InternalLevel == 0 {
				return refuse(reasonReportsOnly, "the policy allows no action against internal errors").
					withHint("to allow one, set internal_level in the policy")
			}
			return in.internalError(snap) // SQL Server has confirmed it itself, in ErrorSets reports
		},
		least: func(p *config.Policy, _ wmi.Info) (time.Duration, string) {
			if p.InternalLevel > 0 {
				return 0, "G8: three error reports in a row"
			}
			return never, "internal_level of the policy is 0, so this fault is only reported"
		},
		works: func(in *Input) (at time.Time, text string) { return in.Now, "ago" }, // it keeps working
		off: func(p *config.Policy) string {
			if p.InternalLevel == 0 {
				return "its internal_level is 0"
			}
			return ""
		},
		gone: func(in *Input, snap *evidence.Snapshot) (Verdict, bool) {
			if d := snap.Diagnostics; !d.Known() {
				return hold(reasonUnreadable, in.retrySoon(), "cannot read the health report of SQL Server again: %s", d.Describe()), true
			}
			_, sick := snap.Diagnostics.Value.Within(in.Policy.InternalLevel)
			return refuse("clean", "SQL Server no longer reports an error"), !sick
		},
		again: func(in *Input, r *evidence.Snapshot) (again, known bool) {
			if died, known := in.died(r); died || !known {
				return died, known
			}
			_, sick := r.Diagnostics.Value.Within(in.Policy.InternalLevel)
			return r.Diagnostics.Known() && sick, true
		},
	}
}

// noError requires a clean health report, because a SQL Server with an internal error still accepts logins.
func noError(r *evidence.Snapshot, _ bool) Relief {
	switch d := r.Diagnostics; {
	case !d.Known():
		return Relief{Unread: "cannot read the health report of SQL Server: " + d.Why()}
	case d.Value.Clean():
		return Relief{Over: true}
	case len(d.Value.Unhealthy()) > 0:
		return Relief{Wrong: "SQL Server reports an error in its component " + d.Value.Unhealthy()[0].Component}
	}
	return Relief{Unread: "SQL Server reports no state for one of its components"}
}

// ErrorSets is how many reports of sp_server_diagnostics in a row must show a component in error.
const ErrorSets = 3

// internalError confirms an internal error: SQL Server itself reports a component in error, on the receiver's own connection,
// three times in a row, and the component's level is within the policy's. A login does not disprove it, because such a SQL
// Server still accepts logins; a clean report does. What another process of SQL Server reported counts for nothing.
func (in *Input) internalError(r *evidence.Snapshot) Verdict {
	if v := in.runs(r, "this is not an internal error"); v.Outcome != Pass {
		return v
	}
	if !r.Diagnostics.Known() {
		return in.unreadable("cannot read the health report of SQL Server (sp_server_diagnostics): " + r.Diagnostics.Why())
	}
	d := r.Diagnostics.Value
	level := in.Policy.InternalLevel
	sick, ok := d.Within(level)
	switch above := d.Unhealthy(); {
	case ok && sick.Sets >= ErrorSets:
		return pass("SQL Server reports an error in its component %s (level %d), %s in a row",
			sick.Component, sick.Level, display.Plural(sick.Sets, "report"))
	case ok:
		return hold("sets", in.retrySoon(), "SQL Server reports an error in its component %s, %s so far (%d required)",
			sick.Component, display.Plural(sick.Sets, "report"), ErrorSets)
	case len(above) > 0:
		return refuse(reasonAboveLevel,
			"the policy acts on internal errors up to level %d, but that of component %s has level %d",
			level, above[0].Component, above[0].Level).
			withHint("to allow an action, set internal_level: %d in the policy", above[0].Level)
	case d.Clean():
		return hold("clean", in.retrySoon(), "SQL Server reports no error")
	}
	return in.unreadable("sp_server_diagnostics reports no state for one of its components")
}
