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

// splitClusterFromVMs moves the cluster out of each name of the form CLUSTER/VM, which other commands accept as well. A
// name with another cluster than that of the request stays as it is.
func (m *newMaintenance) splitClusterFromVMs() {
	for n, name := range m.VMs {
		cluster, vm, hasCluster := strings.Cut(name, "/")
		fitsRequest := m.Cluster == "" || strings.EqualFold(m.Cluster, cluster)
		if hasCluster && fitsRequest {
			m.Cluster = cluster
			m.VMs[n] = vm
		}
	}
}

// changedMaintenance is the answer to a start or an end.
type changedMaintenance struct {
	overview.Maintenance
	MutingError string `json:"muting_error"`
}

// addMaintenance adds the commands about maintenances.
func (l *commandLine) addMaintenance(ctx context.Context) {
	group := l.app.Command("maintenance", "Planned work: no action, no page, and one message at the end.")
	l.addMaintenanceStart(ctx, group)
	l.addMaintenanceEnd(ctx, group)
	l.addMaintenanceList(ctx, group)
}

func (l *commandLine) addMaintenanceStart(ctx context.Context, group *kingpin.CmdClause) {
	var request newMaintenance
	start := group.Command("start", "Start the maintenance of machines, of a host, or of a whole cluster or group. "+
		"Until its end, Hypervigil starts no action there "+
		"and pages nobody about it. Then it reports what is not as before.")
	start.Flag("cluster", "The cluster or group. With --node or --vm, it is only needed if that name is not unique.").
		StringVar(&request.Cluster)
	start.Flag("node", "Only this host, and the VMs while they run on it.").StringVar(&request.Node)
	start.Flag("vm", "Only this machine. Repeat the flag for more.").HintAction(l.receiver.vmHints(ctx)).StringsVar(&request.VMs)
	start.Flag("for", "How long it lasts, from 1m to 24h.").Default("4h").StringVar(&request.ExpiresIn)
	start.Flag("reason", "Reason, for other operators.").Required().StringVar(&request.Reason)
	examples(start, `maintenance start --vm SQL01 --for 4h --reason "December updates"`,
		`maintenance start --node HV1 --reason firmware`)
	l.format.flag(start)
	l.asOperator(start, func(a *api) error { return a.startMaintenance(ctx, l.stdout, request, l.format.json) })
}

func (l *commandLine) addMaintenanceEnd(ctx context.Context, group *kingpin.CmdClause) {
	end := group.Command("end", "End a maintenance early, and print what is not as before.")
	id := end.Arg("maintenance", "Its ID. Not needed if only one is running.").String()
	wait := end.Flag("wait", "Wait for the comparison, and exit with 3 if something is not as before. --no-wait returns at once.").
		Default("true").Bool()
	examples(end, "maintenance end")
	l.asOperator(end, func(a *api) error {
		ended, err := a.endMaintenance(ctx, *id)
		if err != nil {
			return err
		}
		if ended.Outcome != nil && ended.Outcome.ContinuedBy != "" {
			// Another maintenance continues in its place, so there is no comparison to wait for.
			return say(l.stdout, "%s", ended.Summary())
		}
		err = say(l.stdout, "Maintenance of %s has ended. Pages resume in a minute. Hypervigil is comparing with the state before.",
			ended.Scope())
		if err != nil {
			return err
		}
		if !*wait || ended.ID == "" {
			return nil
		}
		return a.awaitOutcome(ctx, l.stdout, ended.ID)
	})
}

func (l *commandLine) addMaintenanceList(ctx context.Context, group *kingpin.CmdClause) {
	list := l.receiver.flags(group.Command("list", "List running, planned and ended maintenances.").Default())
	examples(list, "maintenance list")
	l.format.flag(list)
	l.withReceiver(list, func(a *api) error {
		return a.maintenances(ctx, l.stdout, l.format.json)
	})
}

func (a *api) changeMaintenance(ctx context.Context, method string, body any, path ...string) (changedMaintenance, []byte, error) {
	var m changedMaintenance
	raw, err := a.request(ctx, method, body, path...)
	if err != nil {
		return m, nil, err
	}
	if err := json.Unmarshal(raw, &m); err != nil {
		return m, nil, fmt.Errorf("read Hypervigil's response: %w", err)
	}
	return m, raw, nil
}

