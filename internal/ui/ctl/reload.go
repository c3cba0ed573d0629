package ctl

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/reload"
)

// reloadTimeout allows for a large configuration on a busy machine.
const reloadTimeout = time.Minute

// addReload adds "reload".
func (l *commandLine) addReload(ctx context.Context) {
	c := l.app.Command("reload", "Let the running program read its configuration again. Prints what changed, or why the file was refused.")
	examples(c, "reload")
	l.withReceiver(l.receiver.flags(c), func(a *api) error {
		result, err := a.reload(ctx)
		if err != nil {
			return err
		}
		p := &printer{w: l.stdout}
		p.reloaded(result)
		return p.err
	})
}

func (a *api) reload(ctx context.Context) (result reload.Result, err error) {
	a.client.Timeout = reloadTimeout
	a.header.Set("Accept", reload.ResultType)
	body, err := a.send(ctx, http.MethodPost, a.base.JoinPath("-", "reload"), nil)
	if refused, ok := errors.AsType[*refusal](err); ok {
		body = refused.body
	}
	unreadable := json.Unmarshal(body, &result) != nil
	switch {
	case result.Refused != "":
		return result, fmt.Errorf("the configuration was refused, and the old one stays in use:\n%s", result.Refused)
	case err != nil:
		return result, err
	case unreadable && !strings.HasPrefix(string(body), "reloaded"): // releases before 0.3.0 answer with this word
		return result, fmt.Errorf("%s did not confirm the reload; check that this is the URL of Hypervigil", a.base.Redacted())
	}
	return result, nil
}

func (p *printer) reloaded(result reload.Result) {
	switch {
	case result.File == "":
		p.line("Reloaded.")
	case len(result.Changes) == 0:
		p.line("Reloaded %s. Nothing has changed.", result.File)
	default:
		p.line("Reloaded %s:", result.File)
	}
	for _, change := range result.Changes {
		p.line("  %s", change)
	}
	for _, note := range slices.Concat(result.Commands, result.Notes) {
		p.line("%s", note)
	}
	for _, warning := range result.Warnings {
		p.line("warning: %s", warning)
	}
}
