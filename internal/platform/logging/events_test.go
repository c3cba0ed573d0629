package logging

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/alecthomas/kingpin/v2"
	"github.com/go-kit/log/level"
	"github.com/google/go-cmp/cmp"
)

type event struct {
	Kind string
	ID   uint32
	Line string
}

type sink struct{ all []event }

func (s *sink) Info(id uint32, line string) error    { return s.add("info", id, line) }
func (s *sink) Warning(id uint32, line string) error { return s.add("warning", id, line) }
func (s *sink) Error(id uint32, line string) error   { return s.add("error", id, line) }

func (s *sink) add(kind string, id uint32, line string) error {
	s.all = append(s.all, event{kind, id, line})
	return nil
}

func parsed(t *testing.T, args ...string) Flags {
	t.Helper()
	app := kingpin.New("test", "")
	flags := AddFlags(app)
	if _, err := app.Parse(args); err != nil {
		t.Fatal(err)
	}
	return flags
}

func TestEvents(t *testing.T) {
	t.Parallel()
	var s sink
	var q Queue
	logger, slogger := parsed(t).NewEvents(&s, &q)
	level.Debug(logger).Log("msg", "not wanted")
	level.Info(logger).Log("msg", "an info")
	level.Warn(logger).Log("msg", "a warning")
	level.Error(logger).Log("msg", "an error")
	slogger.Debug("not wanted")
	slogger.Warn("of a library")
	slogger.Error("worse of a library")
	q.Flush()
	var got []event
	for _, e := range s.all {
		_, msg, _ := strings.Cut(e.Line, " msg=")
		got = append(got, event{e.Kind, e.ID, msg})
	}
	want := []event{
		{"info", 1, `"an info"`},
		{"warning", 2, `"a warning"`},
		{"error", 3, `"an error"`},
		{"warning", 2, `"of a library"`},
		{"error", 3, `"worse of a library"`},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("events (-want +got):\n%s", diff)
	}
}

func TestEventsInJSON(t *testing.T) {
	t.Parallel()
	var s sink
	var q Queue
	logger, _ := parsed(t, "--log.format=json", "--log.level=debug").NewEvents(&s, &q)
	level.Debug(logger).Log("msg", "wanted")
	q.Flush()
	if len(s.all) != 1 || s.all[0].Kind != "info" || !json.Valid([]byte(s.all[0].Line)) {
		t.Errorf("%+v", s.all)
	}
}

func TestEventText(t *testing.T) {
	t.Parallel()
	if got, want := eventText("a\x00b\n"), `a\x00b`; got != want {
		t.Errorf("%q, want %q", got, want)
	}
	for cut := range 4 {
		long := strings.Repeat("x", maxEvent-cut) + strings.Repeat("😀", 10)
		got := eventText(long)
		if !utf8.ValidString(got) || len(got) > maxEvent+len(" …") || !strings.HasPrefix(long, strings.TrimSuffix(got, " …")) || !strings.HasSuffix(got, " …") {
			t.Errorf("a character that begins %d before the limit: %d bytes ending in %q", cut, len(got), got[len(got)-12:])
		}
	}
}
