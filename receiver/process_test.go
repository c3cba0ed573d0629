package receiver_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/test/support/ours"
)

// shipped returns the path of hypervigil-receiver as it is released.
func shipped(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := ours.Programs(t.Context(), "hypervigil-receiver", dir); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, "hypervigil-receiver")
}

// life is one process of the receiver.
type life struct {
	chain *chain
	cmd   *exec.Cmd
	log   string // path of its log
	crash string // the file that the hook writes
	web   string
	hook  string // URL of the webhook
	dead  bool
}

// The log lines with the addresses, because the system chooses the ports.
var (
	webLine  = regexp.MustCompile(`msg="Listening on" address=(127\.0\.0\.1:\d+)`)
	hookLine = regexp.MustCompile(`msg="webhook listening" address=(127\.0\.0\.1:\d+)`)
)

// flags are those of a process with a configuration.
func flags(config string) []string {
	return []string{"--config.file=" + config, "--web.listen-address=127.0.0.1:0", "--webhook.listen-address=127.0.0.1:0"}
}

// beginWith starts a process and waits until it listens.
func (c *chain) beginWith(binary string, flags []string, env ...string) *life {
	c.t.Helper()
	dir := c.t.TempDir()
	l := &life{chain: c, log: filepath.Join(dir, "log"), crash: filepath.Join(dir, "crash")}
	file, err := os.Create(l.log)
	if err != nil {
		c.t.Fatal(err)
	}
	defer file.Close()
	l.cmd = exec.Command(binary, flags...)
	l.cmd.Stderr = file
	l.cmd.Env = append(append(os.Environ(), "HYPERVIGIL_CRASH_FILE="+l.crash), env...)
	if err := l.cmd.Start(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() {
		if !l.dead {
			l.kill()
		}
		if c.t.Failed() {
			c.t.Logf("log of %s:\n%s", filepath.Base(binary), l.read())
		}
	})
	until(c.t, "listeners", 30*time.Second, func() (bool, string) {
		text := l.read()
		web, hook := webLine.FindStringSubmatch(text), hookLine.FindStringSubmatch(text)
		if web == nil || hook == nil {
			return false, text
		}
		l.web, l.hook = "http://"+web[1], "http://"+hook[1]+"/webhook"
		return true, ""
	})
	return l
}

func (l *life) read() string {
	text, err := os.ReadFile(l.log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// kill ends the process like kill -9, and waits until it is gone.
func (l *life) kill() {
	l.chain.t.Helper()
	l.dead = true
	if err := l.cmd.Process.Kill(); err != nil {
		l.chain.t.Errorf("kill -9 %d: %v", l.cmd.Process.Pid, err)
	}
	_ = l.cmd.Wait() // this says "signal: killed"
	if got := l.cmd.ProcessState.String(); got != "signal: killed" {
		l.chain.t.Errorf("the receiver ended with %q, want it killed", got)
	}
}
