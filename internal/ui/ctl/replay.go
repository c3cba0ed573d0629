package ctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/replay"
)

// replayTimeout is for downloading a recording and running it, which happen at the same time.
const replayTimeout = 30 * time.Minute

// addReplay adds "replay".
func (l *commandLine) addReplay(ctx context.Context) {
	c := l.receiver.flags(l.app.Command("replay", "Run recorded events through this version of Hypervigil, "+
		"or through another configuration, and list the decisions that differ from the recorded ones. Sends no commands."))
	l.format.flag(c)
	since := c.Flag("since", "Start of the replay, as a time (2026-11-24T12:00:00Z) or an age (24h). Default: the oldest recorded "+
		"event.").PlaceHolder("TIME").String()
	policy := c.Flag("policy", "The hypervigil.yml to use. Default: the configuration at the time of each event.").PlaceHolder("FILE").
		String()
	examples(c, "replay --since 24h --policy new.yml")
	l.run[c.FullCommand()] = func() error {
		from, err := parseSince(*since, time.Now())
		if err != nil {
			return err
		}
		var cfg *config.Config
		if *policy != "" {
			if cfg, err = config.Load(*policy); err != nil {
				return err
			}
		}
		a, err := l.receiver.client()
		if err != nil {
			return err
		}
		return a.replay(ctx, l.stdout, from, cfg, l.format.json)
	}
}

// parseSince parses --since, a time or an age. The zero time stands for an empty string.
func parseSince(s string, now time.Time) (time.Time, error) {
	if s == "" {
		return time.Time{}, nil
	}
	if d, err := config.ParseDuration(s); err == nil && d > 0 {
		return now.Add(-d), nil
	}
	t, err := time.Parse(time.RFC3339, s)
	if err != nil {
		return time.Time{}, fmt.Errorf("--since %q: use a time such as 2026-11-24T12:00:00Z or an age such as 24h", s)
	}
	return t, nil
}

// replay runs the recording while it downloads it.
func (a *api) replay(ctx context.Context, w io.Writer, since time.Time, cfg *config.Config, asJSON bool) error {
	u := a.base.JoinPath("api", "v1", "replay")
	query := u.Query()
	query.Set("events", "all") // without it, the answer is in the form that older versions read
	if !since.IsZero() {
		query.Set("since", since.UTC().Format(time.RFC3339Nano))
	}
	u.RawQuery = query.Encode()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return err
	}
	client := *a.client
	client.Timeout = replayTimeout
	resp, err := client.Do(req)
	if err != nil {
		return a.unreached(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		out, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer))
		if err != nil {
			return fmt.Errorf("read Hypervigil's response: %w", err)
		}
		return fmt.Errorf("ask Hypervigil: %s: %s", resp.Status, complaint(out))
	}
	report, err := replay.Run(recordedLines(resp.Body), replay.Options{Config: cfg, Since: since})
	if err != nil {
		return err
	}
	if asJSON {
		return writeJSON(w, report)
	}
	return writeReplay(w, report)
}

// recordedLines yields the lines of a recording. It has no limit for their length, because a whole checkpoint is one line. A last line
// without a line end is dropped.
func recordedLines(r io.Reader) iter.Seq2[[]byte, error] {
	return func(yield func([]byte, error) bool) {
		in := bufio.NewReaderSize(r, 64<<10)
		for {
			line, err := in.ReadBytes('\n')
			if errors.Is(err, io.EOF) {
				return
			}
			wantsMore := yield(line, err)
			if !wantsMore || err != nil {
				return
			}
		}
	}
}

func writeReplay(w io.Writer, report replay.Report) error {
	p := &printer{w: w}
	p.line("%s to %s: events %d, incidents %d, decisions %d, different decisions %d", timestamp(report.From), timestamp(report.To),
		report.Events, report.Incidents, report.Decisions, len(report.Differences))
	if report.Damaged > 0 {
		p.line("%d damaged lines; events between each of them and the next checkpoint were skipped", report.Damaged)
	}
	for _, diff := range report.Differences {
		subject := diff.VM.String()
		if diff.Instance != evidence.NoInstance && diff.Instance != "" {
			subject += "/" + diff.Instance
		}
		p.line("\n%s  %s, fault %s: differs since %s", diff.Incident, subject, diff.Fault, timestamp(diff.At))
		p.line("  recorded: %s", describeDecision(diff.Recorded))
		p.line("  replayed: %s", describeDecision(diff.Replayed))
		p.line("  actual result: %s", describeDecision(diff.Outcome))
		if diff.Outcome != nil && diff.Outcome.Summary != "" {
			p.line("    %s", diff.Outcome.Summary)
		}
		if len(diff.After) > 0 {
			p.line("  possible cause: an earlier difference in the same cluster (%s)", strings.Join(diff.After, ", "))
		}
	}
	return p.err
}

func describeDecision(d *replay.Decision) string {
	if d == nil {
		return "no decision at that time"
	}
	return d.String()
}
