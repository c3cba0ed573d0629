package ctl

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// pause is a pause of automatic recovery, as the receiver lists it.
type pause struct {
	ID      string    `json:"id"`
	Cluster string    `json:"cluster"`
	VM      string    `json:"vm"`
	Rung    string    `json:"rung"`
	Owner   string    `json:"owner"`
	Reason  string    `json:"reason"`
	Expires time.Time `json:"expires"`
}

// newPause is the request for a pause.
type newPause struct {
	Cluster   string `json:"cluster,omitempty"`
	VM        string `json:"vm,omitempty"`
	Rung      string `json:"rung,omitempty"`
	Owner     string `json:"owner"`
	Reason    string `json:"reason"`
	ExpiresIn string `json:"expires_in"`
}

// userName is the operator's name according to the system: USER, or USERNAME on Windows.
func userName() string { return cmp.Or(os.Getenv("USER"), os.Getenv("USERNAME")) }

// addPauses adds the commands about pauses.
func (l *commandLine) addPauses(ctx context.Context) {
	l.addPauseList(ctx)
	l.addPause(ctx)
	l.addResume(ctx)
}

func (l *commandLine) addPauseList(ctx context.Context) {
	list := l.receiver.flags(l.app.Command("pauses", "List active pauses."))
	l.format.flag(list)
	examples(list, "pauses")
	l.withReceiver(list, func(a *api) error {
		return a.pauses(ctx, l.stdout, l.format.json)
	})
}

func (l *commandLine) addPause(ctx context.Context) {
	c := l.receiver.flags(l.app.Command("pause", "Pause automatic recovery, for example during maintenance: "+
		"everywhere, or only for one machine, one cluster or group, or one recovery action. Running actions are completed."))
	var request newPause
	l.format.flag(c)
	c.Flag("cluster", "Pause only this cluster or group.").StringVar(&request.Cluster)
	c.Flag("vm", "Pause only this machine. Add --cluster if its name is not unique.").
		HintAction(l.receiver.vmHints(ctx)).StringVar(&request.VM)
	c.Flag("rung", "Pause only this recovery action, such as restart_service.").StringVar(&request.Rung)
	c.Flag("owner", "Your name.").Default(userName()).StringVar(&request.Owner)
	c.Flag("reason", "Reason, for other operators.").Required().StringVar(&request.Reason)
	duration := c.Flag("for", "How long the pause lasts.").Default("4h").Duration()
	examples(c, `pause --vm SQL01 --for 2h --reason "index rebuild"`)
	l.run[c.FullCommand()] = func() error {
		switch {
		case request.Owner == "":
			return errors.New("pass your name with --owner; the environment variable USER is not set")
		case *duration <= 0:
			return fmt.Errorf("--for %v: use a positive duration such as 90m", *duration)
		}
		request.ExpiresIn = duration.String()
		a, err := l.receiver.client()
		if err != nil {
			return err
		}
		return a.pause(ctx, l.stdout, request, l.format.json)
	}
}

func (l *commandLine) addResume(ctx context.Context) {
	resume := l.app.Command("resume", "End a pause early.")
	examples(resume, "resume PAUSE")
	id := resume.Arg("pause", "ID of the pause, as listed by pauses.").HintAction(l.receiver.pauseHints(ctx)).Required().String()
	l.asOperator(resume, func(a *api) error { return a.resume(ctx, l.stdout, *id) })
}

// scope names what is paused.
func (p pause) scope() string {
	s := "everything"
	switch {
	case p.VM != "":
		s = p.Cluster + "/" + p.VM
	case p.Cluster != "":
		s = p.Cluster
	}
	if p.Rung != "" {
		s += ", " + p.Rung
	}
	return s
}

func (a *api) pauses(ctx context.Context, w io.Writer, asJSON bool) error {
	var answer struct {
		Pauses []pause `json:"pauses"`
	}
	raw, err := a.get(ctx, &answer, "pauses")
	if err != nil {
		return err
	}
	if asJSON {
		_, err := w.Write(raw)
		return err
	}
	if len(answer.Pauses) == 0 {
		return say(w, "Nothing is paused.")
	}
	rows := [][]string{{"PAUSE", "STOPS", "BY", "UNTIL", "REASON"}}
	for _, p := range answer.Pauses {
		rows = append(rows, []string{p.ID, p.scope(), p.Owner, display.Clock(p.Expires, time.Now()), p.Reason})
	}
	return table(w, rows)
}

func (a *api) pause(ctx context.Context, w io.Writer, request newPause, asJSON bool) error {
	if request.VM != "" {
		vm, err := a.vmNamed(ctx, request.Cluster, request.VM)
		if err != nil {
			return err
		}
		request.Cluster = vm.Cluster
		request.VM = vm.Name
	}
	raw, err := a.request(ctx, http.MethodPost, request, "pauses")
	if err != nil {
		return err
	}
	if asJSON {
		_, err := w.Write(raw)
		return err
	}
	var p pause
	if err := json.Unmarshal(raw, &p); err != nil {
		return fmt.Errorf("read Hypervigil's response: %w", err)
	}
	return say(w, "Recovery is paused until %s: %s.\nTo end the pause early, run: %s resume %s",
		display.Clock(p.Expires, time.Now()), p.scope(), program, display.Shell(p.ID))
}

// resume ends a pause. The user may type its ID in any case, so the exact spelling is looked up first. Converting it to capitals would not
// do, because the pauses that the receiver sets itself have other IDs.
func (a *api) resume(ctx context.Context, w io.Writer, id string) error {
	var answer struct {
		Pauses []pause `json:"pauses"`
	}
	_, _ = a.get(ctx, &answer, "pauses") // if this fails, the DELETE below reports the problem
	for _, p := range answer.Pauses {
		if strings.EqualFold(p.ID, id) {
			id = p.ID
		}
	}
	if _, err := a.request(ctx, http.MethodDelete, nil, "pauses", id); err != nil {
		return err
	}
	return say(w, "Pause %s has ended.", id)
}
