package gateway

import (
	"maps"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// rights are those of the operator account in the guest or, with Via, on that node: all, but for those in Fake.Rights.
func (f *Fake) rights(a evidence.Query, at time.Time) evidence.Reading[evidence.Rights] {
	granted := evidence.Grant{Access: evidence.Granted}
	machine := a.VM.Name
	failure := f.Deaf(a.VM.Name)
	rights := evidence.Rights{evidence.ControlServices: granted, evidence.EndProcesses: granted}
	if a.Via != "" {
		machine = a.Via
		failure = dial.Answered
		rights = evidence.Rights{evidence.ControlVMs: granted, evidence.ChangeCluster: granted}
		if !f.Model.Spec.Clustered() {
			delete(rights, evidence.ChangeCluster)
		}
		if f.Silent(a.Via) {
			failure = dial.TCPTimeout
		}
	}
	maps.Copy(rights, f.Rights[machine])
	return known(rights, at, failure)
}
