package console

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// This file receives the pages' forms, which do the same as the API. Who acts comes from the session or the client certificate.

// form returns the handler of a form, which only approvers may send. do carries the form out, and returns the page to show next.
// If do returns a problem, the handler shows that instead. request names the form in the log.
func (c *console) form(request string, do func(r *http.Request, by string) (back string, p *problem)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := r.ParseForm(); err != nil {
			c.message(w, r, http.StatusBadRequest, "Nothing was done", "the form cannot be read: "+err.Error(), "/")
			return
		}
		by, p := c.requireApprover(r, request)
		if p != nil {
			c.sessionEnded(w, r, p.code)
			return
		}
		back, p := do(r, by)
		if p != nil {
			c.message(w, r, p.code, p.title(), p.text, formPage(r))
			return
		}
		http.Redirect(w, r, back, http.StatusSeeOther)
	}
}

// sessionEnded answers a form of someone who is not signed in.
func (c *console) sessionEnded(w http.ResponseWriter, r *http.Request, code int) {
	c.message(w, r, code, "Nothing was done", "you are not signed in, or your session has ended. Sign in and try again",
		"/login?next="+url.QueryEscape(formPage(r)))
}

// formPage is the page with the form.
func formPage(r *http.Request) string {
	if back := r.PostForm.Get("back"); back != "" {
		return localPath(back)
	}
	page := strings.TrimPrefix(r.URL.EscapedPath(), "/ui")
	if strings.HasPrefix(page, "/pauses") || strings.HasPrefix(page, "/credentials") {
		return "/"
	}
	return page
}

// decide is a decision about an incident.
func (c *console) decide(r *http.Request, by string) (string, *problem) {
	id := r.PathValue("id")
	reason := r.PostForm.Get("reason")
	var p *problem
	switch do := r.PostForm.Get("do"); do {
	case "approve":
		_, p = c.approvePlan(r.Context(), id, r.PostForm.Get("plan"), by)
	case "reject":
		p = c.rejectPlan(r.Context(), id, r.PostForm.Get("plan"), by, reason)
	case "takeover":
		p = c.takeIncident(r.Context(), id, by, reason)
	case "handback":
		p = c.returnIncident(r.Context(), id, by)
	case "note", "release":
		p = c.acknowledge(r.Context(), incident.Acknowledged{
			At: now(), Incident: id, By: by, Note: do == "note", Text: strings.TrimSpace(reason), Attends: true,
		})
	default:
		p = problemf(http.StatusBadRequest, "unknown decision %q", do)
	}
	return formPage(r), p
}

func (c *console) pauseForm(r *http.Request, by string) (string, *problem) {
	f := r.PostForm
	_, p := c.setPause(r.Context(), pauseRequest{
		Cluster: f.Get("cluster"), VM: f.Get("vm"), Owner: by, Reason: strings.TrimSpace(f.Get("reason")), ExpiresIn: f.Get("expires_in"),
	}, ownerVerified)
	return formPage(r), p
}

func (c *console) resumeForm(r *http.Request, by string) (string, *problem) {
	return formPage(r), c.endPause(r.Context(), r.PathValue("id"), by)
}

// startForm starts an action by hand and shows its incident.
func (c *console) startForm(r *http.Request, by string) (string, *problem) {
	vm, p := c.vmNamed(r.PathValue("cluster"), r.PathValue("vm"))
	if p != nil {
		return "", p
	}
	f := r.PostForm
	id, p := c.start(r.Context(), vm, by, manual{
		Action: remedy.Rung(f.Get("action")), Instance: f.Get("sql_instance"), To: f.Get("to"), Reason: f.Get("reason"), Confirm: f["confirm"],
	})
	return "/incidents/" + url.PathEscape(id), p
}

// now is the time of an operator's request.
func now() incident.At { return incident.At(time.Now()) }
