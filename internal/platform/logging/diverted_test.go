package logging

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
)

func TestBothLoggersHaveOneKeyForTheTime(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"logfmt", "json"} {
		var out strings.Builder
		logger, slogger := Flags{level: new("info"), format: &format}.New(&out)
		level.Info(logger).Log("msg", "one")
		slogger.With("component", "c").Info("two")
		stamps := regexp.MustCompile(`\bts(=|":")[\d-]+T[\d:.]+Z`).FindAllString(out.String(), -1)
		if len(stamps) != 2 || strings.Contains(out.String(), "time") {
			t.Error(out.String())
		}
	}
}

func TestADivertedLogLosesNoLine(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for path, want := range map[string]struct{ terminal, file int }{
		filepath.Join(dir, "log"): {2, 4}, filepath.Join(dir, "missing", "log"): {4, 0}, "": {4, 0},
	} {
		var terminal strings.Builder
		d := &Diverted{Terminal: log.NewSyncWriter(&terminal)}
		_, slogger := Flags{level: new("info"), format: new("logfmt")}.New(d)
		slogger.Info("early")
		if path != "" {
			d.To(path)
		}
		slogger.Warn("late", "text", "level=error")
		slogger.Error("failed")
		slogger.Info("configuration reloaded")
		d.Flush()
		file, _ := os.ReadFile(path)
		if strings.Count(terminal.String(), "msg=") != want.terminal || strings.Count(string(file), "msg=") != want.file {
			t.Errorf("%q: want %+v lines; terminal:\n%sfile:\n%s", path, want, &terminal, file)
		}
	}
}

func TestAFullLogFileIsSetAside(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "log")
	for _, err := range []error{appendLine(path, nil), os.Truncate(path, maxLogFile), appendLine(path, []byte("new")), os.Remove(path + ".1")} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if text, _ := os.ReadFile(path); string(text) != "new" {
		t.Errorf("the new file has %d bytes, want 3", len(text))
	}
}
