// Package logging creates the logger of a program, and a slog.Logger with the same output for libraries that need one. Both are safe for
// concurrent use.
package logging

import (
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"
	"github.com/go-kit/log"
	"github.com/go-kit/log/level"
	sloggokit "github.com/tjhop/slog-gokit"

	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// Flags are the logging flags of a program.
type Flags struct{ level, format *string }

// AddFlags adds --log.level and --log.format, which have the same names as in Prometheus.
func AddFlags(app *kingpin.Application) Flags {
	return Flags{
		level: app.Flag("log.level", "Log only messages of this level or above: debug, info, warn, error.").Default("info").
			Enum("debug", "info", "warn", "error"),
		format: app.Flag("log.format", "Format of log messages: logfmt or json.").Default("logfmt").Enum("logfmt", "json"),
	}
}

// New returns the loggers. Call it after the flags are parsed.
func (f Flags) New(w io.Writer) (log.Logger, *slog.Logger) {
	return f.newLoggers(f.formatter(log.NewSyncWriter(w)))
}

// formatter returns a logger with the chosen format.
func (f Flags) formatter(w io.Writer) log.Logger {
	if *f.format == "json" {
		return log.NewJSONLogger(w)
	}
	return log.NewLogfmtLogger(w)
}

// withoutValues hides the values in errors of the YAML decoder. The web listener logs them if its configuration becomes invalid, and they
// can be passwords.
func withoutValues(next log.Logger) log.Logger {
	return log.LoggerFunc(func(keyvals ...any) error {
		for i, v := range keyvals {
			text, _ := v.(string)
			if err, ok := v.(error); ok {
				text = err.Error()
			}
			if strings.Contains(text, "cannot unmarshal") {
				keyvals = slices.Clone(keyvals)
				keyvals[i] = display.YAMLError(errors.New(text)).Error()
			}
		}
		return next.Log(keyvals...)
	})
}

// newLoggers adds the chosen level, time and caller.
func (f Flags) newLoggers(bare log.Logger) (log.Logger, *slog.Logger) {
	bare = withoutValues(bare)
	var lowest slog.LevelVar
	if err := lowest.UnmarshalText([]byte(*f.level)); err != nil {
		lowest.Set(slog.LevelInfo) // impossible: the flag accepts only valid levels
	}
	filtered := level.NewFilter(bare, level.Allow(level.ParseDefault(*f.level, level.InfoValue())))
	logger := log.With(filtered, timeKey, log.DefaultTimestampUTC, "caller", log.DefaultCaller)
	return logger, slog.New(sloggokit.NewGoKitHandler(withOurTime(bare), &lowest))
}

const timeKey = "ts"

// withOurTime gives the time of a slog record the key and the zone that all other lines have.
func withOurTime(next log.Logger) log.Logger {
	return log.LoggerFunc(func(keyvals ...any) error {
		for i := 0; i+1 < len(keyvals); i += 2 {
			at, isTime := keyvals[i+1].(time.Time)
			if isTime && keyvals[i] == slog.TimeKey {
				return next.Log(slices.Concat(keyvals[:i], []any{timeKey, at.UTC()}, keyvals[i+2:])...)
			}
		}
		return next.Log(keyvals...)
	})
}
