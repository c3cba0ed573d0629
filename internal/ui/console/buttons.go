package console

import (
	"maps"
	"net/url"
	"slices"

	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// button is a link, or a form without fields. What hints and alerts offer as a command of ours, the pages offer as a button.
type button struct {
	Label, Path string
	// Back is the page to show after a form; empty for a link. Do is the form's decision, if it has several.
	Back, Do string
	Main     bool
}

// post is a button that sends a form. For somebody who is not signed in, it leads to the sign-in.
func (f frame) post(label, path, do string) button {
	if f.User == "" {
		return f.signIn(label, f.Here)
	}
	return button{Label: label, Path: path, Back: f.Here, Do: do, Main: true}
}

func (f frame) signIn(label, next string) button {
	return button{Label: label + " (sign in)", Path: "/login?next=" + url.QueryEscape(next), Main: true}
}

func (f frame) allow(id, scope string) button {
	return f.post("Allow recovery of "+scope+" again", "/ui/incidents/"+url.PathEscape(id), "release")
}

// Retry asks for one try with a rejected password.
func (f frame) Retry(a overview.RejectedAccount) button {
	return f.post("Try once now", "/ui/credentials/"+url.PathEscape(a.Credential)+"/retry", "")
}

// act leads to the opened form of an action by hand.
func (f frame) act(of evidence.Subject, r remedy.Rung) button {
	label, key := overview.Upper(overview.Phrase(r, overview.Named(of), of.VM.Name, "").Do)+"…", handKey(r, of.Instance)
	path := vmPath(of.Cluster, of.VM.Name) + "?do=" + url.QueryEscape(key)
	if f.User == "" {
		return f.signIn(label, path)
	}
	return button{Label: label, Path: path + "#" + url.PathEscape(key), Main: true}
}

// handKey names the form of an action by hand.
func handKey(r remedy.Rung, instance string) string {
	if r != remedy.RestartService {
		return "do-" + string(r)
	}
	return "do-" + string(r) + "-" + instance
}

// Next is the button of a fault that needs an operator.
func (f frame) Next(c overview.Cause) button {
	if c.State == overview.RecoveryOff {
		return f.allow(c.Incident, c.Affected[0].Scope())
	}
	return review(c.Incident, c.State)
}

func review(id string, s overview.State) button {
	b := button{Label: "Open incident", Path: "/incidents/" + url.PathEscape(id), Main: true}
	if s == overview.NeedsApproval {
		b.Label = "Review plan"
	}
	return b
}

// instead are the buttons that do what the command of a verdict does; none if that is no command of ours.
func (f frame) instead(s *incident.State, i *incident.Incident, v guard.Verdict) (list []button) {
	if v.Command == "" || i.Rung >= len(i.Ladder) {
		return nil
	}
	switch override, _ := v.Override(); {
	case override != "":
		return []button{f.act(i.Subject, i.Ladder[i.Rung])}
	case v.Means(guard.Latched):
		service := ""
		if i.Fault.OfService() {
			service = i.Instance
		}
		if id := s.Latch(i.VM, service); id != "" {
			return []button{f.allow(id, overview.Scope(i))}
		}
	case v.Means(guard.Paused):
		for _, id := range slices.Sorted(maps.Keys(s.Pauses)) {
			if p := s.Pauses[id]; p.Matches(&guard.Input{Now: f.Now, Subject: i.Subject, Rung: i.Ladder[i.Rung]}) {
				list = append(list, f.post("End the pause of "+p.Owner, "/ui/pauses/"+url.PathEscape(id)+"/end", ""))
			}
		}
	}
	return list
}

// lead moves the alert that the headline repeats out of a list, and gives its buttons to the headline.
func (f *frame) lead(l *overview.Alerts) *overview.Alerts {
	if l == nil || f.Headline.State != overview.Alerting {
		return l
	}
	n := slices.IndexFunc(l.Firing, func(a overview.Alert) bool { return a.Pages() && a.Title() == f.Headline.Title })
	if n < 0 {
		return l
	}
	a, rest := l.Firing[n], *l
	rest.Firing = slices.Delete(slices.Clone(l.Firing), n, n+1)
	f.Facts = append(f.Facts, text("Alert %s since ", a.Name)+short(a.Since, f.Now))
	if a.VM.Name != "" && f.Scope == "" {
		f.Buttons = append(f.Buttons, button{Label: "Open " + a.VM.Name, Path: vmPath(a.Cluster, a.VM.Name)})
	}
	if a.Runbook != "" {
		f.Buttons = append(f.Buttons, button{Label: "Runbook", Path: a.Runbook})
	}
	if f.Silences && f.User != "" {
		q := url.Values{"alert": {a.Name}, "cluster": {a.Cluster}, "vm": {a.VM.Name}}
		f.Buttons = append(f.Buttons, button{Label: "Silence…", Path: "/silences?" + q.Encode()})
	}
	return &rest
}
