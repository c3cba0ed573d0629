package receiver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"

	promconfig "github.com/prometheus/common/config"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// Standalone connects a receiver to the other parts of the program hypervigil. Other programs have no use for it.
type Standalone struct {
	// URL is the console's address on this machine. Dialer reaches Prometheus and Alertmanager below it.
	URL    string
	Dialer interface {
		DialContext(ctx context.Context, network, address string) (net.Conn, error)
	}
	// Prepare checks a new configuration for the other parts. A reload calls apply after the receiver has accepted it too.
	Prepare func(*config.Config) (apply func() error, err error)
	// Share makes the shared console follow a reloaded configuration. Its error refuses no reload. It may be nil.
	Share func(*config.Config) error
	// Accepted is called if a machine accepts a password at the try that an approver asked for. It may be nil.
	Accepted func(credential, peer string)
	// Delivery returns the state of the channels of the section notify, and does not wait. It may be nil.
	Delivery func() overview.Delivery
	// DiscoveryFailures lists the clusters that cannot be followed, and does not wait. It may be nil.
	DiscoveryFailures func() []overview.DiscoveryFailure
}

// read reads hypervigil.yml, which must be written for the program that runs this receiver.
func (o Options) read() (*config.Config, error) {
	cfg, err := config.Load(o.ConfigFile)
	switch {
	case err != nil:
		return nil, err
	case cfg.Standalone && o.Standalone == nil:
		return nil, fmt.Errorf(`%s has "standalone: true", so run it with "hypervigil serve"; for hypervigil-receiver, replace that line `+
			"with receiver.alertmanagers and receiver.webhook", o.ConfigFile)
	case cfg.Standalone:
		cfg.Connect(o.Standalone.URL, promconfig.DefaultHTTPClientConfig, o.Standalone.Dialer)
	}
	return cfg, nil
}

// createdAtStart reports that the ledger's folder is missing, and that the program hypervigil will create it.
func createdAtStart(cfg *config.Config) bool {
	_, err := os.Stat(filepath.Dir(cfg.Receiver.Ledger.Path))
	return cfg.Standalone && errors.Is(err, fs.ErrNotExist)
}

// prepare is Standalone.Prepare, if there are other parts.
func (o Options) prepare(cfg *config.Config) (apply func() error, err error) {
	if o.Standalone == nil {
		return func() error { return nil }, nil
	}
	return o.Standalone.Prepare(cfg)
}

func (o Options) share(cfg *config.Config) error {
	if o.Standalone == nil || o.Standalone.Share == nil {
		return nil
	}
	return o.Standalone.Share(cfg)
}

// innerToken is the webhook's token in the program hypervigil. It never leaves the process.
type innerToken string

func newInnerToken() innerToken { return innerToken(rand.Text()) }

// Reveal returns the token.
func (t innerToken) Reveal() string { return string(t) }

// InnerWebhook returns the webhook for the Alertmanager in the same process, which needs no token. Never serve it on a port. Without
// Options.Standalone it rejects every request.
func (r *Receiver) InnerWebhook() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		request.Header.Set("Authorization", "Bearer "+r.innerToken.Reveal())
		r.intake.ServeHTTP(w, request)
	})
}
