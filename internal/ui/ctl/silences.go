package ctl

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/rules"
)

// newSilence is the request for a silence.
type newSilence struct {
	Alert     string `json:"alert,omitempty"`
	Cluster   string `json:"cluster,omitempty"`
	VM        string `json:"vm,omitempty"`
	Reason    string `json:"reason"`
	ExpiresIn string `json:"expires_in"`
}

// addSilences adds the commands about silences. They go through the receiver, which checks the approver and writes the audit entry.
func addSilences(ctx context.Context, app *kingpin.Application, commands map[string]func() error, stdout io.Writer, to *connection,
	output *format,
) {
	list := to.flags(app.Command("silences", "List the silences that were set through Hypervigil."))
	output.flag(list)
	examples(list, "silences")
	commands[list.FullCommand()] = func() error {
		a, err := to.client()
		if err != nil {
			return err
		}
		return a.silences(ctx, stdout, output.json)
	}

	var s newSilence
	c := app.Command("silence", "Silence an alert, or all alerts of a cluster or VM, in Alertmanager. Nobody is notified of a silenced "+
		"alert, and it starts no recovery. To stop only the recovery, use pause.")
	examples(c, `silence SQLServerBackupTooOld --vm SQL01 --for 7d --reason "backups are moved"`)
	c.Arg("alert", "Name of the alert. Default: all alerts.").HintAction(rules.AlertNames).StringVar(&s.Alert)
	c.Flag("cluster", "Silence only alerts of this cluster.").StringVar(&s.Cluster)
	c.Flag("vm", "Silence only alerts of this VM. Add --cluster if several clusters have a VM of this name.").HintAction(to.vmHints(ctx)).
		StringVar(&s.VM)
	c.Flag("reason", "Reason, for other operators.").Required().StringVar(&s.Reason)
	c.Flag("for", "How long the silence lasts, such as 90m or 7d.").Default("4h").StringVar(&s.ExpiresIn)
	to.operator(c, commands, func(a *api) error { return a.silence(ctx, stdout, s) })

	end := app.Command("unsilence", "End a silence early.")
	examples(end, "unsilence SILENCE")
	id := end.Arg("silence", "ID of the silence, as listed by silences.").Required().String()
	to.operator(end, commands, func(a *api) error {
		if _, err := a.request(ctx, http.MethodDelete, nil, "silences", *id); err != nil {
			return err
		}
		return say(stdout, "Silence %s has ended.", *id)
	})
}

func (a *api) silences(ctx context.Context, w io.Writer, asJSON bool) error {
	var answer struct {
		Silences []alertmanager.Silence `json:"silences"`
	}
	raw, err := a.get(ctx, &answer, "silences")
	switch {
	case err != nil:
		return err
	case asJSON:
		_, err := w.Write(raw)
		return err
	case len(answer.Silences) == 0:
		return say(w, "Nothing is silenced.")
	}
	rows := [][]string{{"SILENCE", "MUTES", "BY", "UNTIL", "REASON"}}
	for _, s := range answer.Silences {
		rows = append(rows, []string{s.ID, s.Scope(), s.By, display.Clock(s.Expires, time.Now()), s.Reason})
	}
	return table(w, rows)
}

func (a *api) silence(ctx context.Context, w io.Writer, n newSilence) error {
	if n.VM != "" {
		vm, err := a.vmNamed(ctx, n.Cluster, n.VM)
		if err != nil {
			return err
		}
		n.Cluster, n.VM = vm.Cluster, vm.Name
	}
	raw, err := a.request(ctx, http.MethodPost, n, "silences")
	if err != nil {
		return err
	}
	var s alertmanager.Silence
	if err := json.Unmarshal(raw, &s); err != nil {
		return fmt.Errorf("read the receiver's response: %w", err)
	}
	return say(w, "Silenced until %s: %s. These alerts notify nobody and start no recovery.\nTo end the silence early, run: %s unsilence %s",
		display.Clock(s.Expires, time.Now()), s.Scope(), program, display.Shell(s.ID))
}
