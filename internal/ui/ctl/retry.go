package ctl

import (
	"context"
	"io"
	"net/http"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// addRetry adds "retry".
func addRetry(ctx context.Context, app *kingpin.Application, commands map[string]func() error, stdout io.Writer, to *connection) {
	c := app.Command("retry", "Try a rejected password once more, after you have repaired its account.")
	name := c.Arg("credential", "Name of the credential, as shown by status.").Required().String()
	examples(c, "retry reader")
	to.operator(c, commands, func(a *api) error {
		if _, err := a.request(ctx, http.MethodPost, nil, "credentials", *name, "retry"); err != nil {
			return err
		}
		return say(stdout, "Hypervigil tries credential %s once, with its next login. To see the result, run: %s status", *name, program)
	})
}

// process writes a refused reload, and the accounts that are not used for now.
func (p *printer) process(o overview.Overview) {
	if r := o.Hypervigil.RefusedReload; r != nil {
		p.heading("The configuration was refused at " + display.Clock(r.At, o.At) + ". The old one stays in use.")
		p.prose("  ", r.Error)
	}
	p.rejected(o)
}

func (p *printer) rejected(o overview.Overview) {
	for _, a := range o.Hypervigil.Rejected {
		p.line("")
		p.prose("", dotted(a.Title())+" "+a.Text(o.At))
		if a.RetryFrom.IsZero() {
			p.line("  %s retry %s", program, display.Shell(a.Credential))
		}
	}
}
