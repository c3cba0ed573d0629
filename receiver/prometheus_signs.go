package receiver

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
)

// Alertmanager repeats the Watchdog for four minutes after Prometheus has stopped, so its arrival proves nothing about Prometheus. Two signs
// come from Prometheus itself: it scrapes the receiver, and it renews the Watchdog in Alertmanager.
const (
	// scrapesMissed is the shortest time without a scrape that counts: three of the generated interval.
	scrapesMissed = 45 * time.Second
	// renewalsMissed is the same for the Watchdog: two of the default --rules.alert.resend-delay, each rounded up to an evaluation.
	renewalsMissed = 150 * time.Second
)

// prometheusSigns notes the signs of life of Prometheus. All times are of this machine's clock. It is safe for concurrent use.
type prometheusSigns struct {
	mu      sync.Mutex
	scrapes []time.Time // the last few, oldest first
	// renewed is when the Watchdog was last seen to change, and version its time of update in Alertmanager.
	renewed, version time.Time
	lifetime         time.Duration // that Prometheus gave it: four renewals
	// Alertmanager has answered each time from watchedSince to watchedUntil. Otherwise nothing is known about renewals.
	watchedSince, watchedUntil time.Time
}

// noting notes the scrapes among the requests. Prometheus and vmagent send this header, and a browser or curl does not.
func (p *prometheusSigns) noting(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/metrics" && r.Header.Get("X-Prometheus-Scrape-Timeout-Seconds") != "" {
			p.scraped(time.Now())
		}
		next.ServeHTTP(w, r)
	})
}

func (p *prometheusSigns) scraped(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.scrapes = append(p.scrapes[max(0, len(p.scrapes)-3):], now)
}

// read notes an answer of Alertmanager.
func (p *prometheusSigns) read(list []alertmanager.Firing, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.watchedSince.IsZero() {
		p.watchedSince = now
	}
	p.watchedUntil = now
	for _, f := range list {
		if f.Watchdog() && f.UpdatedAt.After(p.version) {
			p.renewed, p.version, p.lifetime = now, f.UpdatedAt, f.EndsAt.Sub(f.UpdatedAt)
		}
	}
}

// unread notes that no Alertmanager has answered.
func (p *prometheusSigns) unread() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watchedSince, p.watchedUntil, p.version = time.Time{}, time.Time{}, time.Time{}
}

// silentSince is the time of the last sign if the next one is overdue, and zero otherwise.
func (p *prometheusSigns) silentSince(now time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(p.scrapes); n > 1 {
		limit, last := scrapesMissed, p.scrapes[n-1]
		for k := range n - 1 {
			limit = max(limit, 2*p.scrapes[k+1].Sub(p.scrapes[k])) // a site may scrape more rarely
		}
		// If it renews the Watchdog long after its last scrape, it works and only does not reach this receiver.
		if now.Sub(last) > limit && p.renewed.Sub(last) < limit {
			return last
		}
	}
	last := slices.MaxFunc([]time.Time{p.renewed, p.watchedSince}, time.Time.Compare)
	if p.watchedUntil.Sub(last) > max(renewalsMissed, p.lifetime/2) {
		return last
	}
	return time.Time{}
}
