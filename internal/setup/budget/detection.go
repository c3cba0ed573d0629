package budget

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
)

// detection is how an expression detects a fault: through the slowest scrape job that it needs.
type detection struct {
	job           string
	notice        Span // until the source of the metric has noticed the fault
	noticed       string
	fromParameter bool
	phase         Span // until the next scrape
	probe         Span // until that scrape has its result
	confirm       Span // until the fault fills the expression's window
	interval      time.Duration
	window        time.Duration
	// other is the wait for a recording rule of another group.
	other Span
	// offset is how old the data is that a recording rule evaluates.
	offset time.Duration
	// misses is set if the expression cannot detect the fault.
	misses bool
}

func (d detection) total() Span {
	return d.notice.plus(d.phase).plus(d.probe).plus(d.confirm).plus(d.other)
}

func (d detection) stages() []Stage {
	stages := []Stage{
		{Name: "notice", Span: d.notice, Why: d.noticed, FromParameter: d.fromParameter},
		{Name: "scrape", Span: d.phase, Why: "job " + d.job + " every " + display.Duration(d.interval)},
		{Name: "probe", Span: d.probe, Why: "until it has a result or times out"},
		{Name: "recording", Span: d.other, Why: "recording rule of another group"},
	}
	if d.window > 0 {
		stages = append(stages, Stage{Name: "confirmation", Span: d.confirm, Why: "until the fault fills the window of " + display.Duration(d.window)})
	}
	return stages
}

// errorSets is the exporter's count of successive results of sp_server_diagnostics with an error.
const errorSets = "mssql_server_diagnostics_error_sets"

// stopped is the exporter's list of SQL Servers that have just stopped, and checked the time until one is on it.
const stopped = "mssql_stopped"

var checked = Span{0, 50 * time.Millisecond, time.Second}

// want is the fault that an expression has to detect, and the group that evaluates it.
type want struct {
	group      string
	fault      evidence.Fault
	stealth    bool // Class.Stealth
	parameters Parameters
}

// detect finds out how an expression detects a fault.
func (c *Chain) detect(e parser.Expr, w want) (detection, error) {
	switch e := e.(type) {
	case *parser.ParenExpr:
		return c.detect(e.Expr, w)
	case *parser.AggregateExpr:
		return c.detect(e.Expr, w)
	case *parser.UnaryExpr:
		return c.detect(e.Expr, w)
	case *parser.StepInvariantExpr:
		return c.detect(e.Expr, w)
	case *parser.NumberLiteral, *parser.StringLiteral:
		return detection{}, nil
	case *parser.Call:
		if len(e.Args) == 1 && e.Func.Name == "last_over_time" {
			if m, ok := e.Args[0].(*parser.MatrixSelector); ok { // the newest sample counts at once, whatever the window
				return c.detect(m.VectorSelector, w)
			}
		}
		var slowest detection
		for _, arg := range e.Args {
			s, err := c.detect(arg, w)
			if err != nil {
				return detection{}, err
			}
			slowest = later(slowest, s)
		}
		return slowest, nil
	case *parser.BinaryExpr:
		return c.binary(e, w)
	case *parser.MatrixSelector:
		v, ok := e.VectorSelector.(*parser.VectorSelector)
		if !ok {
			return detection{}, fmt.Errorf("unsupported expression %s", e)
		}
		return c.selector(v, e.Range, w)
	case *parser.VectorSelector:
		return c.selector(e, 0, w)
	}
	return detection{}, fmt.Errorf("unsupported expression %s (%T)", e, e)
}

// binary handles two operands: "or" needs the faster one, "unless" only the left one, and every other operator both.
func (c *Chain) binary(e *parser.BinaryExpr, w want) (detection, error) {
	left, err := c.detect(e.LHS, w)
	if err != nil || e.Op == parser.LUNLESS {
		return left, err
	}
	right, err := c.detect(e.RHS, w)
	if err != nil {
		return detection{}, err
	}
	if e.Op == parser.LOR && (left.misses || !right.misses && right.total().Worst < left.total().Worst) {
		return right, nil
	}
	if e.Op == parser.LOR {
		return left, nil
	}
	return later(left, right), nil
}

// later returns the slower of two detections if both are needed.
func later(a, b detection) detection {
	if b.total().Worst > a.total().Worst {
		a, b = b, a
	}
	a.misses = a.misses || b.misses
	return a
}

