package overview

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// Health is how a SQL Server is according to its own answers, whether or not an alert reports it.
// Only a recent answer proves that it works.
type Health struct {
	State State     `json:"state"` // Healthy, Degraded, Down or Unknown
	Since time.Time `json:"since,omitzero"`
	Text  string    `json:"text,omitempty"`
	// Barred is set if Hypervigil's own name, certificate or account for the login is wrong. No alert starts a recovery for that.
	Barred bool `json:"barred,omitempty"`
	// Advice says what an operator can do about a cause that no action of Hypervigil repairs, such as a VM that is off.
	Advice string `json:"advice,omitempty"`
	// rereading is set while the state is unknown only because Hypervigil was interrupted.
	rereading bool
	// seeksDomain is set while a SQL Server that has just started cannot verify the account.
	seeksDomain bool
	// starting is set while SQL Server rejects logins because it starts.
	starting bool
}

const (
	// answerFresh is how long an answer proves that SQL Server works, if it is asked often enough.
	answerFresh = time.Minute
	// silenceGrace is how long a subject stays healthy after a login got no answer. The next login shows whether only a packet was lost.
	silenceGrace = 10 * time.Second
	// alertLate is how long a SQL Server may be down before its alert should have arrived. After that, nobody but an operator acts.
	alertLate = 2 * time.Minute
	// startWait is how long SQL Server may report that it starts, as in the rules.
	startWait = 10 * time.Minute
)

// HealthOf is the health of an instance.
func HealthOf(s *incident.State, id evidence.VM, instance string, now time.Time) Health {
	vm, _ := s.VMs.Get(id)
	a := vm.Answers[instance]
	if !answering(s, id, a, now) {
		return healthWithoutAnswer(s, id, a, now)
	}
	return databaseHealth(a, now)
}

// answering reports whether a recent answer proves that a SQL Server or another service works.
func answering(s *incident.State, id evidence.VM, a incident.Answer, now time.Time) bool {
	answeredLately := !a.Up.IsZero() && now.Sub(a.Up) <= max(answerFresh, s.Config.Receiver.SampleInterval+slack)
	if !answeredLately || infrastructureFailure(s, id, a.Up) != "" {
		return false
	}
	if !loginFailed(a) {
		return true
	}
	// A login without an answer may be a lost packet. A refused login gets no such grace.
	failingSince := cmp.Or(a.Failing, a.Login.At)
	return loginUnanswered(a) && now.Sub(failingSince) < silenceGrace
}

// HangDisproved reports whether the SQL Server of an incident accepts the receiver's logins, which wait longer than the probe.
func HangDisproved(s *incident.State, i *incident.Incident, now time.Time) bool {
	vm, _ := s.VMs.Get(i.VM)
	a := vm.Answers[i.Instance]
	return a.Up.After(i.OpenedAt) && answering(s, i.VM, a, now)
}

// loginFailed reports whether the newest login has failed, or has no result.
func loginFailed(a incident.Answer) bool { return !a.Login.Known() || !a.Login.Value.Up }

// loginUnanswered reports whether the newest login has failed because no answer came.
func loginUnanswered(a incident.Answer) bool {
	return loginFailed(a) && isNoAnswer(cmp.Or(a.Login.Failure, a.Login.Value.Reason))
}

