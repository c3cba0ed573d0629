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
	alertmanager.Selector
	Reason    string `json:"reason"`
	ExpiresIn string `json:"expires_in"`
}

// addSilences adds the commands about silences. They go through the receiver, which checks the approver and writes the audit entry.
func (l *commandLine) addSilences(ctx context.Context) {
	list := l.receiver.flags(l.app.Command("silences", "List the silences that were set through Hypervigil."))
	l.format.flag(list)
	examples(list, "silences")
	l.withReceiver(list, func(a *api) error {
		return a.silences(ctx, l.stdout, l.format.json)
	})

	var request newSilence
	c := l.app.Command("silence", "Silence an alert, or all alerts about one thing. An alert must match each flag. "+
		"Nobody is notified of a silenced alert, and it starts no recovery. To stop only the recovery, use pause.")
	examples(c, `silence SQLServerBackupTooOld --vm SQL01 --for 7d --reason "backups are moved"`,
		`silence SQLServerJobFailed --vm SQL01 --job "Nightly import" --for 3d --reason "the vendor is fixing it"`,
		`silence ClusterVolumeAlmostFull --volume Volume1 --for 30d --reason "fixed-size disks"`)
	c.Arg("alert", "Name of the alert. Default: all alerts.").HintAction(rules.AlertNames).StringVar(&request.Alert)
	l.selectorFlags(ctx, c, &request.Selector)
	c.Flag("reason", "Reason, for other operators.").Required().StringVar(&request.Reason)
	c.Flag("for", "How long the silence lasts, such as 90m or 7d.").Default("4h").StringVar(&request.ExpiresIn)
	l.asOperator(c, func(a *api) error { return a.silence(ctx, l.stdout, request) })

	end := l.app.Command("unsilence", "End a silence early.")
	examples(end, "unsilence SILENCE")
	id := end.Arg("silence", "ID of the silence, as listed by silences.").Required().String()
	l.asOperator(end, func(a *api) error {
		if _, err := a.request(ctx, http.MethodDelete, nil, "silences", *id); err != nil {
			return err
		}
		return say(l.stdout, "Silence %s has ended.", *id)
	})
}

// selectorFlags adds the flags that say what a silence is about.
func (l *commandLine) selectorFlags(ctx context.Context, c *kingpin.CmdClause, s *alertmanager.Selector) {
	for _, f := range []struct {
		flag, label, help string
		value             *string
	}{
		{"cluster", "cluster", "Silence only alerts of this cluster or group of machines.", &s.Cluster},
		{"vm", "vm", "Silence only alerts of this machine. Add --cluster if its name is not unique.", &s.VM},
		{"node", "node", "Silence only alerts about this host. Those about its VMs go on.", &s.Node},
		{"instance", "sql_instance", "Silence only alerts about this SQL Server instance, such as MSSQLSERVER.", &s.Instance},
		{"service", "service", "Silence only alerts about this Windows service.", &s.Service},
		{"group", "ag", "Silence only alerts about this availability group.", &s.Group},
		{"volume", "volume", "Silence only alerts about this volume: a shared one such as Volume1, or a path such as D:.", &s.Volume},
		{"database", "database", "Silence only alerts about this database.", &s.Database},
		{"job", "agent_job", "Silence only alerts about this job of SQL Server Agent.", &s.Job},
	} {
		c.Flag(f.flag, f.help).HintAction(l.receiver.labelHints(ctx, f.label)).StringVar(f.value)
	}
	s.Other = map[string]string{}
	c.Flag("label", "Silence only alerts with this further label, such as network=Storage. Repeat the flag for more.").
		PlaceHolder("NAME=VALUE").StringMapVar(&s.Other)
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

func (a *api) silence(ctx context.Context, w io.Writer, request newSilence) error {
	if request.VM != "" {
		vm, err := a.vmNamed(ctx, request.Cluster, request.VM)
		if err != nil {
			return err
		}
		request.Cluster = vm.Cluster
		request.VM = vm.Name
	}
	raw, err := a.request(ctx, http.MethodPost, request, "silences")
	if err != nil {
		return err
	}
	var s struct {
		alertmanager.Silence
		Firing *int `json:"firing"`
	}
	if err := json.Unmarshal(raw, &s); err != nil {
		return fmt.Errorf("read Hypervigil's response: %w", err)
	}
	return say(w, "Silenced until %s: %s. These alerts notify nobody and start no recovery.%s\nTo end the silence early, run: %s unsilence %s",
		display.Clock(s.Expires, time.Now()), s.Scope(), firingNote(s.Firing), program, display.Shell(s.ID))
}

// firingNote says how many alerts a new silence mutes at once. The receiver cannot check every name, so none may mean a typing error.
func firingNote(firing *int) string {
	switch {
	case firing == nil:
		return ""
	case *firing == 0:
		return "\nNo such alert fires now."
	}
	return "\nIt mutes " + display.Plural(*firing, "firing alert") + "."
}
