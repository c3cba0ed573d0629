package ctl

import (
	"io"
	"os"

	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// The colours, as control sequences. Text always says the same as its colour.
const (
	noColour = ""
	red      = "\x1b[31m"
	yellow   = "\x1b[33m"
	green    = "\x1b[32m"
)

func colourOf(s overview.State, needsYou bool) string {
	switch {
	case needsYou, s == overview.Down:
		return red
	case s == overview.Healthy, s == overview.Healed:
		return green
	}
	return yellow
}

// paint runs write, whose text gets a colour if w is a terminal that has any. See no-color.org.
func paint(w io.Writer, colour string, write func()) {
	_, _, terminal := size(w)
	if !terminal || colour == noColour || os.Getenv("NO_COLOR") != "" || os.Getenv("TERM") == "dumb" {
		write()
		return
	}
	io.WriteString(w, colour) // the text that follows has the same error
	write()
	io.WriteString(w, "\x1b[0m") // as above
}

// size returns the width and height of a terminal; ok is false if w is none.
func size(w io.Writer) (width, height int, ok bool) {
	f, ok := w.(*os.File)
	if !ok {
		return 0, 0, false
	}
	return terminalSize(f)
}
