package simulate

import (
	"net/http"
	"slices"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Windows services other than SQL Server: what happens to them, and their alerts. Only some variants have any, so that the other schedules
// do not pay for them. Their invariants are in service_invariants.go.

// The services of these variants.
const (
	agent   = "SQLSERVERAGENT" // no check; depends on SQL Server
	web     = "W3SVC"          // checked by a URL
	mail    = "SMTPSVC"        // checked by a connection
	spooler = "Spooler"        // no check
)

// withServices adds services beside two SQL Servers, and to a VM without one.
func withServices(s model.Spec) model.Spec {
	return s.Serving("SQL01", agent, web, spooler).Serving("SQL02", agent).Serving("DC01", web, mail)
}

// checkOf is a service's check in the configuration.
func checkOf(service, address string) string {
	return map[string]string{web: "https://" + address + "/health", mail: "tcp://" + address + ":25"}[service]
}

// What happens to a service (opService).
const (
	crashes     = "crashes"
	hangs       = "hangs"
	errs        = "errs" // it answers with status 500
	sticks      = "sticks"
	aborts      = "aborts"
	cannotLogOn = "cannot-log-on"
	isStopped   = "is-stopped" // by a person
	isStarted   = "is-started"
	isDisabled  = "is-disabled"
	needsSQL    = "needs-sql" // its health page waits for the SQL Server of SQL01
)

// befall carries out an opService. With For, a fault ends by itself, or a person ends it.
func (r *run) befall(o Op) {
	v := r.Model.VM(o.VM)
	s := v.Service(o.Instance)
	r.result.count(eventsTable, "service "+o.What)
	runs := func() bool { return v.Guest == model.GuestRunning && v.State == wmi.VMRunning }
	start := func() {
		if runs() && s.State == wmi.ServiceStopped {
			r.Model.StartService(v, s)
		}
	}
	end := start
	set := func(flag *bool) {
		*flag = true
		end = func() { *flag = false }
	}
	switch o.What {
	case crashes:
		r.kill(v, s)
	case isStopped:
		if runs() && r.Model.StopService(v, s) == 0 {
			r.judge.byPerson[s] = r.now
		}
	case isStarted:
		start()
	case isDisabled:
		s.StartMode = "Disabled"
		end = func() { s.StartMode = "Auto" }
	case hangs:
		set(&s.Hung)
	case errs:
		set(&s.Errs)
	case sticks:
		set(&s.Sticks)
	case aborts:
		set(&s.Aborts)
	case cannotLogOn:
		set(&s.NoLogon)
	case needsSQL:
		s.Database = r.Model.VM("SQL01").Servers[0]
	}
	if o.For > 0 {
		r.after(o.For, end)
	}
}

// kill crashes a service, if it runs.
func (r *run) kill(v *model.VM, s *model.Service) {
	fault := model.AgentCrash
	if s.Web() {
		fault = model.WebCrash
	}
	_, _ = r.Model.Inject(model.Request{Fault: fault, VM: v.Name, Instance: s.Name})
}

// unnamed is the fault of an alert from another exporter, which has no such label.
const unnamed evidence.Fault = ""

// addServices adds the alerts about a VM's services. Half of the schedules have ours, a quarter those of another exporter, and a quarter
// both. They also fire for a clean stop: the receiver must not rely on the rules for that.
func (a *alerts) addServices(vm *config.VirtualMachine) {
	r := a.run
	source := a.run.schedule.Seed / 4 % 4
	v := r.Model.VM(vm.Name)
	for _, c := range vm.Services {
		s := v.Service(c.Name)
		down := func() bool { return r.Manner(v) == gateway.Answers && s.State == wmi.ServiceStopped }
		hung := func() bool {
			fails := s.Status() != http.StatusOK || r.Stalled(v.Name)
			runs := r.Manner(v) == gateway.Answers && s.State == wmi.ServiceRunning
			return runs && c.URL() != "" && fails
		}
		add := func(f evidence.Fault, pending time.Duration, sick func() bool) {
			labels := map[string]string{
				"alertname": "ProbeFailed", "cluster": r.spec.Cluster, "vm": vm.Name, "service": c.Name, "hypervigil": "act",
			}
			if f != unnamed {
				labels["alertname"] = string(f)
				labels["fault"] = string(f)
				labels["severity"] = "critical"
			}
			subject := evidence.Subject{VM: evidence.VM{Cluster: r.spec.Cluster, Name: vm.Name}, Instance: c.Name, Fault: f}
			a.list = append(a.list, &alert{Subject: subject, sick: sick, pending: pending, labelSet: labels})
		}
		if source != 2 {
			add(evidence.WindowsService, 0, down)
			add(evidence.WindowsServiceHang, silentFor, hung)
		}
		if source >= 2 { // a probe from outside does not know why there is no answer
			add(unnamed, silentFor, func() bool { return s.State != wmi.ServiceRunning || r.Manner(v) != gateway.Answers || hung() })
		}
	}
}

// ofService reports whether an alert is about a service other than SQL Server.
func (al *alert) ofService() bool { return al.Fault == unnamed || al.Fault.OfService() }

// servicesWell reports whether all other services of a VM work.
func (r *run) servicesWell(v *model.VM) bool {
	return !r.served || !slices.ContainsFunc(v.Services, func(s *model.Service) bool {
		return s.State != wmi.ServiceRunning || s.Status() != http.StatusOK
	})
}

// seeService records the real state of the service that a reading is about.
func (r *run) seeService(s *snapshot, vm string, c *config.Service) {
	at := r.Leads(vm)
	check := r.Check(vm, c, r.now)
	s.ofService = true
	s.login = check.Value.Reason
	s.loginKnown = check.Known()
	if !check.Known() {
		s.login = check.Failure
	}
	s.service = at.Service(c.Name)
	if s.service == nil {
		return
	}
	s.state = s.service.State
	s.pid = s.service.PID
	s.exit = s.service.ExitCode
	s.startMode = s.service.StartMode
	s.created = s.service.Created
	s.recovers = s.service.Recovers
	if stopped := r.judge.stoppedAt(at, s.service); !stopped.Before(s.created) {
		s.stoppedAt = stopped
	}
	if on := at.Service(s.service.DependsOn); on != nil {
		s.required = on.State
	}
}

// fails reports whether a service runs, but its check fails.
func (s *snapshot) fails() bool {
	return s.state == wmi.ServiceRunning && s.loginKnown && s.login != dial.Answered
}

// service chooses a service; those beside the SQL Server of SQL01 more often.
func (g *generator) service() Op {
	of := one(g, [2]string{"SQL01", agent}, [2]string{"SQL01", agent}, [2]string{"SQL01", web}, [2]string{"SQL01", web},
		[2]string{"SQL01", spooler}, [2]string{"SQL02", agent}, [2]string{"DC01", web}, [2]string{"DC01", mail})
	return Op{Kind: opService, VM: of[0], Instance: of[1]}
}

// to is the same op with something else that happens, after a time.
func (o Op) to(what string, at time.Duration) Op {
	o.What = what
	o.At = at
	return o
}

// services chooses a story about services.
func (g *generator) services() {
	s := g.service()
	switch g.IntN(13) {
	default:
		g.disturbed(s)
	case 0, 1, 2: // whatever the services have used up, SQL Server is repaired as soon as without them
		for range 1 + g.IntN(2) {
			g.ails(one(g, s, g.service()))
		}
		g.add(Op{Kind: opFault, What: one(g, model.ServiceCrash, model.ServiceCrash, model.SQLHang), VM: "SQL01"})
		g.at += time.Minute
	case 3, 4: // the same while an action for a service is under way
		if g.IntN(2) == 0 {
			g.add(g.outcomeOf(s))
		}
		g.add(Op{
			Kind: opFault, What: one(g, model.ServiceCrash, model.ServiceCrash, model.SQLHang), VM: "SQL01",
			On: one(g, onPlanned, onIssued, onIssued, onObserved, onUnknown, onHealthy),
		})
		g.ails(s)
		g.at += time.Minute
	case 5: // a health page that needs SQL Server
		s.VM = one(g, "SQL01", "DC01")
		s.Instance = web
		g.add(s.to(needsSQL, 0))
		g.breakSomething("SQL01", model.SQLHang, model.SQLHang, model.ServiceCrash, model.ServiceStop)
	case 6: // Agent ends at about the same time as its SQL Server
		s.VM = one(g, "SQL01", "SQL02")
		s.Instance = agent
		o := Op{Kind: opFault, What: one(g, model.ServiceCrash, model.ServiceStop, model.ServiceStop), VM: s.VM, At: g.span(0, 8*time.Second)}
		o.On = one(g, "", "", onPlanned)
		g.add(o)
		g.add(s.to(crashes, g.span(0, 4*time.Second)))
		g.at += 40 * time.Second
	case 7: // its start fails, a person starts it, and it crashes again before anybody has acknowledged that
		fails := s.to(one(g, aborts, cannotLogOn), 0)
		fails.For = g.span(10*time.Second, 20*time.Second)
		g.add(fails)
		g.add(s.to(crashes, 0))
		started := s.to(isStarted, 25*time.Second)
		started.For = 20 * time.Second // for the incident to close; otherwise the next event would come sooner
		g.add(started)
		g.add(s.to(crashes, g.span(45*time.Second, time.Minute)))
		g.at += 70 * time.Second
	case 8: // all of them at once, which is no storm for SQL Server
		for _, vm := range withServices(g.spec).VMs {
			for _, name := range vm.Services {
				g.add(Op{Kind: opService, What: crashes, VM: vm.Name, Instance: name, At: g.span(0, 3*time.Second)})
			}
		}
		g.add(Op{Kind: opFault, What: model.ServiceCrash, VM: "SQL01", At: g.span(4*time.Second, 20*time.Second)})
		g.at += time.Minute
	}
	g.add(Op{Kind: opAck})
}

// outcomeOf is what happens to the next command for a service. No command for a SQL Server or a VM meets it.
func (g *generator) outcomeOf(s Op) Op {
	o := g.event("SQL01", opOutcome)
	o.VM = s.VM
	o.Instance = s.Instance
	return o
}

// ails breaks a service, for long enough that an action is decided.
func (g *generator) ails(s Op) {
	fault := s.to(crashes, 0)
	if s.Instance == web {
		fault.What = one(g, crashes, crashes, hangs, errs)
	}
	span := g.span(12*time.Second, 30*time.Second)
	if fault.What != crashes {
		span += 40 * time.Second
	}
	switch g.IntN(10) {
	case 0, 1: // the action fails
		o := s.to(one(g, aborts, cannotLogOn, sticks), 0)
		o.For = one(g, 0, g.span(10*time.Second, 2*time.Minute))
		g.add(o)
	case 2: // it flaps
		for range 1 + g.IntN(2) {
			g.add(fault)
			g.at += span
		}
	case 3:
		fault.What = isStopped
	case 4:
		fault.For = g.span(500*time.Millisecond, span)
	case 5: // an operator restarts it, or takes over
		o := s.to(config.RungRestartService, g.span(0, 5*time.Second))
		o.Kind = one(g, opHand, opHand, opTakeover)
		o.Component = one(g, "", confirms)
		g.add(o)
	}
	g.add(fault)
	g.at += span
}

// disturbed breaks a service, with up to two events that disturb its recovery.
func (g *generator) disturbed(s Op) {
	for range one(g, 0, 1, 1, 2) {
		var o Op
		switch g.IntN(9) {
		case 0: // some readings fail
			o = g.event("SQL01", opBlindNode, opBlindGuest, opBlindSQL, opControls, opCut, opSlow, opAMDown, opAMHalf)
			o.At = g.span(0, 20*time.Second)
		case 1: // the situation changes while the receiver acts
			o = g.event("SQL01", opMigrate, opMove, opLock, opSuspend, opStranger, opSlow, opPause, opTakeover, opLedger)
			o.For = min(o.For, 20*time.Second)
			o.On = one(g, onPlanned, onPlanned, onIssued, onObserved, onVerified)
		case 2: // a person works on the service
			o = s.to(one(g, isStopped, isStopped, isStarted, isDisabled, crashes), g.span(0, 40*time.Second))
			o.On = one(g, "", onPlanned, onIssued, onObserved, onHealthy)
			if o.On != "" {
				o.At = 0
			}
		case 3:
			o = g.event("SQL01", opCrash)
			o.On = one(g, append(points(), onIssued, onObserved)...)
		case 4:
			o = g.outcomeOf(s)
		case 5:
			o = g.event("SQL01", opSuspend, opDrain, opMigrate, opLock, opQueue, opSplit, opQuorum, opPause, opLose, opDouble, opLate, opWebhook,
				opSilence, opSkew, opStale, opUnseen)
		case 6: // the alert is wrong
			o = Op{Kind: opFalseAlert, Instance: s.Instance, For: g.span(time.Second, 2*time.Minute)}
			o.What = string(one(g, evidence.WindowsService, evidence.WindowsServiceHang, unnamed))
		case 7: // its VM fails as well
			o = Op{Kind: opFault, What: one(g, model.GuestCrash, model.GuestHang, model.GuestRestart, model.LANBoard, model.HostPowerOff)}
			o.At = g.span(0, 30*time.Second)
			o.For = g.span(20*time.Second, 3*time.Minute)
		case 8:
			o = Op{Kind: one(g, opApprove, opApprove, opReject), What: one(g, approveOnce, approveTwice), On: onOffered}
		}
		o.VM = s.VM
		g.add(o)
	}
	g.ails(s)
}