// healthWithoutAnswer is the health of a SQL Server or another service that is not answering: Down or Unknown, and why.
func healthWithoutAnswer(s *incident.State, id evidence.VM, a incident.Answer, now time.Time) Health {
	failed := loginFailed(a)
	unanswered := loginUnanswered(a)
	infrastructure := infrastructureFailure(s, id, a.Up)
	onHost := hostFailure(s, id, now)
	lastLoginTooOld := a.Login.At.Before(now.Add(-max(answerFresh, maxReadingAge(s.Config))))
	barredLately := a.Access.Barred != "" && now.Sub(a.Access.At) < answerFresh

	h := Health{State: Unknown, Since: a.Up}
	if h.Since.IsZero() {
		h.Since = slices.MaxFunc([]time.Time{s.Started, s.Jumps.Last}, time.Time.Compare) // a jump discards all answers
	}
	interrupted := awaitsReading(s, a.Login.At, now)
	since := " since " + display.Clock(h.Since, now)
	// The first case that applies counts. Only the first and the last two show that the subject is down. All others leave its state unknown.
	switch {
	case onHost.State == Down, onHost.State == Unknown && unanswered && !interrupted:
		h.State = onHost.State
		h.Text = "no answer" + since + ": " + onHost.Text
		h.Advice = onHost.Advice
	case a.Login.At.IsZero():
		h.Text = "not read yet"
		h.rereading = interrupted
	case lastLoginTooOld, interrupted && a.Login.Known() && !a.Login.Value.Answered(): // the receiver itself is behind
		h.rereading = interrupted
		h.Text = "not read" + since
	case infrastructure != "" && (!failed || unanswered):
		h.Text = "no answer" + since + ": " + infrastructure
	case unanswered && barredLately: // a login without an answer does not show that the access was repaired
		h.Text = "unknown" + since + ": " + a.Access.Barred.Describe()
		h.Barred = true
	case !a.Login.Known():
		h.Text = "unknown" + since + ": " + a.Login.Failure.Describe()
		h.Barred = incident.Bars(a.Login.Failure)
	case a.Login.Value.AccountUnverified():
		h.Text = "unknown" + since + ": it has started, and does not accept Hypervigil's account yet"
		h.seeksDomain = true
	case a.Login.Value.Up:
		h.Text = "not read" + since
	case a.Login.Value.Reason == dial.TCPTimeout, a.Login.Value.Reason == dial.Unreachable: // the network may be the cause
		h.Text = "no answer" + since
	case a.Login.Value.State != "":
		h.State = Down
		h.Text = "down" + since + ": it is " + strings.ReplaceAll(a.Login.Value.State, "_", " ") + ", and rejects logins"
		h.starting = a.Login.Value.State == "starting"
	default:
		h.State = Down
		h.Text = "down" + since
	}
	return h
}

// isNoAnswer reports whether a login failed without any news about the other side.
func isNoAnswer(r dial.Reason) bool {
	silences := []dial.Reason{dial.TCPTimeout, dial.TLSTimeout, dial.LoginTimeout, dial.QueryTimeout, dial.Unreachable, dial.Other}
	return slices.Contains(silences, r)
}

// infrastructureFailure says whether the VM's cluster has lost its quorum, or the VM's node, since the VM last answered.
// It is empty if neither has happened.
func infrastructureFailure(s *incident.State, id evidence.VM, answered time.Time) string {
	cl := s.Clusters[id.Cluster]
	if len(cl.Seen.Lost) == 0 && cl.Seen.QuorumLost.IsZero() {
		return ""
	}
	vm := s.Config.VirtualMachine(id.Cluster, id.Name)
	if vm == nil || !TermsOf(vm.RunsOn).HasCluster {
		return ""
	}
	if cl.Seen.QuorumLost.After(answered) {
		return "its cluster has no quorum"
	}
	for _, owner := range slices.Backward(s.Owners(id)) {
		if cl.Seen.Lost[owner.Node].After(answered) {
			return "the cluster has lost its node " + owner.Node
		}
		if !owner.Since.After(answered) { // it answered on this node
			break
		}
	}
	return ""
}

