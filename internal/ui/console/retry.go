package console

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// addRetry lets an approver ask for one try with a rejected password, after a repair of its account.
func (c *console) addRetry(mux *http.ServeMux) {
	const request = "retry of a password"
	mux.HandleFunc("POST /ui/credentials/{name}/retry", c.form(request, func(r *http.Request, by string) (string, *problem) {
		return formPage(r), c.retry(r.Context(), r.PathValue("name"), by)
	}))
	mux.HandleFunc("POST /api/v1/credentials/{name}/retry", func(w http.ResponseWriter, r *http.Request) {
		by, p := c.requireApprover(r, request)
		if p == nil {
			p = c.retry(r.Context(), r.PathValue("name"), by)
		}
		if p != nil {
			p.send(w)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	})
}

// rejected lists the accounts that are not used for now.
func (c *console) rejected() []overview.RejectedAccount {
	if c.Process == nil || c.Retry == nil {
		return nil
	}
	return c.Process().Rejected
}

func (c *console) retry(ctx context.Context, name, by string) *problem {
	all := c.rejected()
	n := slices.IndexFunc(all, func(a overview.RejectedAccount) bool { return a.Credential == name })
	switch known := c.State().Config.Credentials; {
	case n < 0 && known[name] == nil:
		return problemf(http.StatusBadRequest, "credential %q is not in hypervigil.yml; use one of %s", display.Cut(name, maxName),
			strings.Join(slices.Sorted(maps.Keys(known)), ", "))
	case n < 0:
		return problemf(http.StatusConflict, "Hypervigil does not hold credential %s back, so there is nothing to try again", name)
	case !all[n].NextTry.After(time.Now()):
		return problemf(http.StatusConflict, "a try with credential %s is about to begin", name)
	case !all[n].RetryFrom.IsZero():
		return problemf(http.StatusConflict, "not tried: another wrong password could lock the account of credential %s; try again from %s", name,
			display.Clock(all[n].RetryFrom, time.Now()))
	}
	if p := c.submit(ctx, incident.PasswordRetried{At: now(), By: by, Credential: name}, ""); p != nil {
		return p
	}
	if !c.Retry(name) {
		return problemf(http.StatusConflict, "not tried: another try with credential %s came first", name)
	}
	return nil
}
