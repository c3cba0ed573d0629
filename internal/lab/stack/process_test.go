package stack

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/freeport"
	"github.com/hypervigil/hypervigil/internal/test/support/servetest"
)

func startActor(t *testing.T, role string) (p *Process, url string) {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	at, err := freeport.Addresses(1)
	if err != nil {
		t.Fatal(err)
	}
	p, err = StartProcess(t.TempDir(), role, self, []string{actAs + "=" + role}, at[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		p.Stop()
		http.DefaultClient.CloseIdleConnections()
	})
	return p, "http://" + at[0]
}

// writer is called with all that is written.
type writer func(string)

func (w writer) Write(p []byte) (int, error) {
	w(string(p))
	return len(p), nil
}

func TestAProgramIsWaitedForAndStopped(t *testing.T) {
	t.Parallel()
	p, url := startActor(t, "slow")
	const want = "waiting for slow: hold_off ends in 2s"
	out := writer(func(line string) {
		if strings.Contains(line, want) {
			servetest.Request(t, "GET", url+"/release", "")
		}
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if err := p.WaitReady(ctx, out, url+"/-/ready"); err != nil {
		t.Fatalf("the wait did not print %q: %v", want, err)
	}
	p.Stop()
	select {
	case <-p.Done():
	default:
		t.Error("Stop returned before the program had ended")
	}
	if state := p.cmd.ProcessState.String(); state == "signal: killed" {
		t.Errorf("the program ended by %s, want an interrupt", state)
	}
	p.Stop() // twice does no harm
}

func TestAProgramThatDoesNotListenIsKilled(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("it waits for several seconds")
	}
	p, url := startActor(t, "stubborn")
	if err := p.WaitReady(t.Context(), &bytes.Buffer{}, url+"/-/ready"); err != nil {
		t.Fatal(err)
	}
	p.Stop()
	select {
	case <-p.Done():
	default:
		t.Error("Stop returned before the program had ended")
	}
}

func TestAProgramThatEndsIsShownWithItsLog(t *testing.T) {
	t.Parallel()
	p, url := startActor(t, "broken")
	err := p.WaitReady(t.Context(), &bytes.Buffer{}, url+"/-/ready")
	for _, want := range []string{"broken stopped unexpectedly", "exit status 3", "the configuration is bad", p.Log} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("WaitReady = %v, want %q in it", err, want)
		}
	}
}

func TestAWaitEndsWithItsContext(t *testing.T) {
	t.Parallel()
	p, url := startActor(t, "plain")
	if err := p.WaitReady(t.Context(), &bytes.Buffer{}, url+"/-/ready"); err != nil {
		t.Fatal(err)
	}
	why := errors.New("enough waited")
	ctx, cancel := context.WithTimeoutCause(t.Context(), 300*time.Millisecond, why)
	defer cancel()
	if err := p.WaitReady(ctx, &bytes.Buffer{}, url+"/no-such-page"); !errors.Is(err, why) || !strings.Contains(err.Error(),
		"this is plain") {
		t.Errorf("WaitReady = %v, want %v and the log", err, why)
	}
}

func TestAProgramThatIsNotThereIsNamed(t *testing.T) {
	t.Parallel()
	if _, err := StartProcess(t.TempDir(), "ghost", "/no/such/program", nil); err == nil || !strings.Contains(err.Error(), "start ghost") {
		t.Errorf("StartProcess = %v, want it to name the program", err)
	}
	p := Ours(t.TempDir())
	if err := p.check(); err == nil || !strings.Contains(err.Error(), "hypervigil-exporter") || !strings.Contains(err.Error(),
		"make build") {
		t.Errorf("check = %v, want the program that is missing and what to do", err)
	}
}