// databaseHealth is the health of a SQL Server that accepts logins.
func databaseHealth(a incident.Answer, now time.Time) Health {
	if now.Sub(a.DatabasesAt) >= proofFresh {
		return Health{State: Unknown, Since: a.DatabasesAt, Text: "its databases cannot be read"}
	}
	if len(a.Worse) == 0 {
		return Health{State: Healthy}
	}
	names := slices.Sorted(maps.Keys(a.Worse))
	first := a.Worse[names[0]]
	state := strings.ToLower(strings.ReplaceAll(first.State, "_", " "))
	h := Health{State: Degraded, Since: first.Since, Text: "database " + names[0] + " is " + state}
	if len(names) > 1 {
		h.Text = display.Plural(len(names), "database") + " cannot be used: " + names[0] + " and others"
	}
	for _, db := range a.Worse {
		if db.Since.Before(h.Since) {
			h.Since = db.Since
		}
	}
	return h
}

// maxReadingAge is how old the newest regular reading may be.
func maxReadingAge(c *config.Config) time.Duration {
	return lateReads*c.Receiver.SampleInterval + slack
}

// unreportedFault is a SQL Server or another service that is not healthy, although there is no incident about it.
type unreportedFault struct {
	Health
	name string
	kind string // "SQL Server" or "service"
}

// unreportedOf lists the SQL Servers of some VMs that are not healthy without an incident, and their other services.
func unreportedOf(vms []VM) (servers, services []unreportedFault) {
	for _, vm := range vms {
		for _, q := range vm.SQLServers {
			name := "SQL Server on " + vm.Name
			if len(vm.SQLServers) > 1 {
				name = "SQL Server " + q.Instance + " on " + vm.Name
			}
			if q.unreported() {
				servers = append(servers, unreportedFault{Health: q.Health, name: name, kind: "SQL Server"})
			}
		}
		for _, v := range vm.Services {
			if v.unreported() {
				services = append(services, unreportedFault{Health: v.Health, name: v.Name + " on " + vm.Name, kind: "service"})
			}
		}
	}
	return servers, services
}

// unreported reports whether the SQL Server is not healthy, although there is no incident about it.
// The state is empty if it comes from an older receiver, which does not report health.
func (s SQLServer) unreported() bool {
	return s.Incident == "" && s.Health.State != Healthy && s.Health.State != ""
}

// vms lists the VMs of the cluster.
func (c *Cluster) vms() []VM {
	var all []VM
	for _, n := range c.Nodes {
		all = append(all, n.VMs...)
	}
	return append(all, c.Unplaced...)
}

// Unreported is the headline about the SQL Servers or other services of some VMs that are not healthy, although there is no incident about
// them. SQL Servers come first, unless only a service needs an operator. It is nil if there is none.
func Unreported(now time.Time, own Hypervigil, vms []VM) *Headline {
	servers, services := unreportedOf(vms)
	aboutServers := unreportedHeadline(now, own, servers)
	aboutServices := unreportedHeadline(now, own, services)
	switch {
	case aboutServers == nil:
		return aboutServices
	case aboutServices != nil && aboutServices.NeedsOperator && !aboutServers.NeedsOperator:
		aboutServices.Text += " " + aboutServers.Title + "."
		return aboutServices
	}
	return aboutServers
}

// unreportedHeadline is about the faults in the most urgent state; nil if there are none. It also names the first fault that needs an
// operator, unless the headline begins with that fault. It sorts its argument all in place.
func unreportedHeadline(now time.Time, own Hypervigil, all []unreportedFault) *Headline {
	if len(all) == 0 {
		return nil
	}
	slices.SortStableFunc(all, func(a, b unreportedFault) int { return cmp.Or(ranks[a.State]-ranks[b.State], a.Since.Compare(b.Since)) })
	first := all[0]
	// The faults with the state of the first are at the front, so the index of the next state is their number.
	alike := slices.IndexFunc(all, func(u unreportedFault) bool { return u.State != first.State })
	if alike < 0 {
		alike = len(all)
	}
	h := &Headline{State: first.State, Title: first.title(alike), Text: Upper(first.Text) + ".", ofServices: first.kind == "service"}
	h.Repeats.State = first.State == Down || first.State == Unknown
	if alike > 1 {
		h.Text = first.name + ": " + first.Text + "."
	}
	urgentIndex := slices.IndexFunc(all, func(u unreportedFault) bool { return u.needsOperator(own, now) })
	if urgentIndex < 0 {
		if first.seeksDomain && alike == 1 {
			h.Title = first.name + " has just started"
			h.Text = "It does not accept Hypervigil's account yet, which is usual after a boot."
		}
		h.Text += " " + first.whyWait(own)
		return h
	}
	urgent := all[urgentIndex]
	if urgentIndex > 0 { // the headline has not named it yet
		h.Text += " " + urgent.name + ": " + urgent.Text + "."
	}
	h.NeedsOperator = true
	h.Text += " Act now: " + urgent.whyAct(own)
	return h
}

