package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"runtime/debug"
	"sync"
	"time"

	"github.com/go-kit/log/level"
	"github.com/prometheus/exporter-toolkit/web"
	"golang.org/x/sync/errgroup"
)

// The limits of one connection. Browsers send the cookies of all other programs on the same host as well. Answers have no time limit,
// because a probe takes as long as its scrape.
const (
	bodyTimeout = 10 * time.Second
	idleTimeout = 5 * time.Minute
	maxHeader   = 64 << 10
)

// Web is the web listener of a program.
type Web struct {
	Handler       http.Handler
	HeaderTimeout time.Duration
	// Reload reads the configuration again. If it fails, the old configuration stays in use.
	Reload func() error
	// Listening is called when the listener has its port. It may be nil.
	Listening func()
	// Stop stops the server and the program's own work. It is called after the ctx of Serve has ended.
	Stop func(*http.Server) error
}

// reload calls Reload and returns a panic as an error, so that a file on which a parser panics does not end the program.
func (w Web) reload() (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("a parser failed: %v; %s", p, debug.Stack())
		}
	}()
	return w.Reload()
}

// NewServer returns a server with the limits of a web listener.
func NewServer(handler http.Handler, headerTimeout time.Duration, logger *slog.Logger) *http.Server {
	return &http.Server{
		Handler: withBodyTimeout(handler), ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ErrorLog: slog.NewLogLogger(logger.Handler(), slog.LevelWarn),
	}
}

// Serve runs the web listener and handles reloads, in the group, until the group's ctx ends. It reports the program as started.
func (r *Run) Serve(ctx context.Context, group *errgroup.Group, w Web) {
	server := NewServer(w.Handler, w.HeaderTimeout, r.slogger)
	if w.Listening != nil {
		listening := sync.OnceFunc(w.Listening)
		server.BaseContext = func(net.Listener) context.Context { // the only sign that exporter-toolkit has got its port
			listening()
			return context.Background()
		}
	}
	group.Go(func() error {
		if err := web.ListenAndServe(server, r.toolkit, r.slogger); !errors.Is(err, http.ErrServerClosed) {
			return fmt.Errorf("web listener: %w", cmp.Or(checkWebConfig(*r.toolkit.WebConfigFile), err))
		}
		return nil
	})
	group.Go(func() error {
		for {
			select {
			case <-r.reload:
				if err := w.reload(); err != nil {
					level.Error(r.Logger).Log("msg", "configuration not reloaded, old one stays in use", "err", err)
				}
			case <-ctx.Done():
				level.Info(r.Logger).Log("msg", "program stopping")
				return w.Stop(server)
			}
		}
	})
	r.ready()
}

// withBodyTimeout limits the time to read the body of a request. The server's ReadTimeout cannot do that, because it would also end a long
// probe, whose request has no body.
func withBodyTimeout(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength != 0 {
			_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(bodyTimeout)) // only a test's writer has no deadline
		}
		next.ServeHTTP(w, r)
	})
}
