package ctl

import (
	"context"
	"net/http"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// addRetry adds "retry".
func (l *commandLine) addRetry(ctx context.Context) {
	c := l.app.Command("retry", "Try a rejected password once more, after you have repaired its account.")
	name := c.Arg("credential", "Name of the credential, as shown by status.").Required().String()
	examples(c, "retry reader")
	l.asOperator(c, func(a *api) error {
		if _, err := a.request(ctx, http.MethodPost, nil, "credentials", *name, "retry"); err != nil {
			return err
		}
		return say(l.stdout, "Hypervigil tries credential %s once, with its next login. To see the result, run: %s status", *name, program)
	})
}

// receiverProblems writes a refused reload, and the accounts that are not used for now.
func (p *printer) receiverProblems(o overview.Overview) {
	if r := o.Hypervigil.RefusedReload; r != nil {
		heading := "The configuration was refused at " + display.Clock(r.At, o.At) + ". The old one stays in use."
		if r.OnlyConsole {
			heading = dotted(r.Title())
		}
		p.heading(heading)
		p.prose("  ", r.Error)
	}
	p.rejectedAccounts(o)
}

// rejectedAccounts writes the accounts whose login was rejected, with the command to try one again.
func (p *printer) rejectedAccounts(o overview.Overview) {
	for _, a := range o.Hypervigil.Rejected {
		p.line("")
		p.prose("", dotted(a.Title())+" "+a.Text(o.At))
		if a.OffersRetry() {
			p.line("  %s retry %s", program, display.Shell(a.Credential))
		}
	}
}
