package receiver

import (
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestARejectedPasswordIsSentOnce: neither five reloads nor a restart nor a crash send it again, so that they do not lock the account of a
// domain.
func TestARejectedPasswordIsSentOnce(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, err := lab.Start(lab.Options{Dir: t.TempDir(), Logger: log.NewNopLogger(), Scheme: config.NTLM, Memory: virtual.Network()})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		var sent atomic.Int64
		l.Alter(lab.Alteration{Rejected: func(string, string) { sent.Add(1) }})
		path, err := l.Config(lab.ConfigOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(filepath.Dir(path), "winrm-reader.pass"), []byte("wrong"), 0o600); err != nil {
			t.Fatal(err)
		}
		for run := range 3 { // after a start, a crash and a restart
			r, err := New(Options{ConfigFile: path, Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
			if err != nil {
				t.Fatal(err)
			}
			for reload := range 6 {
				g := r.gateway.hold()
				for node, v := range g.Sample(t.Context(), g.config.Clusters[0].Name) {
					if v.Known() {
						t.Errorf("%s accepts a wrong password", node)
					}
				}
				g.users.Done()
				if n := sent.Load(); n != 1 {
					t.Errorf("run %d, reload %d: the domain got the wrong password %d times, want once", run, reload, n)
				}
				time.Sleep(time.Millisecond)                                                                              // so that the file gets another time
				if err := os.Chtimes(r.configuration().Receiver.Webhook.TokenFile, time.Time{}, time.Now()); err != nil { // otherwise nothing has changed
					t.Fatal(err)
				}
				if err := r.Reload(); err != nil {
					t.Fatal(err)
				}
			}
			known, err := os.ReadFile(acceptedPasswordsFile(r.configuration()))
			if err != nil {
				t.Fatal(err)
			}
			if err := r.Close(); err != nil {
				t.Fatal(err)
			}
			if run == 0 { // a crash leaves the file as it was before Close
				if err := os.WriteFile(acceptedPasswordsFile(r.configuration()), known, 0o600); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}
