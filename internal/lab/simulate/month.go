package simulate

import (
	"cmp"
	"fmt"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
)

// Month is a long script for the availability history. The receiver takes each of its steps, and records the history as in production.
// From some minutes after a fault until some minutes before the next step, Prometheus rests, and the receiver reads seldom.
type Month struct {
	Spec model.Spec
	Mode config.Mode
	// Policies has the YAML of the policies of single VMs, without its braces. The other VMs have Mode.
	Policies map[string]string
	From, To time.Time
	Zone     string
	// Steps count from From. Besides the faults of a Script, they can have ReceiverCut, PatchNight and Approval.
	Steps   []ScriptStep
	Changes []MonthChange
}

// The further faults of a Month.
const (
	ReceiverCut = "receiver-cut" // the receiver's network fails
	PatchNight  = "patch-night"  // a maintenance of the whole cluster
	Approval    = "approval"     // an operator approves the plan for a VM
)

// MonthCourse is the result of a month.
type MonthCourse struct {
	Config *config.Config
	// Book is the receiver's history, as it is read from its ledger.
	Book *history.Book
	// Truth is the lab's own record of each SQL Server. It follows from the model and the steps, not from any reading.
	Truth map[history.Subject][]history.Span
	// Model has the commands that the cluster received.
	Model *model.Model
}

// How often the receiver looks at its state and writes the history, as in package receiver. It does so less often while nothing is wrong.
const (
	monthLook  = time.Second
	monthWrite = 10 * time.Second
	monthRest  = 50 * time.Second
	// monthMargin is how long before and after a step or a fault the month goes on second by second.
	monthMargin = 3 * time.Minute
	// restingInterval is receiver.sample_interval outside of these times.
	restingInterval = 20 * time.Minute
)

// monthPlayer plays one month.
type monthPlayer struct {
	player
	month    Month
	recorder *history.Recorder
	lifeOf   int // the receiver's life to which the recorder belongs
	stored   map[string][]byte
	written  time.Time
	lively   time.Time // when something was last wrong
	truth    map[history.Subject][]history.Span
	stopped  map[history.Subject]bool // by an operator, and not up since
	patching time.Time                // until when
}

// Play plays the month. A broken invariant is an error.
func (m Month) Play() (MonthCourse, error) {
	v := variant{name: "month", policy: "mode: " + string(m.Mode), by: m.Policies, watched: m.Spec.CheckHeartbeat, strict: true}
	cfg, err := v.settings(m.Spec)
	if err != nil {
		return MonthCourse{}, err
	}
	cfg.Receiver.SampleInterval = config.DefaultSampleInterval
	cfg.Receiver.Report.TimeZone = cmp.Or(m.Zone, "UTC")
	w, err := newRun(base{variant: v, spec: m.Spec, config: cfg, begins: m.From.UTC().Add(-warmUp)}, Schedule{Seed: 2}, nil)
	if err != nil {
		return MonthCourse{}, err
	}
	p := &monthPlayer{
		player: player{run: w}, month: m, stored: map[string][]byte{}, truth: map[history.Subject][]history.Span{},
		stopped: map[history.Subject]bool{},
	}
	for _, s := range m.Steps {
		w.after(warmUp+s.At, func() { p.err = cmp.Or(p.err, p.step(s)) })
	}
	for _, c := range m.Changes {
		w.after(warmUp+c.At, func() { p.change(c) })
	}
	w.boot()
	w.after(0, p.look)
	w.run(m.To)
	if len(w.result.violations) > 0 {
		return MonthCourse{}, fmt.Errorf("play a month: at %s: %s", w.now, w.result.violations[0])
	}
	p.record()
	p.write()
	book, err := p.read()
	for _, spans := range p.truth {
		spans[len(spans)-1].To = m.To
	}
	return MonthCourse{Config: cmp.Or(p.file, cfg), Book: book, Truth: p.truth, Model: w.Model}, cmp.Or(p.err, err)
}

