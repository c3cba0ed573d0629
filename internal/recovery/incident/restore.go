package incident

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/ledger"
	"github.com/hypervigil/hypervigil/internal/ledger/audit"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
)

// Record is one record of the ledger.
type Record struct {
	Key   string
	Value []byte
}

func pauseKey(p guard.Pause) string { return ledger.Key("pause", p.ID) }

// Restore is the state after a start with a ledger. The result of an action that was being sent is unknown and will be looked
// up. A rung of which nothing was sent is dropped. The effects report and write what the start changed.
//
// epoch is the fencing token of this process as the ledger's only writer. The records come in the order of their keys.
func Restore(cfg *config.Config, records []Record, epoch uint64, now time.Time) (State, []Effect, error) {
	s := New(cfg, now)
	s.Epoch = epoch
	old := schema2{commands: map[string]CommandRecord{}}
	for _, r := range records {
		if err := s.restore(r, &old); err != nil {
			return State{}, nil, fmt.Errorf("ledger record %s: %w", r.Key, err)
		}
	}
	st := &stepper{s: s, now: now}
	st.audit(nil, audit.Entry{Event: "receiver started"})
	st.migrate(old)
	st.recallJumps()
	st.setBack()
	st.setAsideLapsed()
	st.recallRights()
	for _, i := range st.open(every) {
		st.revive(i)
	}
	st.orphans()
	st.reloadLadders()
	for _, m := range st.s.Maintenances {
		st.resumeMaintenance(*m)
	}
	st.setBackMaintenances()
	st.maintain()
	st.notified(Notified{Alerts: old.alerts})
	st.expire()
	st.explain()
	st.store()
	return st.s, st.effects, nil
}

func (s *State) restore(r Record, old *schema2) error {
	kind, _, _ := strings.Cut(r.Key, "/")
	switch kind {
	case "audit":
		return s.restoreAudit(r)
	case "incident":
		var i Incident
		if err := json.Unmarshal(r.Value, &i); err != nil {
			return err
		}
		if err := i.sound(r.Key); err != nil {
			return err
		}
		i.record(r.Value)
		s.Incidents = s.Incidents.With(i)
	case "action":
		return old.command(r)
	case "intake":
		return old.notification(r)
	case "delivery":
		old.spent = append(old.spent, r.Key)
	case "vm":
		var vm VM
		if err := json.Unmarshal(r.Value, &vm); err != nil {
			return err
		}
		id, err := names(r.Key, 2)
		if err != nil {
			return err
		}
		of := evidence.VM{Cluster: id[0], Name: id[1]}
		if err := old.machine(r, of); err != nil {
			return err
		}
		vm.VMStats = evidence.VMStats{VM: of, Work: vm.Underway.Work, PlannedShutdown: vm.Underway.PlannedShutdown}
		s.VMs = s.VMs.With(of, vm)
	case "cluster":
		var c Cluster
		if err := json.Unmarshal(r.Value, &c); err != nil {
			return err
		}
		id, err := names(r.Key, 1)
		if err != nil {
			return err
		}
		c.setBack(s.Started)
		s.Clusters[id[0]] = c
	case "watchdog":
		// The dead-man's switch was engaged, and stays so until Watchdog arrives (G29).
		if err := json.Unmarshal(r.Value, &s.LastWatchdog); err != nil {
			return err
		}
		s.LastWatchdog = missingSince(s.Started, s.LastWatchdog)
		s.WatchdogMissing = true
	case jumpsKey:
		return json.Unmarshal(r.Value, &s.Jumps)
	case "maintenance":
		return s.restoreMaintenance(r)
	case "pause":
		var p guard.Pause
		if err := json.Unmarshal(r.Value, &p); err != nil {
			return fmt.Errorf("cannot read a pause, which may apply to everything: %w", err)
		}
		if r.Key != pauseKey(p) || p.Owner == "" || p.Expires.IsZero() {
			return fmt.Errorf("a pause without id, owner or end may apply to everything: id %q, owner %q, until %s",
				p.ID, p.Owner, p.Expires.Format(time.RFC3339))
		}
		s.Pauses[p.ID] = setBackPause(p, s.Started)
	}
	return nil
}

