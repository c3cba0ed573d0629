package model

import "github.com/hypervigil/hypervigil/internal/clients/wmi"

// Variety is how a healthy VM differs from a running Windows with SQL Server Enterprise that makes its own backups.
type Variety struct {
	Linux     bool // the guest has integration services, and no WinRM
	Appliance bool // the guest has neither
	Replica   bool // the VM is the copy of Hyper-V Replica, which is off while the original runs
	Express   bool // the edition of its SQL Servers
	Strict    bool // its SQL Servers have Force Strict Encryption
	Snapshots bool // a backup program makes all full backups through VSS
	// AtLimit gives the database sales 9.96 GiB of data in a file of 10 GiB, and AUTO_CLOSE, which Express sets for new databases.
	AtLimit bool

	ReplicaOn  string // the standalone host that has its replica
	Startup    uint16 // AutomaticStartupAction on a standalone host; default: StartIfRan
	AfterCrash uint16 // AutomaticRecoveryAction; default: RecoverRestart

	VMware bool   // outside of Hyper-V, it is a VM of that hypervisor and not physical
	UUID   string // that its board reports, such as a placeholder
}

// The placeholders that some boards report as their UUID (github.com/oshi/oshi, issue 2417).
const (
	PlaceholderOnes    = "FFFFFFFF-FFFF-FFFF-FFFF-FFFFFFFFFFFF"
	PlaceholderCounted = "03000200-0400-0500-0006-000700080009"
)

// Windows reports whether the guest runs Windows.
func (v Variety) Windows() bool { return !v.Linux && !v.Appliance }

// Edition is that of the VM's SQL Servers, as their setup names it.
func (v Variety) Edition() string {
	if v.Express {
		return "Express Edition"
	}
	return "Enterprise Edition"
}

// ReplicationMode is 2 for the copy of Hyper-V Replica, 1 for an original, and otherwise 0.
func (v *VM) ReplicationMode() uint16 {
	switch {
	case v.Replica:
		return 2
	case v.At.Replica != 0:
		return 1
	}
	return 0
}

// vary changes a new VM to its variety.
func (v *VM) vary() {
	if v.UUID != "" {
		v.ProductUUID = v.UUID
	}
	if v.Appliance {
		v.Silent, v.Heartbeat, v.GroupStatus = true, wmi.HeartbeatNoContact, 0
	}
	if v.Replica {
		v.State, v.Guest, v.Heartbeat, v.At.Replica = wmi.VMOff, GuestOff, wmi.HeartbeatAbsent, replicating
		v.GroupState, v.GroupStatus, v.PersistentState = wmi.GroupOffline, 0, false
	}
	for _, s := range v.Services {
		if v.Express && s.Image == sqlAgent { // the setup installs the service, which cannot run
			s.State, s.StartMode, s.PID = wmi.ServiceStopped, "Disabled", 0
		}
	}
}

// Mixed is a healthy cluster with an availability group and a VM of each variety.
func Mixed(p Profile) Spec {
	one := []string{"MSSQLSERVER"}
	return Spec{
		Cluster: "hv-lab", Profile: p, Nodes: []string{"HV1", "HV2", "HV3"}, ProtectedNetwork: true, Stealth: true,
		VMs: []VMSpec{
			{Name: "SQL01", Group: "SQL01", Node: "HV1", Instances: one},
			{Name: "SQL02", Group: "SQL02", Node: "HV2", Instances: one},
			{Name: "SQL03", Group: "SQL03", Node: "HV3", Instances: one, Variety: Variety{Strict: true, Snapshots: true}},
			{Name: "APP01", Group: "APP01", Node: "HV1", Instances: []string{"SQLEXPRESS"}, Variety: Variety{Express: true}},
			{Name: "ERP01", Group: "ERP01", Node: "HV2", Variety: Variety{Replica: true}},
			{Name: "FW01", Group: "FW01", Node: "HV3", Variety: Variety{Appliance: true}},
			{Name: "WEB01", Group: "WEB01", Node: "HV1", Variety: Variety{Linux: true}},
		},
		AvailabilityGroups: []AvailabilityGroup{{Name: "ag1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"}}},
	}
}