// selector handles one metric, which comes from a recording rule or from a scrape job.
func (c *Chain) selector(v *parser.VectorSelector, window time.Duration, w want) (detection, error) {
	if v.OriginalOffset != 0 || v.Timestamp != nil || v.StartOrEnd != 0 {
		return detection{}, fmt.Errorf("unsupported offset or @ modifier in %s", v)
	}
	if r, ok := c.records[v.Name]; ok {
		s, err := c.detect(r.expr, want{group: r.group, fault: w.fault, stealth: w.stealth, parameters: w.parameters})
		s.offset = max(s.offset, r.offset)
		if err == nil && r.group != w.group {
			s.other = s.other.plus(phase(r.interval))
		}
		return s, err
	}
	if v.Name == stopped {
		j := c.stopped
		return detection{
			job: j.name, phase: phase(j.interval), interval: j.interval, misses: j.interval == 0 || w.fault != evidence.Service,
			notice: checked, fromParameter: true, noticed: "SQL Server closes the exporter's connection, and the exporter checks whether it still runs",
		}, nil
	}
	j, err := c.jobOf(v)
	if err != nil {
		return detection{}, err
	}
	s := detection{job: j.name, phase: phase(j.interval), interval: j.interval, window: window}
	// Hypervigil acts if the host is overloaded. If the VM needs more than it was given, an operator has to act (G8).
	s.misses = w.fault == evidence.Resource && strings.HasPrefix(v.Name, "hyperv_vm_") || w.stealth && !seesSilence(v)
	s.probe = Span{0, 0, j.timeout}
	if waitsForTimeout(v) {
		s.probe = fixed(j.timeout)
	} else if w.stealth {
		s.probe = Span{sqlserver.SilentAfter, sqlserver.SilentAfter, j.timeout} // then the guest is asked
	}
	switch {
	case w.fault == evidence.Host && strings.HasPrefix(v.Name, "wsfc_"):
		s.notice, s.fromParameter = fixed(w.parameters.Info.SameSubnetDelay*time.Duration(w.parameters.Info.SameSubnetThreshold)), true
		s.noticed = "the other nodes miss heartbeats of the host"
	case w.fault == evidence.Guest && v.Name == "hyperv_vm_heartbeat":
		s.notice, s.fromParameter = fixed(w.parameters.GuestHeartbeat), true
		s.noticed = "the host reports the heartbeat as lost"
	case v.Name == errorSets:
		every := sqlserver.RepeatInterval(w.parameters.Policy.HealthCheckTimeout)
		s.notice = fixed((guard.ErrorSets - 1) * every).plus(phase(every))
		s.noticed = fmt.Sprintf("SQL Server reports %d errors, one every %s", guard.ErrorSets, display.Duration(every))
	}
	if window > 0 {
		s.probe = Span{} // part of the window
		s.confirm = windowed(j, window, waitsForTimeout(v)).minus(s.phase)
	}
	return s, nil
}

// windowed is the time until a window has only samples of the fault: at least two, and the last good sample has left the window.
func windowed(j job, window time.Duration, slow bool) Span {
	gone := Span{max(0, window-j.interval), window - j.interval/2, window}
	answer := Span{0, 0, j.timeout}
	if slow {
		answer = fixed(j.timeout)
	}
	return gone.atLeast(phase(j.interval).plus(fixed(j.interval)).plus(answer))
}

// waitsForTimeout reports whether the selector is about probes that time out.
func waitsForTimeout(v *parser.VectorSelector) bool {
	for _, m := range v.LabelMatchers {
		if m.Name != "reason" {
			continue
		}
		for _, r := range []dial.Reason{dial.TCPTimeout, dial.TLSTimeout, dial.LoginTimeout, dial.QueryTimeout} {
			if (m.Type == labels.MatchEqual || m.Type == labels.MatchRegexp) && m.Matches(string(r)) {
				return true
			}
		}
	}
	return false
}

// seesSilence reports whether the selector matches a stopped SQL Server whose port drops connections.
func seesSilence(v *parser.VectorSelector) bool {
	return !slices.ContainsFunc(v.LabelMatchers, func(m *labels.Matcher) bool {
		return m.Name == "reason" && !m.Matches(string(dial.TCPTimeout)) && !m.Matches(string(dial.Refused))
	})
}

// proberName is the part of a metric's name that identifies its prober.
var proberName = regexp.MustCompile(`^(mssql|hyperv|wsfc|guest|application)_`)

// counted are the metrics from a host's performance counters, by collector. A separate job scrapes them less often.
var counted = []struct{ prefix, collector string }{
	{"hyperv_host_cpu_", "processors"},
	{"hyperv_host_memory_pressure_", "memory"},
}

// jobOf finds the most frequent job that scrapes a metric. For metrics that every prober has (probe_…), the collector decides.
func (c *Chain) jobOf(v *parser.VectorSelector) (job, error) {
	var prober, collector string
	if m := proberName.FindStringSubmatch(v.Name); m != nil {
		prober = m[1]
	}
	if strings.HasPrefix(v.Name, "hyperv_guest_") {
		prober = string(config.ProberGuest)
	}
	for _, x := range counted {
		if strings.HasPrefix(v.Name, x.prefix) {
			collector = x.collector
		}
	}
	for _, m := range v.LabelMatchers {
		if m.Name == "collector" && m.Type == labels.MatchEqual {
			collector = m.Value
		}
	}
	if prober == "" && collector == "" {
		return job{}, fmt.Errorf("no scrape job found for %s: neither its name nor a matcher for the label collector identifies one", v)
	}
	var best job
	for _, j := range c.jobs {
		runs := (prober == "" || string(j.module.Prober) == prober) && (collector == "" || slices.Contains(j.collectors(), collector))
		if runs && (best.interval == 0 || j.interval < best.interval) {
			best = j
		}
	}
	if best.interval == 0 {
		return job{}, fmt.Errorf("no scrape job for %s, so that the alert never fires", v)
	}
	return best, nil
}
