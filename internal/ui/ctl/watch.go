package ctl

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

const (
	// watchEvery is how often the receiver is asked, at most.
	watchEvery = 2 * time.Second
	// watchClosed is how long a closed incident stays in the list.
	watchClosed = 10 * time.Minute
)

// watch shows the incidents until ctx ends. On a terminal it replaces the list in place, elsewhere it writes a line for each change.
func (a *api) watch(ctx context.Context, w io.Writer, every time.Duration) error {
	width, height, terminal := size(w)
	changes := &changes{w: w, known: map[string]string{}}
	drawn, lost := 0, time.Time{}
	for first := true; ; first = false {
		began := time.Now()
		all, causes, err := a.allIncidents(ctx)
		switch {
		case ctx.Err() != nil:
			return nil // the user ended it
		case err != nil && first:
			return err
		case err == nil:
			lost = time.Time{}
		case lost.IsZero():
			lost = began
		}
		switch {
		case terminal && err == nil:
			drawn, err = redraw(w, width, height, drawn, view(all, causes, began))
		case terminal:
			drawn, err = redraw(w, width, height, drawn, "No answer since "+display.Clock(lost, began)+": "+display.Line(err.Error())+"\n")
		case err == nil:
			err = changes.write(all, causes, began)
		case lost.Equal(began):
			err = say(w, "%s  no answer: %s", display.Clock(began, began), err.Error())
		default:
			err = nil
		}
		if err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(max(every, 10*time.Since(began))): // a large answer must not keep the receiver busy
		}
	}
}

// view is the list for a terminal: the open incidents, and those that closed just now.
func view(all []incident, causes []overview.Cause, now time.Time) string {
	var b bytes.Buffer
	p := &printer{w: &b}
	open := 0
	rows := [][]string{{"INCIDENT", "FOR", "STATE", "WHAT"}}
	state, what := grouped(all, causes)
	for _, i := range all {
		if i.Closed() && now.Sub(i.ClosedAt) > watchClosed {
			continue
		}
		if !i.Closed() {
			open++
		}
		rows = append(rows, []string{i.short(), display.Duration(now.Sub(i.OpenedAt).Truncate(time.Second)), state[i.ID], what[i.ID]})
	}
	p.line("%s: %s. Press Ctrl-C to end.", display.Clock(now, now), plural(open, "open incident"))
	if len(rows) > 1 {
		p.table(rows)
	}
	return b.String()
}

// redraw replaces the lines that it drew before. It returns how many there are now: what does not fit the terminal is left out, because
// the cursor cannot go back to it.
func redraw(w io.Writer, width, height, before int, text string) (lines int, err error) {
	var b strings.Builder
	if before > 0 {
		fmt.Fprintf(&b, "\x1b[%dA\r", before)
	}
	b.WriteString("\x1b[J") // to the end of the screen
	for line := range strings.Lines(text) {
		if lines >= max(height-1, 1) {
			break
		}
		b.WriteString(fitted(strings.TrimSuffix(line, "\n"), width) + "\n")
		lines++
	}
	_, err = io.WriteString(w, b.String())
	return lines, err
}

// changes writes what is new in the list of incidents.
type changes struct {
	w     io.Writer
	known map[string]string // the state of each incident
	begun bool
}

func (c *changes) write(all []incident, causes []overview.Cause, now time.Time) error {
	states, what := grouped(all, causes)
	for n := range all {
		i := all[len(all)-1-n] // the newest last
		state := states[i.ID]
		if before, seen := c.known[i.ID]; before == state || !seen && !c.begun && i.Closed() {
			c.known[i.ID] = state
			continue
		}
		c.known[i.ID] = state
		text := ""
		// An incident with the same cause has the text, and that of a new one is its state.
		if c := i.now(); what[i.ID] == i.subject() && c.State != overview.Confirming {
			text = " " + dotted(c.Text)
		}
		if err := say(c.w, "%s  %s  %s: %s.%s", display.Clock(now, now), i.short(), what[i.ID], state, text); err != nil {
			return err
		}
	}
	c.begun = true
	return nil
}