func (a *api) startMaintenance(ctx context.Context, w io.Writer, request newMaintenance, asJSON bool) error {
	if request.Cluster == "" && request.Node == "" && len(request.VMs) == 0 {
		return usageError{errors.New("name what is maintained with --cluster, --node or --vm")}
	}
	request.splitClusterFromVMs()
	started, raw, err := a.changeMaintenance(ctx, http.MethodPost, request, "maintenance")
	if err != nil {
		return err
	}
	effect := "Hypervigil starts no action there, and pages nobody about it."
	if started.MutingError != "" {
		effect = "Hypervigil starts no action there."
	}
	if len(started.Covers) > 0 {
		effect += " It covers these VMs while they run on " + started.Node + ": " + strings.Join(started.Covers, ", ") + "."
	}
	if asJSON {
		_, err = w.Write(raw)
	} else {
		err = say(w, "Maintenance of %s runs until %s.\n%s\nWhen the work is done, run: %s maintenance end %s",
			started.Scope(), display.Clock(started.Until, time.Now()), effect, program, display.Shell(started.ID))
	}
	if started.MutingError != "" {
		return errors.New(overview.MutingFailed(true, started.MutingError))
	}
	return err
}

// endMaintenance ends the maintenance with an ID, or the only running one if id is empty. It returns the receiver's answer.
func (a *api) endMaintenance(ctx context.Context, id string) (ended changedMaintenance, err error) {
	if id == "" {
		if id, err = a.onlyRunningMaintenance(ctx); err != nil {
			return ended, err
		}
	}
	ended, _, err = a.changeMaintenance(ctx, http.MethodDelete, nil, "maintenance", id)
	if err != nil {
		return ended, err
	}
	if ended.MutingError != "" {
		return ended, errors.New("the maintenance has ended. " + overview.MutingFailed(false, ended.MutingError))
	}
	return ended, nil
}

// onlyRunningMaintenance returns the ID of the running maintenance. It is an error if there is none, or if there are several.
func (a *api) onlyRunningMaintenance(ctx context.Context) (string, error) {
	var list overview.Maintenances
	switch _, err := a.get(ctx, &list, "maintenance"); {
	case err != nil:
		return "", err
	case len(list.Running) == 0:
		return "", errors.New("no maintenance is running")
	case len(list.Running) > 1:
		return "", fmt.Errorf("%d maintenances are running; pass the ID that %s maintenance list shows", len(list.Running), program)
	}
	return list.Running[0].ID, nil
}

// awaitOutcome waits until the receiver has compared the state after a maintenance with that before, and prints the result. It needs no
// time-out: the receiver completes the comparison within minutes, even if no machine answers.
func (a *api) awaitOutcome(ctx context.Context, w io.Writer, id string) error {
	for {
		var list overview.Maintenances
		if _, err := a.get(ctx, &list, "maintenance"); err != nil {
			return err
		}
		n := slices.IndexFunc(list.Ended, func(m overview.Maintenance) bool { return m.ID == id })
		if n < 0 {
			return fmt.Errorf("maintenance %s is no longer listed as ended", id)
		}
		if m := list.Ended[n]; m.Outcome != nil {
			if err := sayOutcome(w, m); err != nil {
				return err
			}
			if len(m.Outcome.Problems) > 0 {
				return errNeedsYou
			}
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for the comparison: %w; %s maintenance list shows its result", ctx.Err(), program)
		case <-time.After(time.Second):
		}
	}
}

func sayOutcome(w io.Writer, m overview.Maintenance) error {
	lines := m.Outcome.Details(math.MaxInt)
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
	row := func(id, state string, m overview.Maintenance) []string {
		return []string{id, state, m.Scope(), display.Clock(m.Since, now), display.Clock(m.End(), now), m.Starter(), m.Reason}
	}
	rows := [][]string{{"MAINTENANCE", "STATE", "COVERS", "FROM", "UNTIL", "BY", "REASON"}}
	for _, m := range list.Running {
		rows = append(rows, row(m.ID, "running", m))
	}
	for _, m := range list.Planned {
		rows = append(rows, row("-", "planned", m))
	}
	for _, m := range list.Ended {
		rows = append(rows, row(m.ID, stateAfterEnd(m), m))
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

// stateAfterEnd is the state of a maintenance that has ended, in words.
func stateAfterEnd(m overview.Maintenance) string {
	switch {
	case m.Outcome == nil:
		return "checking"
	case m.Outcome.ContinuedBy != "":
		return "continued"
	case len(m.Outcome.Problems) > 0:
		return "not as before"
	}
	return "as before"
}
