package evidence

import (
	"slices"
	"time"
)

// Query says what to read about one VM, all in parallel and within Timeout. A slow Windows gets an extra time-out.
type Query struct {
	VM       VM            `json:"target"`
	Instance string        `json:"sql_instance"` // with NoInstance the parts about SQL Server and its service are not read
	Fields   []Field       `json:"parts"`
	Timeout  time.Duration `json:"timeout"`
	// LoginTimeout is how long the logins to SQL Server may take altogether, if that is longer than Timeout. A port that accepts no
	// connection is still given up after Timeout.
	LoginTimeout time.Duration `json:"login_timeout,omitempty"`
	// ExtraTimeout is added to Timeout for what the hosts and the cluster answer, and ExtraGuestTimeout for what the guest answers.
	ExtraTimeout      time.Duration `json:"patience_ns,omitempty"`
	ExtraGuestTimeout time.Duration `json:"guest_patience_ns,omitempty"`
	// Last is set only in a final check. It names the reading about what the command acts on, which is made last (see Again). FieldViews
	// stands for the view of Via. OthersFor is how old the other answers may be when the answer about Last arrives.
	Last      Field         `json:"last,omitempty"`
	OthersFor time.Duration `json:"others_for_ns,omitempty"`
	// Owner is the node that FieldHost asks. VMID is Hyper-V's id; if it is unknown, the VM is found by its name.
	Owner string `json:"owner,omitempty"`
	VMID  string `json:"vm_id,omitempty"`
	// PID is the process for FieldProcess; 0: that of the service.
	PID uint32 `json:"pid,omitempty"`
	// Dependents are the names of the services for FieldDependents. Nil: all that depend on SQL Server, which takes a guest
	// seconds to find out.
	Dependents []string `json:"dependents,omitempty"`
	// Required are the names of the services for FieldRequired: those on which Instance depends.
	Required []string `json:"required,omitempty"`
	// EventsSince limits how old events may be. Zero: those about a shutdown of the guest are not read.
	EventsSince time.Time `json:"events_since,omitzero"`
	// Service is the service for FieldStartErrors.
	Service string `json:"service,omitempty"`
	// Nodes limits FieldViews and FieldCopies to these nodes; empty: every configured node. A dead node would delay the reading
	// until its time-out, and the evidence of a final check must be young.
	Nodes []string `json:"nodes,omitempty"`
	// Loads limits FieldLoads to these nodes; empty: every configured node.
	Loads []string `json:"loads,omitempty"`
	// MaxAge allows an earlier answer of a node about its load; zero: it is asked now.
	MaxAge time.Duration `json:"max_age_ns,omitempty"`
	// ForReadiness marks a readiness check. No command follows from it, so one reading of each host and cluster serves all their VMs.
	// Such a reading can be minutes old, and keeps the time at which it was made. The check may wait for it longer than Limit.
	// A final check (Last) is never shared.
	ForReadiness bool `json:"rehearsal,omitempty"` // the name in recordings
	// AsOperator marks the reading right before a command. The guest (with Via, that node) is asked with the account and on
	// the connection that the command will use, so that the connection is ready and an invalid password shows beforehand.
	AsOperator bool `json:"as_operator,omitempty"`
	// Prepare opens the connection for a later command in the background, to the guest or to Via.
	Prepare bool `json:"prepare,omitempty"`
	// Via is the node that a command was sent to or, with AsOperator, will be sent to. Empty if the command goes to the
	// guest.
	Via string `json:"via,omitempty"`
	// Job is the Hyper-V job on Via for FieldJob; empty: none is read.
	Job string `json:"job,omitempty"`
	// AlertLabels identify the incident's alert in Alertmanager.
	AlertLabels map[string]string `json:"alert_labels,omitempty"`
}

// Includes reports whether a query for background readings or for diagnostics asks for a field. A query without Fields asks for all.
func (q Query) Includes(f Field) bool { return len(q.Fields) == 0 || slices.Contains(q.Fields, f) }

// LoginLimit is how long the logins may take.
func (q Query) LoginLimit() time.Duration { return max(q.Timeout, q.LoginTimeout) }

// LimitOf is how long a source may take for an answer.
func (q Query) LimitOf(from Source) time.Duration {
	switch from {
	case FromGuest:
		return q.Timeout + q.ExtraGuestTimeout
	case FromHosts:
		return q.Timeout + q.ExtraTimeout
	case FromOthers:
	}
	return q.Timeout
}

// Limit is how long the whole reading may take, with all its turns.
func (q Query) Limit() time.Duration {
	turn := max(q.LoginLimit(), q.LimitOf(FromGuest), q.LimitOf(FromHosts))
	if slices.Contains(q.Fields, FieldWitness) || slices.Contains(q.Fields, FieldSiblingWitnesses) {
		turn += q.WitnessLimit() // a witness is asked only after another reading has ended
	}
	if q.Last != "" {
		return MaxTurns * turn
	}
	return turn
}

// Identity is the proof of a VM's identity and its healthy baseline. Missing lists what could not be proven; the binding counts
// only if it is empty.
type Identity struct {
	VM       VM                  `json:"target"`
	At       time.Time           `json:"at"`
	Binding  Binding             `json:"binding"`
	Baseline map[string]Baseline `json:"baseline"` // by instance
	// Services has each other service of the VM. What cannot be read about one is never Missing, because SQL Server does not need it.
	Services map[string]ServiceBaseline `json:"services,omitempty"`
	Missing  []string                   `json:"missing,omitempty"`
	// Unread says for each listed instance that did not answer why. Baseline then has its last healthy state, if there is one.
	Unread map[string]string `json:"unread,omitempty"`
	// Differs lists contradictions: the names and addresses belong to different machines. These always count.
	Differs []string `json:"differs,omitempty"`
	// Stranger is another computer than the verified one, if that has answered the newest try; see Following.
	Stranger string `json:"stranger,omitempty"`
}

// Complete reports whether the proof is complete.
func (i Identity) Complete() bool { return !i.At.IsZero() && len(i.Problems()) == 0 }

// Problems lists the contradictions and what could not be proven.
func (i Identity) Problems() []string { return slices.Concat(i.Differs, i.Missing) }
