package logging

import (
	"bytes"
	"log/slog"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
)

// EventLog is a source in the Windows event log (golang.org/x/sys/windows/svc/eventlog). The messages are those of EventCreate.exe, which
// has the IDs 1 to 1000. The ID is 1 for information, 2 for warnings and 3 for errors.
type EventLog interface {
	Info(id uint32, line string) error
	Warning(id uint32, line string) error
	Error(id uint32, line string) error
}

// The event IDs.
const (
	idInfo    = 1
	idWarning = 2
	idError   = 3
)

// maxEvent limits the length of an event. ReportEventW accepts up to 31,839 characters (learn.microsoft.com, ReportEventW, lpStrings).
const maxEvent = 31000

// NewEvents is like New, but writes each message to the event log, through a queue.
func (f Flags) NewEvents(events EventLog, queue *Queue) (log.Logger, *slog.Logger) {
	return f.newLoggers(log.LoggerFunc(func(keyvals ...any) error {
		var line bytes.Buffer
		if err := f.formatter(&line).Log(keyvals...); err != nil {
			return err
		}
		text := eventText(line.String())
		switch {
		case slices.Contains(keyvals, any(level.ErrorValue())):
			queue.add(func() { _ = events.Error(idError, text) }) // there is no other place left
		case slices.Contains(keyvals, any(level.WarnValue())):
			queue.add(func() { _ = events.Warning(idWarning, text) })
		default:
			queue.add(func() { _ = events.Info(idInfo, text) })
		}
		return nil
	}))
}

// eventText shortens a line and replaces NUL characters, which end a string in Windows.
func eventText(line string) string {
	line = strings.ReplaceAll(strings.TrimSpace(line), "\x00", `\x00`)
	if len(line) <= maxEvent {
		return line
	}
	line = line[:maxEvent]
	// The cut may have split a character. Its first bytes are removed as well.
	for !utf8.ValidString(line) && len(line) > maxEvent-utf8.UTFMax {
		line = line[:len(line)-1]
	}
	return line + " …"
}
