package logging

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-kit/log/level"
)

// stopped is a terminal that takes nothing until goOn is closed.
type stopped struct {
	goOn chan struct{}
	text strings.Builder
}

func (s *stopped) Write(line []byte) (int, error) {
	<-s.goOn
	return s.text.Write(line)
}

func TestAStoppedTerminalLosesOnlyOldLinesAndCountsThem(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		terminal := &stopped{goOn: make(chan struct{})}
		var q Queue
		logger, _ := parsed(t).New(q.Writer(terminal))
		q.ReportTo(logger)
		level.Info(logger).Log("msg", "first")
		synctest.Wait()
		for n := range maxWaiting + 6 {
			level.Info(logger).Log("n", n)
		}
		level.Error(logger).Log("msg", "program failed")
		began := time.Now()
		q.Flush()
		if took := time.Since(began); took != flushTimeout {
			t.Errorf("Flush took %s, want %s", took, flushTimeout)
		}
		time.AfterFunc(time.Second, func() { close(terminal.goOn) })
		q.Flush()
		lines := strings.Split(strings.TrimSpace(terminal.text.String()), "\n")
		if len(lines) != maxWaiting+2 {
			t.Fatalf("%d lines, want %d", len(lines), maxWaiting+2)
		}
		for n, want := range map[int]string{0: "first", 1: "n=7", maxWaiting: "program failed", maxWaiting + 1: `"log lines dropped" count=7`} {
			if !strings.Contains(lines[n], want) {
				t.Errorf("line %d is %q, want %q", n, lines[n], want)
			}
		}
	})
}

func TestTheFileGetsItsLinesWhileTheTerminalIsStopped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		terminal := &stopped{goOn: make(chan struct{})}
		defer close(terminal.goOn)
		d := &Diverted{Terminal: new(Queue).Writer(terminal)}
		path := filepath.Join(t.TempDir(), "log")
		d.To(path)
		_, slogger := parsed(t).New(d)
		slogger.Info("configuration reloaded")
		slogger.Info("command sent")
		d.Flush()
		if file, _ := os.ReadFile(path); !strings.Contains(string(file), "command sent") {
			t.Errorf("the file has %q, want both lines", file)
		}
	})
}

// stoppedEvents is an event log that takes no information until its terminal goes on.
type stoppedEvents struct {
	EventLog
	*stopped
}

func (s stoppedEvents) Info(_ uint32, line string) error {
	_, err := fmt.Fprintln(s.stopped, line)
	return err
}

func TestNobodyWaitsForTheEventLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		events := stoppedEvents{stopped: &stopped{goOn: make(chan struct{})}}
		var q Queue
		_, slogger := parsed(t).NewEvents(events, &q)
		slogger.Info("command sent")
		close(events.goOn)
		q.Flush()
		if got := events.text.String(); !strings.Contains(got, "command sent") {
			t.Errorf("the event log has %q, want the line", got)
		}
	})
}
