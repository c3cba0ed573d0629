package ctl

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// runRequest is the request for an action by hand.
type runRequest struct {
	Action   remedy.Rung `json:"action"`
	Instance string      `json:"sql_instance,omitempty"`
	To       string      `json:"to,omitempty"`
	Reason   string      `json:"reason"`
	Confirm  []string    `json:"confirm,omitempty"`
}

// addManualControl adds the commands by which an operator acts in Hypervigil's place.
func (l *commandLine) addManualControl(ctx context.Context) {
	l.addRun(ctx)
	l.addReject(ctx)
	l.addTakeover(ctx)
	l.addHandback(ctx)
}

// runFlags are the arguments and flags of "run".
type runFlags struct {
	request             runRequest
	action, vm, service string
	yes, noWait         bool
}

func (l *commandLine) addRun(ctx context.Context) {
	var f runFlags
	c := l.app.Command("run", "Run an action on a VM by hand: live_migrate, restart_service, shutdown_restart (restarts the guest OS) or "+
		"reset_vm. Shows what will happen, and asks before it starts.")
	l.asOperator(c, func(a *api) error {
		if err := f.completeRequest(); err != nil {
			return err
		}
		return a.run(ctx, l.stdin, l.stdout, f)
	})
	examples(c, `run restart_service SQL01 --reason "logins hang"`, `run live_migrate SQL01 --to HV2 --reason "firmware update of HV1"`)
	c.Arg("action", "Action, such as live_migrate.").HintOptions(manualRungs()...).Required().StringVar(&f.action)
	c.Arg("vm", "Machine. If its name is not unique, put its cluster or group before it, as in hv-cl1/SQL01.").
		HintAction(l.receiver.vmHints(ctx)).Required().StringVar(&f.vm)
	c.Flag("to", "Node of the failover cluster for live_migrate. Default: the best one.").PlaceHolder("NODE").StringVar(&f.request.To)
	c.Flag("instance", "SQL Server instance for restart_service, if the VM has several.").PlaceHolder("NAME").StringVar(&f.request.Instance)
	c.Flag("service", "Another service of the VM for restart_service, such as W3SVC.").PlaceHolder("NAME").StringVar(&f.service)
	c.Flag("reason", "Reason, for other operators.").Required().StringVar(&f.request.Reason)
	c.Flag("confirm", "Something that the action interrupts, by the key that run shows. Can be repeated.").PlaceHolder("KEY").
		StringsVar(&f.request.Confirm)
	c.Flag("yes", "Start without a question.").BoolVar(&f.yes)
	c.Flag("no-wait", "Do not wait for the result.").BoolVar(&f.noWait)
}

