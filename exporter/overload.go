package exporter

import "time"

// A starved exporter misses answers that came in time, and its time-outs would raise alerts about healthy servers. It gives no result for
// such a probe. If that lasts, HypervigilOverloaded fires.

// overloadedText is the answer in place of the result.
const overloadedText = "Hypervigil is overloaded: the exporter lacks processor time for this probe, so its time-outs would prove nothing"

// toleratedStall is how much time the exporter may have lost to recent stalls and still report its probes. A shorter stall raises no
// alert, because an alert needs several failed probes in a row.
const toleratedStall = 2 * time.Second

// catchUp is how long a stall still slows new probes: all work that came due in it runs at once.
const catchUp = 2 * time.Second

// starved reports whether the stalls of the exporter can explain a time-out of a probe.
func (e *Exporter) starved(p *probeRun) bool {
	since := p.start
	if slow := time.Since(p.start) >= p.timeout/2; slow {
		if e.meter.Congested() {
			return true
		}
		since = since.Add(-catchUp)
	}
	return e.meter.Starved(since, p.timeout) && e.meter.Load().Lately >= toleratedStall
}
