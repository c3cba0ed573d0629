package receiver

import (
	"context"
	"net/http"
	"time"

	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/rules"
)

const (
	expiryWarning = 14 * 24 * time.Hour // as for the certificates of targets
	expiryEvery   = time.Minute
)

// RequireSignIn lets only the people of console.yml reach next. It is only for the program hypervigil, whose receiver always leads.
func (r *Receiver) RequireSignIn(next http.Handler) http.Handler {
	return r.term.Load().console.RequireSignIn(next)
}

// consoleURL returns the console's address for links, without a trailing slash. A reload can change it.
func (r *Receiver) consoleURL() string { return r.configuration().ConsoleURL(r.options.URL) }

// watchCertificate raises an alert while the certificate of the shared console is about to expire, until ctx ends.
func (r *Receiver) watchCertificate(ctx context.Context) {
	every(ctx, expiryEvery, func(ctx context.Context) {
		expiry := r.configuration().ConsoleExpiry()
		if expiry.IsZero() || time.Until(expiry) > expiryWarning {
			return
		}
		ctx, cancel := context.WithTimeout(ctx, actionAlertsTimeout)
		defer cancel()
		err := r.post(ctx, []alertmanager.Notice{expiryNotice(expiry, r.consoleURL(), time.Now())})
		if err != nil {
			level.Warn(r.options.Logger).Log("msg", "expiry of the console's certificate not posted", "expiry", expiry, "err", err)
		}
	})
}

func expiryNotice(expiry time.Time, console string, now time.Time) alertmanager.Notice {
	return alertmanager.Notice{
		Labels: map[string]string{"alertname": rules.CertificateExpires, "hypervigil": "tell", "severity": "warning"},
		Annotations: map[string]string{
			"summary": "The certificate of the console is valid only until " + expiry.Format(time.DateOnly) + ".",
			"description": "Monitoring and recovery go on, but browsers warn after that day. If the certificate is your site's, " +
				"replace its files. Then run `hypervigil console share`, and `hypervigil reload`.",
			installation.ConsoleURL: console,
		},
		StartsAt: now, EndsAt: now.Add(5 * expiryEvery), URL: console,
	}
}
