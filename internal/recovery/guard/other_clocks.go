package guard

import "time"

// dated is when something happened that Prometheus or a guest has dated, for a wait that counts from it. After a jump forward, the
// receiver's clock may be ahead of theirs, and the wait would seem to be over. It then counts from that much later, but at most from
// the incident's start.
func (in *Input) dated(t time.Time) time.Time {
	if in.ClockAhead == 0 || t.IsZero() || t.After(in.Opened) {
		return t
	}
	return t.Add(min(in.ClockAhead, in.Opened.Sub(t)))
}
