package report

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

// The texts of an event are for a reader who knows neither Hypervigil nor the names of Windows services.

// describe fills an event from its outages. until is the end of the history.
func (e *Event) describe(until time.Time, month Period) {
	var wholes []*Outage // one for each subject
	for _, parts := range bySubject(e.outages) {
		whole := wholeOf(parts)
		wholes = append(wholes, whole)
		e.Affected = append(e.Affected, Affected{Subject: whole.Subject, Down: whole.Down, Text: affectedText(parts, until, month)})
		e.To = latest(e.To, whole.To)
		e.EndUnknown = e.EndUnknown || whole.EndUnknown
	}
	if slices.ContainsFunc(wholes, func(o *Outage) bool { return o.To.IsZero() }) {
		e.To = time.Time{}
	}
	lead := leadOf(wholes)
	e.State = lead.State
	e.Fault = lead.Fault
	e.Incident = lead.Incident
	e.Result = lead.Result
	e.ResultText = lead.resultText()
	e.Title = eventTitle(lead, wholes)
	// A service that went down with its SQL Server or VM adds nothing to the story, and neither does a VM without the event's fault.
	telling := slices.DeleteFunc(wholes, func(o *Outage) bool { return o.Fault != lead.Fault || o.Service != lead.Service })
	e.Ending = forEach(telling, (*Outage).plainEnding)
	e.Response = forEach(onePerIncident(telling), (*Outage).plainResponse)
}

// bySubject groups outages, and sorts the groups by name, with the SQL Servers first.
func bySubject(outages []*Outage) (groups [][]*Outage) {
	for _, o := range outages {
		n := slices.IndexFunc(groups, func(g []*Outage) bool { return g[0].Subject == o.Subject })
		if n < 0 {
			groups = append(groups, []*Outage{o})
			continue
		}
		groups[n] = append(groups[n], o)
	}
	slices.SortFunc(groups, func(a, b []*Outage) int {
		if a[0].Service != b[0].Service {
			return trueIsMore(a[0].Service, b[0].Service)
		}
		return strings.Compare(a[0].String(), b[0].String())
	})
	return groups
}

// wholeOf makes one outage of those that a subject had in an event.
func wholeOf(parts []*Outage) *Outage {
	whole := *leadOf(parts)
	last := parts[len(parts)-1]
	whole.From = parts[0].From
	whole.To = last.To
	whole.EndUnknown = last.EndUnknown
	whole.record.From = whole.From
	whole.record.To = whole.To
	whole.record.EndUnknown = whole.EndUnknown
	whole.Down = 0
	whole.Difference = 0
	for _, o := range parts {
		whole.Down += o.Down
		whole.Difference += o.Difference
	}
	return &whole
}

func onePerIncident(outages []*Outage) (list []*Outage) {
	seen := map[string]bool{}
	for _, o := range outages {
		if !seen[o.Incident] {
			list = append(list, o)
		}
		seen[o.Incident] = true
	}
	return list
}

// forEach returns the text that all outages have. If they differ, each text follows the names for which it holds.
func forEach(outages []*Outage, textOf func(*Outage) string) string {
	var texts []string
	names := map[string][]string{}
	for _, o := range outages {
		text := textOf(o)
		if names[text] == nil {
			texts = append(texts, text)
		}
		names[text] = append(names[text], plainName(o.Subject))
	}
	if len(texts) == 1 {
		return texts[0]
	}
	for n, text := range texts {
		texts[n] = strings.Join(names[text], ", ") + ": " + text
	}
	return strings.Join(texts, " ")
}

// affectedText says how long a subject was out, such as "SQL02: down for 29 s".
func affectedText(parts []*Outage, until time.Time, month Period) string {
	first := parts[0]
	last := parts[len(parts)-1]
	lasted := map[history.State]time.Duration{}
	var counted Seconds
	for _, o := range parts {
		lasted[o.State] += o.record.Lasted(until)
		counted += o.Down
	}
	atLeast := ""
	if slices.ContainsFunc(parts, func(o *Outage) bool { return o.EndUnknown }) {
		atLeast = "at least "
	}
	var times []string
	for _, state := range []history.State{history.Down, history.Stopped} {
		d, was := lasted[state]
		if was {
			times = append(times, string(state)+" for "+atLeast+history.Duration(max(d, time.Second)))
		}
	}
	if len(times) == 0 {
		return plainName(first.Subject) + ": no downtime was measured"
	}
	text := plainName(first.Subject) + ": " + strings.Join(times, " and ")
	if last.To.IsZero() {
		text += " so far"
	}
	crossesMonths := first.From.Before(month.From) || last.From.Add(last.record.Lasted(until)).After(month.To)
	if crossesMonths && counted > 0 {
		text += ", of which " + counted.String() + " count here"
	}
	return text
}