func (p *monthPlayer) step(s ScriptStep) error {
	p.lively = p.now
	switch s.Request.Fault {
	case PatchNight:
		p.patching = p.now.Add(s.For)
		p.startMaintenance(Op{What: "cluster", For: s.For})
		return nil
	case Approval:
		p.approves(Op{What: approveOnce, VM: s.Request.VM})
		return nil
	case ReceiverCut:
		p.disturb(opCut, "", s.For)
		return nil
	case model.ServiceStop:
		v := p.Model.VM(s.Request.VM)
		p.stopped[history.Subject{Cluster: p.spec.Cluster, VM: v.Name, Name: v.Server(s.Request.Instance).Instance}] = true
	}
	if err := p.do(s); err != nil {
		return fmt.Errorf("play %s at %s: %w", s.Request.Fault, p.now, err)
	}
	if s.For > 0 && (s.Request.Fault == model.ServiceStop || s.Request.Fault == model.ServiceCrash) {
		p.after(s.For+2*time.Minute, func() { // the operator remembers SQL Server Agent
			v := p.Model.VM(s.Request.VM)
			for _, service := range v.Services {
				if service.DependsOn != "" && service.State == wmi.ServiceStopped {
					p.Model.StartService(v, service)
				}
			}
		})
	}
	return nil
}

// look continues both records.
func (p *monthPlayer) look() {
	p.note()
	p.record()
	if p.now.Sub(p.written) >= monthWrite {
		p.write()
	}
	for i := range p.state.Incidents.Open() {
		if p.now.Sub(i.OpenedAt) < time.Hour { // one that nobody repairs must not make the rest of the month slow
			p.lively = p.now
		}
	}
	next := p.month.nextEvent(p.now)
	if p.now.Sub(p.lively) < monthMargin || next.Sub(p.now) < monthMargin+monthRest {
		p.sampleEvery(config.DefaultSampleInterval)
		p.poll = p.now
		p.after(monthLook, p.look)
		return
	}
	p.sampleEvery(restingInterval)
	p.rests = next.Add(-monthMargin)
	p.after(monthRest, p.look)
}

func (p *monthPlayer) sampleEvery(interval time.Duration) {
	cmp.Or(p.file, p.Config).Receiver.SampleInterval = interval
}

// note adds the real state of each SQL Server to the lab's record.
func (p *monthPlayer) note() {
	for _, v := range p.Model.VMs {
		for _, server := range v.Servers {
			s := history.Subject{Cluster: p.spec.Cluster, VM: v.Name, Name: server.Instance}
			state := history.Down
			switch {
			case !p.listed(s):
				state = history.Unrecorded
			case !p.alive:
				state = history.NotRunning
			case p.is(opCut, ""), p.is(opBlindSQL, v.Name), p.Is(gateway.OldAddress, v.Name):
				state = history.Unknown
			case p.Refusal(v.Name, s.Name) == dial.Answered:
				state = history.Up
			case p.stopped[s]:
				state = history.Stopped
			case p.now.Before(p.patching):
				state = history.Maintenance
			}
			if state != history.Up {
				p.lively = p.now
			}
			p.noteState(s, state)
		}
	}
	p.noteRemoved()
}

func (p *monthPlayer) noteState(s history.Subject, state history.State) {
	spans := p.truth[s]
	if len(spans) == 0 && p.now.After(p.month.From) { // it was added
		spans = []history.Span{{From: p.month.From, State: history.Unrecorded}}
		p.truth[s] = spans
	}
	if len(spans) > 0 {
		last := &spans[len(spans)-1]
		if last.State == state {
			return
		}
		last.To = p.now
		p.stopped[s] = p.stopped[s] && state != history.Up
	}
	p.truth[s] = append(spans, history.Span{From: p.now, State: state})
}

