package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// newMaintenance is the request for a maintenance.
type newMaintenance struct {
	Cluster   string   `json:"cluster,omitempty"`
	Node      string   `json:"node,omitempty"`
	VMs       []string `json:"vms,omitempty"`
	Reason    string   `json:"reason"`
	ExpiresIn string   `json:"expires_in"`
}

// changedMaintenance is the answer to a start or an end.
type changedMaintenance struct {
	overview.Maintenance
	MutingError string `json:"muting_error"`
}

// addMaintenance adds the commands about maintenances.
func addMaintenance(ctx context.Context, app *kingpin.Application, commands map[string]func() error, stdout io.Writer, to *connection,
	output *format,
) {
	group := app.Command("maintenance", "Planned work: no action, no page, and one message at the end.")

	var n newMaintenance
	start := group.Command("start", "Start the maintenance of a cluster, a node or VMs. Until its end, Hypervigil starts no action there "+
		"and pages nobody about it. Then it reports what is not as before.")
	start.Flag("cluster", "The cluster. With --node or --vm it is only needed if several clusters have that name.").StringVar(&n.Cluster)
	start.Flag("node", "Only this node, and the VMs while they run on it.").StringVar(&n.Node)
	start.Flag("vm", "Only this VM. Repeat the flag for more.").HintAction(to.vmHints(ctx)).StringsVar(&n.VMs)
	start.Flag("for", "How long it lasts, from 1m to 24h.").Default("4h").StringVar(&n.ExpiresIn)
	start.Flag("reason", "Reason, for other operators.").Required().StringVar(&n.Reason)
	examples(start, `maintenance start --cluster hv-cl1 --for 4h --reason "December updates"`, `maintenance start --node HV1 --reason firmware`)
	output.flag(start)
	to.operator(start, commands, func(a *api) error { return a.startMaintenance(ctx, stdout, n, output.json) })

	end := group.Command("end", "End a maintenance early, and print what is not as before.")
	id := end.Arg("maintenance", "Its ID. Not needed if only one is running.").String()
	wait := end.Flag("wait", "Wait for the comparison, and exit with 3 if something is not as before. --no-wait returns at once.").
		Default("true").Bool()
	examples(end, "maintenance end")
	to.operator(end, commands, func(a *api) error {
		ended, err := a.endMaintenance(ctx, stdout, *id)
		if err != nil || !*wait || ended == "" {
			return err
		}
		return a.awaitOutcome(ctx, stdout, ended)
	})

	list := to.flags(group.Command("list", "List running, planned and ended maintenances.").Default())
	examples(list, "maintenance list")
	output.flag(list)
	commands[list.FullCommand()] = func() error {
		a, err := to.client()
		if err != nil {
			return err
		}
		return a.maintenances(ctx, stdout, output.json)
	}
}

func (a *api) changeMaintenance(ctx context.Context, method string, body any, path ...string) (m changedMaintenance, raw []byte, err error) {
	if raw, err = a.request(ctx, method, body, path...); err != nil {
		return m, nil, err
	}
	if err := json.Unmarshal(raw, &m); err != nil {
		return m, nil, fmt.Errorf("read the receiver's response: %w", err)
	}
	return m, raw, nil
}

func (a *api) startMaintenance(ctx context.Context, w io.Writer, n newMaintenance, asJSON bool) error {
	if n.Cluster == "" && n.Node == "" && len(n.VMs) == 0 {
		return usageError{errors.New("name what is maintained with --cluster, --node or --vm")}
	}
	for i, name := range n.VMs { // as other commands and the completion write it
		if cluster, vm, ok := strings.Cut(name, "/"); ok && (n.Cluster == "" || strings.EqualFold(n.Cluster, cluster)) {
			n.Cluster, n.VMs[i] = cluster, vm
		}
	}
	m, raw, err := a.changeMaintenance(ctx, http.MethodPost, n, "maintenance")
	if err != nil {
		return err
	}
	effect := "Hypervigil starts no action there, and pages nobody about it."
	if m.MutingError != "" {
		effect = "Hypervigil starts no action there."
	}
	if len(m.Covers) > 0 {
		effect += " It covers these VMs while they run on the node: " + strings.Join(m.Covers, ", ") + "."
	}
	if asJSON {
		_, err = w.Write(raw)
	} else {
		err = say(w, "Maintenance of %s runs until %s.\n%s\nWhen the work is done, run: %s maintenance end %s%s",
			m.Scope(), display.Clock(m.Until, time.Now()), effect, program, display.Shell(m.ID), a.tokenFlag)
	}
	if m.MutingError != "" {
		return errors.New(overview.MutingFailed(true, m.MutingError))
	}
	return err
}