// Impact lists what the event took down, in one line.
func (e Event) Impact() string {
	var texts []string
	for _, a := range e.Affected {
		texts = append(texts, a.Text)
	}
	return strings.Join(texts, "; ")
}

func eventTitle(lead *Outage, all []*Outage) string {
	class, _ := guard.ClassOf(lead.Fault)
	severalMachines := slices.ContainsFunc(all, func(o *Outage) bool { return o.VM != lead.VM })
	name := lead.String()
	server, isAgent := lead.ServerOfAgent()
	switch {
	case severalMachines:
		name = "Several servers"
	case isAgent:
		name = "The job scheduler of " + server.String()
	case len(all) > 1 && lead.Plan.Stage == "":
		name = lead.VM
	case !lead.Service && class.Shared == guard.SharedByNobody && lead.Plan.Stage != "": // the program has failed, and not its machine
		name = "SQL Server " + name
	}
	switch {
	case lead.Fault.ByHand():
		return "An operator started an action on " + lead.VM
	case lead.State == history.Stopped:
		return name + " was stopped on purpose"
	case severalMachines && !lead.sharedFault():
		return name + " went down at the same time"
	case lead.Fault == "":
		return name + " went down, cause not recorded"
	case class.NodeLost:
		return "A Hyper-V host failed"
	case class.GuestDead:
		return "Windows stopped responding on " + lead.VM
	case lead.Service && !lead.Fault.OfService():
		return name + " went down with its server"
	case class.Hangs && lead.Plan.Stage != "": // a plan confirms it
		return name + " hung: it ran, but did not answer"
	case class.Server == guard.ServerEnded && lead.Plan.Stage != "":
		return name + " crashed"
	}
	return fmt.Sprintf(class.Past, name)
}

// healer is RepairedBy. After the loss of a host, that is the cluster even if no incident says so.
func (o *Outage) healer() incident.Healer {
	if o.Incident == "" && o.record.HostLost() {
		return incident.ByCluster
	}
	return o.RepairedBy
}

// plainEnding says who ended an outage.
func (o *Outage) plainEnding() string {
	operator := o.record.Operator
	switch {
	case o.To.IsZero():
		return "It is not over yet."
	case o.EndUnknown:
		return "Hypervigil could not watch it to its end."
	case operator != "" && o.Fault.ByHand():
		return "The action of the operator " + operator + " is over."
	case operator != "":
		return "The operator " + operator + " took over, and it works again."
	case o.State == history.Stopped && o.Plan.Stage != history.Sent:
		return "It was started again."
	}
	switch o.healer() {
	case incident.ByHypervigil:
		return "Hypervigil repaired it."
	case incident.ByCluster:
		return "The Windows cluster restored service by itself."
	case incident.ByItself:
		return "It recovered by itself."
	case incident.ByPerson, incident.BySomebodyElse:
		return "An operator or another program started it again."
	case incident.ByUnknown:
	}
	if o.Incident != "" && !o.record.Closed {
		return "It works again. Hypervigil still checks that this lasts."
	}
	return "It works again. Who repaired it is not recorded."
}

// plainResponse says what Hypervigil did, or why it did nothing.
func (o *Outage) plainResponse() string {
	switch {
	case o.Plan.Stage == history.WouldAct:
		return strings.TrimSuffix(o.record.Response(), ".") + ", but was not allowed to."
	case o.Plan.Stage != "", o.State == history.Stopped:
		return o.record.Response()
	case o.healer() == incident.ByCluster:
		return "Hypervigil left the repair to the cluster."
	case o.Incident == "":
		return "Hypervigil did not act, because no alert started a recovery."
	}
	return o.record.Response()
}