// record lets the receiver look at its state. After a crash, it knows only what it had written.
func (p *monthPlayer) record() {
	if !p.alive {
		p.recorder = nil
		return
	}
	if p.recorder == nil || p.lifeOf != p.life {
		book, err := p.read()
		if err != nil {
			p.err = cmp.Or(p.err, err)
			return
		}
		p.recorder = history.NewRecorder(book, p.now)
		p.lifeOf = p.life
	}
	p.recorder.Observe(&p.state, p.now)
}

func (p *monthPlayer) write() {
	if p.recorder == nil {
		return
	}
	records, book := p.recorder.Flush()
	for _, r := range records {
		p.stored[r.Key] = r.Value
	}
	p.recorder.Written(book)
	p.written = p.now
}

func (p *monthPlayer) read() (*history.Book, error) {
	var records []ledger.Op
	for key, value := range p.stored {
		records = append(records, ledger.Op{Key: key, Value: value})
	}
	return history.Read(records)
}

// OrdinaryMonth is 30 days or more in mode observe, with what a site may see in a bad month. Its steps need one SQL Server.
func OrdinaryMonth(spec model.Spec, from, to time.Time) Month {
	var vms []string
	for _, vm := range spec.VMs {
		if len(vm.Instances) > 0 {
			vms = append(vms, vm.Name)
		}
	}
	m := Month{Spec: spec, Mode: config.Observe, From: from, To: to}
	// The times of day are in UTC, from the first midnight on.
	midnight := from.UTC().Truncate(24 * time.Hour).Add(24 * time.Hour).Sub(from)
	add := func(day int, clock, fault string, vm int, lasts time.Duration) {
		t, _ := time.Parse(time.TimeOnly, clock) // a constant
		at := midnight + time.Duration(day)*24*time.Hour + t.Sub(t.Truncate(24*time.Hour))
		m.Steps = append(m.Steps, ScriptStep{At: at, Request: model.Request{Fault: fault, VM: vms[vm%len(vms)]}, For: lasts})
	}
	add(1, "02:14:07", model.ServiceCrash, 1, 47*time.Minute)
	add(3, "09:30:00", drill.ReceiverDown, 0, 12*time.Minute)
	add(6, "14:31:22", model.SQLHang, 2, 50*time.Second)
	add(8, "05:40:41", model.HostPowerOff, 1, 20*time.Minute)
	add(10, "11:02:13", model.QuorumLost, 0, 103*time.Second)
	add(12, "20:00:00", PatchNight, 0, 3*time.Hour)
	for n := range min(len(vms), 4) {
		add(12, fmt.Sprintf("20:%02d:00", 5+n*15), model.UpdateReboot, n, 0)
	}
	add(14, "22:00:09", model.ServiceStop, 0, 18*time.Minute)
	add(17, "16:20:00", ReceiverCut, 0, 25*time.Minute)
	add(19, "03:05:33", model.ServiceCrash, 3, 9*time.Minute)
	add(21, "23:18:55", model.ServiceCrash, 1, 31*time.Minute)
	add(21, "23:30:00", drill.ReceiverDown, 0, 4*time.Minute)
	add(24, "00:48:18", model.GuestCrash, 2, 26*time.Minute) // summer time ends in Europe meanwhile, in a month that begins on 30 September
	add(26, "07:12:44", drill.PrometheusDown, 0, 10*time.Minute)
	add(26, "07:14:02", model.ServiceCrash, 0, 4*time.Minute)
	return m
}

// SimulatedHistory returns the records that give a new ledger a history of 30 days for a demo. Pages and reports say that it is simulated.
func SimulatedHistory(spec model.Spec, until time.Time) ([]ledger.Op, error) {
	course, err := OrdinaryMonth(spec, until.Add(-30*24*time.Hour), until).Play()
	if err != nil {
		return nil, err
	}
	course.Book.SimulatedUntil = course.Book.Until
	return course.Book.Records(), nil
}
