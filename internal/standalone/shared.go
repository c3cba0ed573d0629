package standalone

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/atomicfile"
	"github.com/hypervigil/hypervigil/internal/platform/daemon"
	"github.com/hypervigil/hypervigil/internal/platform/webguard"
	"github.com/hypervigil/hypervigil/receiver"
)

// sharedConsole is the listener for other machines, which follows console.yml. It always has TLS and a sign-in.
type sharedConsole struct {
	handler http.Handler // requires the sign-in
	listen  func(network, address string) (net.Listener, error)
	logger  *slog.Logger

	// wanted says that a console.yml was seen, even a damaged one. It is never reset, so that the loss of the file opens nothing.
	wanted     atomic.Bool
	wantedFile string // keeps wanted over a restart
	serving    atomic.Pointer[sharedSettings]

	mu      sync.Mutex
	address string // on which it listens; empty while it is closed
	stop    func()
}

// sharedSettings are what a reload changes without a new listener.
type sharedSettings struct {
	certificate tls.Certificate
	handler     http.Handler
}

// shareConsole opens the shared console at the start. A failure stops nothing else.
func (p *Program) shareConsole(cfg *config.Config) {
	p.shared = &sharedConsole{handler: p.requireSignIn(p.allRoutes()), listen: net.Listen, logger: p.options.Slog}
	if p.options.listen != nil {
		p.shared.listen = p.options.listen
	}
	p.shared.wantedFile = filepath.Join(p.dir, "sign-in-required")
	_, err := os.Stat(p.shared.wantedFile)
	p.shared.wanted.Store(!errors.Is(err, fs.ErrNotExist))
	p.closers = append(p.closers, p.shared.close)
	p.sharingErr = p.share(cfg)
	if p.sharingErr != nil && p.receiver != nil {
		p.receiver.MarkUnshared(p.sharingErr)
	}
}

// share follows console.yml. If that fails, the listener closes, because the file may have been meant to take access away.
func (p *Program) share(cfg *config.Config) error {
	err := p.shared.apply(cfg)
	if err != nil {
		p.options.Slog.Error("console not shared", "err", err)
		return errors.Join(err, p.shared.close())
	}
	return nil
}

// apply opens, changes or closes the listener.
func (s *sharedConsole) apply(cfg *config.Config) error {
	console := cfg.Console()
	err := cfg.CheckConsole()
	if console != nil || err != nil {
		s.markWanted()
	}
	if err != nil {
		return err
	}
	if !console.IsOpen() {
		return s.close()
	}
	certificate, err := config.LoadKeyPair(console.CertFile, console.KeyFile)
	if err != nil {
		return fmt.Errorf("read the console's certificate %s: %w", console.CertFile, err)
	}
	s.serving.Store(&sharedSettings{certificate: certificate, handler: webguard.Below(console.URL, s.handler)})
	return s.moveTo(console.Listen)
}

func (s *sharedConsole) markWanted() {
	if s.wanted.Swap(true) {
		return
	}
	err := atomicfile.Write(s.wantedFile, []byte("While this file exists, other machines have to sign in to the console.\n"))
	if err != nil {
		s.logger.Warn("need for a sign-in not saved", "effect", "after a restart, only console.yml shows it", "err", err)
	}
}

func (s *sharedConsole) close() error { return s.moveTo("") }

// moveTo listens on another address, or on none.
func (s *sharedConsole) moveTo(address string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if address == s.address {
		return nil
	}
	if s.address != "" { // it may be in the way of the new listener
		s.stop()
		s.logger.Info("shared console closed", "address", s.address)
		s.address = ""
	}
	if address == "" {
		return nil
	}
	listener, err := s.listen("tcp", address)
	if err != nil {
		return fmt.Errorf("share the console: %w; to choose another address, run: hypervigil console share NAME:PORT", err)
	}
	s.address = address
	s.stop = s.serve(listener)
	s.logger.Info("console shared", "address", address)
	return nil
}

func (s *sharedConsole) serve(listener net.Listener) (stop func()) {
	newest := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serving.Load().handler.ServeHTTP(w, r) })
	server := daemon.NewServer(newest, receiver.HeaderTimeout, slog.New(withoutHandshakes{s.logger.Handler()}))
	settings := &tls.Config{
		MinVersion:     tls.VersionTLS12,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &s.serving.Load().certificate, nil },
	}
	var running sync.WaitGroup
	running.Go(func() {
		err := server.Serve(tls.NewListener(listener, settings))
		if !errors.Is(err, http.ErrServerClosed) {
			s.logger.Error("shared console failed", "err", err)
		}
	})
	return func() {
		_ = server.Close() // the listener is gone in any case
		running.Wait()
	}
}