// ofNewer ends the error about a value that this receiver does not know.
const ofNewer = "; a newer receiver probably wrote it: run that version, or restore a backup of the ledger from before the upgrade"

// sound reports a record that Step cannot have written. States of a newer receiver are unknown here.
func (i *Incident) sound(key string) error {
	soundByHand := i.Fault.ByHand() && i.ByHand != nil && len(i.Ladder) == 1
	switch {
	case key != ledger.Key("incident", i.ID):
		return fmt.Errorf("it belongs to incident %q", i.ID)
	case !slices.Contains(Phases(), i.Phase):
		return fmt.Errorf("unknown state %q"+ofNewer, i.Phase)
	case !i.Fault.Known() && !soundByHand:
		return fmt.Errorf("unknown fault class %q"+ofNewer, i.Fault)
	case i.Rung < 0 || i.Rung > len(i.Ladder):
		return fmt.Errorf("its rung is number %d of %d", i.Rung, len(i.Ladder))
	case slices.Contains(i.Snapshots, nil):
		return errors.New("a round of evidence is null")
	}
	for _, r := range i.Ladder {
		if _, ok := remedy.SpecOf(r); !ok {
			return fmt.Errorf("unknown rung %q in its ladder"+ofNewer, r)
		}
	}
	for n := range i.Commands {
		if err := i.Commands[n].sound(); err != nil {
			return err
		}
	}
	return nil
}

func (r *CommandRecord) sound() error {
	if r.State == claimed {
		r.State = Planned
	}
	switch r.State {
	case Planned, Issued, Observed, Verified, Failed, Unknown:
	default:
		return fmt.Errorf("unknown state %q of action %d"+ofNewer, r.State, r.Number)
	}
	if _, ok := r.Command.Method.Spec(); !ok {
		return fmt.Errorf("unknown method %q of action %d"+ofNewer, r.Command.Method, r.Number)
	}
	return nil
}

// names returns the names in a ledger key after its kind. There must be as many as wanted.
func names(key string, want int) ([]string, error) {
	parts, err := ledger.Names(key)
	if err != nil {
		return nil, err
	}
	if len(parts) != want+1 {
		return nil, fmt.Errorf("the key has %d names instead of %d", len(parts)-1, want)
	}
	return parts[1:], nil
}

func every(*Incident) bool { return true }

// revive continues an open incident after a restart.
func (st *stepper) revive(i *Incident) {
	i.forgetReadings()
	if i.Phase != Escalated { // an operator was already called about it
		// Nothing waited while the receiver was down.
		i.HeldSince = time.Time{}
		i.HeldBy = ""
	}
	i.Next = st.now
	st.outdateApproval(i)
	if i.ExplainedBy != "" {
		if _, ok := st.s.Incidents.Get(i.ExplainedBy); !ok {
			i.ExplainedBy = ""
		}
	}
	for n := range i.Commands {
		record := &i.Commands[n]
		if record.State != Issued {
			continue
		}
		if st.mutantSends("G27", i, record) {
			continue
		}
		record.State = Unknown
		record.Agreed = 0
		st.timeline(i, "unknown", fmt.Sprintf(
			"the receiver stopped while it sent %s; its result is being looked up, and it is never sent again", record.Command.Method))
	}
	st.timeline(i, "receiver restarted", "")
	if i.Phase == Acting && !i.underway() {
		st.rollback(i, "the receiver restarted before any command was sent")
	}
}

// forgetReadings is for a gap in which the receiver did not watch. What was read before, and since when something had lasted,
// says nothing about the time in between.
func (i *Incident) forgetReadings() {
	i.Asked = ""
	i.Healthy = 0
	i.Snapshots = nil
	i.UnreadableSince = time.Time{}
	i.StoppedSince = time.Time{}
	i.StalledSince = time.Time{}
	i.UnprovenSince = time.Time{}
	i.Capturing = false
}