// title says what is wrong. alike is how many have the same state, including this one.
func (u unreportedFault) title(alike int) string {
	one := alike == 1
	several := display.Plural(alike, u.kind)
	switch {
	case u.State == Down && one:
		return u.name + " is down"
	case u.State == Down:
		return several + " are down"
	case u.State == Unknown && one:
		return "Unknown whether " + u.name + " works"
	case u.State == Unknown:
		return "Unknown whether " + several + " work"
	case u.State == Degraded && one:
		return u.name + " has a database that cannot be used"
	case u.State == Degraded:
		return several + " have databases that cannot be used"
	}
	return ""
}

// needsOperator reports whether no alert will start a recovery, or whether that alert is overdue.
func (u unreportedFault) needsOperator(own Hypervigil, now time.Time) bool {
	if u.rereading {
		return false
	}
	if u.starting {
		return now.Sub(u.Since) >= startWait
	}
	if u.seeksDomain {
		return now.Sub(u.Since) >= rulesWait
	}
	if u.Barred || now.Sub(u.Since) >= alertLate {
		return true
	}
	return u.State == Down && !own.NoPrometheusSince.IsZero()
}

// whyAct says why an operator has to act.
func (u unreportedFault) whyAct(own Hypervigil) string {
	switch {
	case u.Advice != "":
		return u.Advice
	case u.Barred && u.kind == "service":
		return "Hypervigil cannot check the service, and does not fix that itself."
	case u.Barred:
		return "Hypervigil cannot log in, and does not fix that itself."
	case own.State == NotReady:
		return "Hypervigil cannot repair this. " + own.Text
	case u.State == Degraded:
		return "Hypervigil does not repair databases."
	}
	return "no alert has started a recovery, so Hypervigil does nothing about it."
}

// whyWait says why no operator is needed yet.
func (u unreportedFault) whyWait(own Hypervigil) string {
	switch {
	case u.rereading:
		return rereading
	case u.seeksDomain, u.starting:
		return "No action needed yet: Hypervigil tries again."
	case u.Advice != "":
		return "Unless this ends by itself, you have to act. " + u.Advice
	case own.State == NotReady:
		return own.Text
	case u.State == Degraded:
		return "No action needed yet: SQL Server may still be recovering the database."
	}
	return "No action needed yet: Hypervigil waits for the alert that starts a recovery."
}

// unreported is Unreported for all VMs, with the clusters that are down and so may be the cause.
func (o *Overview) unreported() *Headline {
	var vms []VM
	var down []string
	for _, c := range o.Clusters {
		vms = append(vms, c.vms()...)
		if c.State == Down {
			down = append(down, c.Name+": "+c.Text+". ")
		}
	}
	h := Unreported(o.At, o.Hypervigil, vms)
	if h != nil {
		h.Text = strings.Join(down, "") + addSentence(h.Text, o.others())
	}
	return h
}

// addSentence appends a sentence to a text. If the text ends with the quoted argument of a command, the sentence comes first.
func addSentence(text, sentence string) string {
	if strings.HasSuffix(text, "'") && sentence != "" {
		return sentence + " " + text
	}
	return strings.TrimSpace(text + " " + sentence)
}
