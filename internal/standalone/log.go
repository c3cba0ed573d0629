package standalone

import (
	"context"
	"log/slog"
	"strings"
)

// libraryLogger returns the logger for a library. It logs the library's info messages at the level debug, because they are meant for
// people who run the library as a program of its own.
func libraryLogger(l *slog.Logger, component string) *slog.Logger {
	return slog.New(infoAsDebug{l.With("component", component).Handler()})
}

// infoAsDebug is a handler that changes the level info to debug.
type infoAsDebug struct{ slog.Handler }

func (l infoAsDebug) Handle(ctx context.Context, r slog.Record) error {
	if r.Level == slog.LevelInfo {
		r.Level = slog.LevelDebug
	}
	if !l.Enabled(ctx, r.Level) {
		return nil
	}
	return l.Handler.Handle(ctx, r)
}

func (l infoAsDebug) WithAttrs(a []slog.Attr) slog.Handler {
	return infoAsDebug{l.Handler.WithAttrs(a)}
}

func (l infoAsDebug) WithGroup(name string) slog.Handler {
	return infoAsDebug{l.Handler.WithGroup(name)}
}

// withoutHandshakes logs failed TLS handshakes at the level debug. Browsers cause them all day if a certificate is self-signed.
type withoutHandshakes struct{ slog.Handler }

func (l withoutHandshakes) Handle(ctx context.Context, r slog.Record) error {
	if strings.Contains(r.Message, "TLS handshake error") { // net/http gives its log only text
		r.Level = slog.LevelDebug
	}
	if !l.Enabled(ctx, r.Level) {
		return nil
	}
	return l.Handler.Handle(ctx, r)
}