// completeRequest sets the action and the instance. --instance, --service and VM\INSTANCE can each name the instance, and must agree.
func (f *runFlags) completeRequest() error {
	r := &f.request
	r.Action = remedy.Rung(strings.ReplaceAll(strings.ToLower(f.action), "-", "_"))
	_, afterVM, _ := strings.Cut(f.vm, `\`)
	for _, name := range []string{f.service, afterVM} {
		bothNamed := name != "" && r.Instance != ""
		if bothNamed && !strings.EqualFold(name, r.Instance) {
			return fmt.Errorf("both %s and %s are named; name one SQL Server or one service", r.Instance, name)
		}
		r.Instance = cmp.Or(r.Instance, name)
	}
	return nil
}

func manualRungs() []string {
	var names []string
	for _, r := range incident.ManualRungs() {
		names = append(names, string(r))
	}
	return names
}

// run shows what an action does, asks, and starts it.
func (a *api) run(ctx context.Context, in io.Reader, out io.Writer, f runFlags) error {
	request := f.request
	vm, err := a.vmNamed(ctx, "", f.vm)
	if err != nil {
		return err
	}
	var answer struct {
		Actions []incident.ManualAction `json:"actions"`
	}
	if _, err := a.withQuery("to", request.To).get(ctx, &answer, "vms", vm.Cluster, vm.Name, "actions"); err != nil {
		return err
	}
	if request.Instance == "" && request.Action == remedy.RestartService {
		listed := a.inventory(ctx).Config.VirtualMachine(vm.Cluster, vm.Name)
		if listed != nil && len(listed.SQLServers) == 1 {
			request.Instance = listed.SQLServers[0].Instance // the only SQL Server is meant, although the VM may have other services
		}
	}
	action, err := chooseAction(answer.Actions, request)
	if err != nil {
		return err
	}
	if err := preview(out, action, request.Confirm); err != nil {
		return err
	}
	if !f.yes {
		if err := askToStart(in, out); err != nil {
			return err
		}
	}
	request.To = action.To // the node that the preview showed, even if another one is the best by now
	raw, err := a.request(ctx, http.MethodPost, request, "vms", vm.Cluster, vm.Name, "actions")
	if err != nil {
		return err
	}
	var started struct {
		Incident string `json:"incident"`
	}
	if err := json.Unmarshal(raw, &started); err != nil {
		return fmt.Errorf("read Hypervigil's response: %w", err)
	}
	if f.noWait {
		return say(out, "Requested. To follow it, run: %s incidents %s", program, display.Shell(started.Incident))
	}
	return a.follow(ctx, out, started.Incident, followEvery)
}

// preview writes what an action does. It returns an error if the action is blocked, or interrupts something whose key is not confirmed.
func preview(w io.Writer, action incident.ManualAction, confirmedKeys []string) error {
	if blocked := action.Blocked; blocked != nil {
		if blocked.Unblock != "" {
			return fmt.Errorf("not started: %s; %s", blocked.Detail, blocked.Unblock)
		}
		return fmt.Errorf("not started: %s", blocked.Detail)
	}
	p := &printer{w: w}
	p.line("%s", action.Effect)
	for _, command := range action.Commands {
		p.line("  %s", command)
	}
	var missing []string
	for _, c := range action.Confirm {
		p.line("To confirm: %s (%s)", c.Text, c.Key)
		if !slices.ContainsFunc(confirmedKeys, func(key string) bool { return strings.EqualFold(key, c.Key) }) {
			missing = append(missing, "--confirm "+display.Shell(c.Key))
		}
	}
	if p.err != nil {
		return p.err
	}
	if len(missing) > 0 {
		return fmt.Errorf("not started: if you agree to what the action interrupts, add %s", strings.Join(missing, " "))
	}
	return nil
}

// chooseAction finds the requested action among those of a VM.
func chooseAction(all []incident.ManualAction, request runRequest) (incident.ManualAction, error) {
	var instances []string
	var found []incident.ManualAction
	for _, action := range all {
		if action.Rung != request.Action {
			continue
		}
		instances = append(instances, action.Instance)
		forWholeVM := action.Instance == evidence.NoInstance
		fitsRequest := request.Instance == "" || strings.EqualFold(action.Instance, request.Instance)
		if forWholeVM || fitsRequest {
			found = append(found, action)
		}
	}
	offered := len(instances) > 0
	switch {
	case !offered && slices.Contains(incident.ManualRungs(), request.Action):
		return incident.ManualAction{}, fmt.Errorf("%s is not possible: the VM has no SQL Server and no service in hypervigil.yml",
			request.Action)
	case !offered:
		return incident.ManualAction{}, fmt.Errorf("unknown action %q; use one of %s", request.Action, strings.Join(manualRungs(), ", "))
	case len(found) == 0:
		return incident.ManualAction{}, fmt.Errorf("the VM has no SQL Server or service %s; use one of %s", request.Instance,
			strings.Join(instances, ", "))
	case len(found) > 1:
		return incident.ManualAction{}, fmt.Errorf("the VM has several SQL Servers or services; add --instance or --service with one of %s",
			strings.Join(instances, ", "))
	}
	return found[0], nil
}

// askToStart asks the operator on a terminal whether to start the action. It returns an error unless the answer is yes.
func askToStart(in io.Reader, out io.Writer) error {
	noTerminal := errors.New("not started: there is no terminal to ask you; add --yes to start without a question")
	if f, ok := in.(*os.File); ok {
		// terminalSize cannot recognize a terminal here, because Windows reports a size only for output ("GetConsoleScreenBufferInfo
		// function", learn.microsoft.com). The file mode decides instead.
		if info, err := f.Stat(); err != nil || info.Mode()&os.ModeCharDevice == 0 {
			return noTerminal
		}
	}
	if _, err := fmt.Fprint(out, "Start now? [y/N] "); err != nil {
		return err
	}
	answer, err := bufio.NewReader(in).ReadString('\n')
	switch {
	case answer == "" && errors.Is(err, io.EOF): // /dev/null is a character device, too
		return noTerminal
	case err != nil && !errors.Is(err, io.EOF):
		return err
	}
	if s := strings.ToLower(strings.TrimSpace(answer)); s != "y" && s != "yes" {
		return errors.New("not started")
	}
	return nil
}

// followEvery is how often a running action is read.
const followEvery = time.Second

// follow writes each step of an action until SQL Server is healthy after it, or until the action has failed.
func (a *api) follow(ctx context.Context, w io.Writer, id string, every time.Duration) error {
	last := ""
	for {
		var i incident.Incident
		if _, err := a.get(ctx, &i, "incidents", id); err != nil {
			return fmt.Errorf("%w; the action continues, to follow it, run: %s incidents %s", err, program, display.Shell(id))
		}
		if i.Summary != last {
			last = i.Summary
			if err := say(w, "%s  %s", display.Clock(time.Now(), time.Now()), last); err != nil {
				return err
			}
		}
		switch {
		case i.Phase == incident.Escalated, i.Phase == incident.Refused, i.Phase == incident.Reported:
			return fmt.Errorf("the action did not succeed; for the reason, run: %s explain %s", program, display.Shell(id))
		case !i.HealthyAt.IsZero(), i.Closed():
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(every):
		}
	}
}