// endMaintenance returns the ID of the one that it has ended, unless another one goes on in its place.
func (a *api) endMaintenance(ctx context.Context, w io.Writer, id string) (string, error) {
	if id == "" {
		var list overview.Maintenances
		switch _, err := a.get(ctx, &list, "maintenance"); {
		case err != nil:
			return "", err
		case len(list.Running) == 0:
			return "", errors.New("no maintenance is running")
		case len(list.Running) > 1:
			return "", fmt.Errorf("%d maintenances are running; pass the ID that %s maintenance list shows", len(list.Running), program)
		}
		id = list.Running[0].ID
	}
	m, _, err := a.changeMaintenance(ctx, http.MethodDelete, nil, "maintenance", id)
	switch {
	case err != nil:
		return "", err
	case m.MutingError != "":
		return "", errors.New("the maintenance has ended. " + overview.MutingFailed(false, m.MutingError))
	case m.Outcome != nil && m.Outcome.ContinuedBy != "":
		return "", say(w, "%s", m.Summary())
	}
	return m.ID, say(w, "Maintenance of %s has ended. Pages resume in a minute. Hypervigil is comparing with the state before.", m.Scope())
}

// awaitOutcome prints the result of the comparison. The receiver completes that within minutes, even if nothing answers.
func (a *api) awaitOutcome(ctx context.Context, w io.Writer, id string) error {
	for {
		var list overview.Maintenances
		if _, err := a.get(ctx, &list, "maintenance"); err != nil {
			return err
		}
		n := slices.IndexFunc(list.Ended, func(m overview.Maintenance) bool { return m.ID == id })
		if n < 0 {
			return fmt.Errorf("the receiver no longer lists maintenance %s as ended", id)
		}
		if m := list.Ended[n]; m.Outcome != nil {
			if err := sayOutcome(w, m); err != nil || len(m.Outcome.Problems) == 0 {
				return err
			}
			return errNeedsYou
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for the comparison: %w; %s maintenance list shows its result", ctx.Err(), program)
		case <-time.After(time.Second):
		}
	}
}

func sayOutcome(w io.Writer, m overview.Maintenance) error {
	lines := m.Details(math.MaxInt)
	if m.Outcome.ContinuedBy != "" {
		lines = []string{m.Summary()}
	} else if len(m.Outcome.Problems) == 0 {
		lines = slices.Insert(lines, 0, "Everything works as before.")
	}
	for _, line := range lines {
		if err := say(w, "%s", line); err != nil {
			return err
		}
	}
	return nil
}

func (a *api) maintenances(ctx context.Context, w io.Writer, asJSON bool) error {
	var list overview.Maintenances
	raw, err := a.get(ctx, &list, "maintenance")
	switch {
	case err != nil:
		return err
	case asJSON:
		_, err := w.Write(raw)
		return err
	case len(list.Running)+len(list.Planned)+len(list.Ended) == 0:
		return say(w, "Nothing is in maintenance, and hypervigil.yml has no maintenance_windows.")
	}
	now := time.Now()
	rows := [][]string{{"MAINTENANCE", "STATE", "COVERS", "FROM", "UNTIL", "BY", "REASON"}}
	add := func(id, state string, m overview.Maintenance) {
		rows = append(rows, []string{id, state, m.Scope(), display.Clock(m.Since, now), display.Clock(m.End(), now), m.Starter(), m.Reason})
	}
	for _, m := range list.Running {
		add(m.ID, "running", m)
	}
	for _, m := range list.Planned {
		add("-", "planned", m)
	}
	for _, m := range list.Ended {
		switch {
		case m.Outcome == nil:
			add(m.ID, "checking", m)
		case m.Outcome.ContinuedBy != "":
			add(m.ID, "continued", m)
		case len(m.Outcome.Problems) > 0:
			add(m.ID, "not as before", m)
		default:
			add(m.ID, "as before", m)
		}
	}
	err = table(w, rows)
	if len(list.Ended) > 0 && list.Ended[0].Outcome != nil {
		err = errors.Join(err, say(w, "\nAt the end of %s:", list.Ended[0].ID), sayOutcome(w, list.Ended[0]))
	}
	if list.MutingError != "" {
		err = errors.Join(err, say(w, "\n%s", overview.MutingFailed(len(list.Running) > 0, list.MutingError)))
	}
	return err
}
