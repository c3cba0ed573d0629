package lab

import (
	"cmp"
	"encoding/xml"
	"fmt"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
)

// hypervClasses returns the classes of root/virtualization/v2 on a node, with its VMs.
func hypervClasses(node string) map[string]class {
	own := func(of func(*model.Model, *model.VM) row) func(*model.Model) []row {
		return func(m *model.Model) []row {
			return each(slices.Concat(m.VMs, m.Copies), func(v *model.VM) row {
				if m.Host(v) != node {
					return nil
				}
				return of(m, v)
			})
		}
	}
	// setting is a class with one instance per VM, whose ID begins with that of the VM.
	setting := func(of func(*model.Model, *model.VM) row) class { return class{"InstanceID", own(of)} }
	id := func(v *model.VM, device string) string { return "Microsoft:" + v.ID + `\` + device }
	const diskController = "F8B3781A-1E82-4818-A1C3-63D806EC15BB" // the same for all VMs
	return map[string]class{
		"Msvm_ComputerSystem": {"CreationClassName Name", func(m *model.Model) []row {
			status := []uint16{2} // OK
			host := row{
				"CreationClassName", "Msvm_ComputerSystem", "Name", node, "ElementName", node, "EnabledState", 2, "HealthState", 5,
				"OperationalStatus", status, "OnTimeInMilliseconds", nil, "TimeOfLastStateChange", nil, "ReplicationMode", nil, "ReplicationState", nil,
			}
			return append([]row{host}, own(func(m *model.Model, v *model.VM) row {
				ran, _ := m.InMemory(v)
				return row{
					"CreationClassName", "Msvm_ComputerSystem", "Name", v.ID, "ElementName", v.HyperVName(), "EnabledState", uint16(v.State),
					"HealthState", v.HealthState(), "OperationalStatus", v.OperationalStatus(), "OnTimeInMilliseconds", milliseconds(ran),
					"TimeOfLastStateChange", v.Changed, "ReplicationMode", v.ReplicationMode(), "ReplicationState", v.At.Replica,
				}
			})(m)...)
		}},
		"Msvm_SummaryInformation": setting(summary),
		"Msvm_VirtualSystemSettingData": {"InstanceID", func(m *model.Model) []row {
			realized := own(func(_ *model.Model, v *model.VM) row {
				return systemSetting(m, v, v.HyperVName(), "Microsoft:Hyper-V:System:Realized")
			})(m)
			for _, v := range m.VMs {
				for range v.Checkpoints {
					if m.Host(v) == node {
						realized = append(realized, systemSetting(m, v, v.HyperVName()+" - checkpoint", "Microsoft:Hyper-V:Snapshot:Realized"))
					}
				}
			}
			return realized
		}},
		"Msvm_VirtualSystemManagementService": {serviceKeys, always(row{"Name", "vmms"})},
		"Msvm_VirtualSystemMigrationServiceSettingData": {"InstanceID", always(row{
			"InstanceID", "Microsoft:" + node, "EnableVirtualSystemMigration", true,
		})},
		"Msvm_ShutdownComponent": {deviceKeys, own(func(_ *model.Model, v *model.VM) row {
			return row{
				"CreationClassName", "Msvm_ShutdownComponent", "DeviceID", id(v, "shutdown"),
				"SystemCreationClassName", "Msvm_ComputerSystem", "SystemName", v.ID,
			}
		})},
		"Msvm_KvpExchangeComponent": {deviceKeys, own(exchange)},
		"Msvm_ConcreteJob":          {"InstanceID", func(m *model.Model) []row { return jobs(m, node) }},
		"Msvm_AffectedJobElement": {"AffectedElement AffectingElement", func(m *model.Model) []row {
			affects := func(job string, v *model.VM) row {
				system := reference("Msvm_ComputerSystem", "CreationClassName", "Msvm_ComputerSystem")
				system.Keys = append(system.Keys, wsmanserver.Selector{Name: "Name", Value: v.ID})
				return row{"AffectedElement", system, "AffectingElement", reference("Msvm_ConcreteJob", "InstanceID", job)}
			}
			ours := each(m.Jobs, func(j *model.Job) row {
				if j.Node != node {
					return nil
				}
				return affects(j.ID, m.VM(j.VM))
			})
			return append(ours, own(func(_ *model.Model, v *model.VM) row {
				if !v.At.Job {
					return nil
				}
				return affects(foreignJobID(v), v)
			})(m)...)
		}},
		"Msvm_MigrationJob": {"InstanceID", func(m *model.Model) []row { return migrations(m, node) }},
		"Msvm_ReplicationRelationship": setting(func(m *model.Model, v *model.VM) row {
			if v.At.Replica == 0 {
				return nil
			}
			return row{
				"InstanceID", id(v, `HVR\0`), "ReplicationState", v.At.Replica, "ReplicationHealth", 1, "LastReplicationTime", m.Now(),
			}
		}),
		// The same adapters as in MSFT_NetAdapter, without their link state.
		"Msvm_ExternalEthernetPort": {deviceKeys, func(m *model.Model) []row {
			return each(boards(m, node), func(b board) row {
				return row{"DeviceID", "Microsoft:" + b.address, "PermanentAddress", b.address, "IsBound", b.bound}
			})
		}},
		"Msvm_SyntheticEthernetPortSettingData": setting(func(m *model.Model, v *model.VM) row {
			return row{
				"InstanceID", id(v, adapterID(v)), "ElementName", "Network Adapter", "Address", v.MAC, "ClusterMonitored", m.Spec.ProtectedNetwork,
			}
		}),
		"Msvm_MemorySettingData": setting(func(_ *model.Model, v *model.VM) row {
			return row{"InstanceID", id(v, "4764334D-E001-4176-82EE-5594EC9B530E"), "VirtualQuantity", v.Memory >> 20}
		}),
		"Msvm_StorageAllocationSettingData": setting(func(m *model.Model, v *model.VM) row {
			files := []string{diskFile(m, v)}
			return row{
				"InstanceID", id(v, diskController+`\0\0\L`), "ResourceSubType", "Microsoft:Hyper-V:Virtual Hard Disk", "HostResource", files,
			}
		}),
		"Msvm_ResourceAllocationSettingData": setting(func(_ *model.Model, v *model.VM) row {
			return row{"InstanceID", id(v, diskController+`\0\0\D`), "ResourceSubType", "Microsoft:Hyper-V:Synthetic Disk Drive"}
		}),
		"Msvm_SyntheticFcPortSettingData": {"InstanceID", always()},
	}
}

// systemSetting returns the settings of a VM or of a checkpoint (learn.microsoft.com, Msvm_VirtualSystemSettingData).
func systemSetting(m *model.Model, v *model.VM, name, kind string) row {
	const save = 3
	return row{
		"InstanceID", "Microsoft:" + v.ID, "VirtualSystemIdentifier", v.ID, "ElementName", name, "VirtualSystemType", kind,
		"BIOSGUID", v.BIOSGUID, "CreationTime", v.Changed, "ConfigurationDataRoot", folder(m, v),
		"AutomaticStartupAction", v.StartupAction(), "AutomaticShutdownAction", save, "AutomaticRecoveryAction", v.RecoveryAction(),
	}
}

// adapterID returns the last part of the InstanceID of a VM's network adapter.
func adapterID(v *model.VM) string {
	return fmt.Sprintf("%08X-0000-4000-D000-%012X", sum(v.Name), sum(v.ID))
}

// folder returns the folder with the files of a VM.
func folder(m *model.Model, v *model.VM) string {
	root := `C:\ClusterStorage\Volume1`
	if v.Local() {
		root = localFolder
	}
	return cmp.Or(m.Spec.Share, root) + `\` + v.Name
}

// diskFile returns the file of a VM's disk.
func diskFile(m *model.Model, v *model.VM) string {
	file := folder(m, v) + `\` + v.Name
	if v.Checkpoints > 0 { // later changes are in a separate file
		return file + "_5F3C8E12-0000-4000-8000-000000000001.avhdx"
	}
	return file + ".vhdx"
}

// diskCounter returns the name of the counter of a VM's disk: its file, with hyphens instead of backslashes. A file on a share is written in
// the long form (github.com/ejsiron/HyperV-NSClient-PerfCounters, New-VMPerformanceDefinition.ps1).
func diskCounter(m *model.Model, v *model.VM) string {
	file := diskFile(m, v)
	if onShare, ok := strings.CutPrefix(file, `\\`); ok {
		file = `\\?\UNC\` + onShare
	}
	return strings.ReplaceAll(file, `\`, "-")
}

func summary(m *model.Model, v *model.VM) row {
	load, memory, spare := uint16(0), uint64(0), 40
	if v.Starved.On {
		spare = -10 // percent: it needs more memory than it has
	}
	ran, on := m.InMemory(v)
	if on {
		memory = v.Memory >> 20
	}
	var heartbeat any
	if v.State == wmi.VMRunning {
		heartbeat = uint16(v.Heartbeat)
		load = m.ProcessorLoad(v)
	}
	return row{
		"InstanceID", "Microsoft:" + v.ID, "Name", v.ID, "ElementName", v.HyperVName(), "EnabledState", uint16(v.State),
		"Heartbeat", heartbeat, "ApplicationHealth", 2, "MemoryUsage", memory, "MemoryAvailable", spare,
		"ProcessorLoad", load, "UpTime", milliseconds(ran), "SwapFilesInUse", false, "NumberOfProcessors", model.VMProcessors,
	}
}

// exchange returns the data exchange of a guest with Hyper-V (learn.microsoft.com, "Msvm_KvpExchangeComponent class").
func exchange(m *model.Model, v *model.VM) row {
	state, items := 2, []string(nil)
	switch {
	case v.Silent:
		state = 3
	case v.State == wmi.VMRunning && v.Guest == model.GuestRunning:
		system := "Windows Server 2022 Datacenter"
		if v.Linux {
			system = "Ubuntu"
		}
		items = []string{
			exchangeItem("FullyQualifiedDomainName", reportedName(m, v)),
			exchangeItem("NetworkAddressIPv4", v.Address+";127.0.0.1"),
			exchangeItem("NetworkAddressIPv6", "::1"),
			exchangeItem("OSName", system),
		}
	}
	return row{"SystemName", v.ID, "EnabledState", state, "GuestIntrinsicExchangeItems", items}
}

// reportedName returns the DNS name in the data exchange. In a guest cluster it is the name of the cluster (learn.microsoft.com,
// "Msvm_KvpExchangeDataItem class").
func reportedName(m *model.Model, v *model.VM) string {
	name := v.Computer
	for _, s := range v.Servers {
		if g := s.Clustered(); g != nil {
			name = g.Guests[0] + "-WSFC"
		}
	}
	if groups := m.GuestGroups(v.Name); len(groups) > 0 {
		name = groups[0].Name + "-WSFC"
	}
	return name + "." + model.Domain
}

// exchangeItem returns one item in the format of Hyper-V (learn.microsoft.com, "Getting the virtual system DNS name").
func exchangeItem(name, data string) string {
	var value strings.Builder
	_ = xml.EscapeText(&value, []byte(data)) // a strings.Builder never fails
	return `<INSTANCE CLASSNAME="Msvm_KvpExchangeDataItem"><PROPERTY NAME="Caption" PROPAGATED="true" TYPE="string"></PROPERTY>` +
		`<PROPERTY NAME="Data" TYPE="string"><VALUE>` + value.String() + `</VALUE></PROPERTY>` +
		`<PROPERTY NAME="Name" TYPE="string"><VALUE>` + name + `</VALUE></PROPERTY>` +
		`<PROPERTY NAME="Source" TYPE="uint16"><VALUE>2</VALUE></PROPERTY></INSTANCE>`
}

// foreignJobID returns the ID of a job that another program has started.
func foreignJobID(v *model.VM) string { return "F0" + v.ID[2:] }

// jobs returns the running and recent jobs of Hyper-V on a node.
func jobs(m *model.Model, node string) []row {
	rows := each(m.Jobs, func(j *model.Job) row {
		if j.Node != node {
			return nil
		}
		var description any
		if j.State == wmi.JobException {
			description = "Fehler beim Vorgang."
		}
		return row{"InstanceID", j.ID, "JobState", uint16(j.State), "ErrorCode", j.ErrorCode, "ErrorDescription", description}
	})
	return append(rows, each(m.VMs, func(v *model.VM) row {
		if v.Owner != node || !v.At.Job {
			return nil
		}
		return row{"InstanceID", foreignJobID(v), "JobState", uint16(wmi.JobRunning), "ErrorCode", 0, "ErrorDescription", nil}
	})...)
}

// migrations returns the running migrations of VMs and their storage (learn.microsoft.com, "Msvm_MigrationJob class").
func migrations(m *model.Model, node string) []row {
	var rows []row
	for _, v := range m.VMs {
		add := func(id string, percent uint16) {
			rows = append(rows, row{
				"InstanceID", id + v.ID[2:], "JobState", uint16(wmi.JobRunning), "VirtualSystemName", v.ID, "PercentComplete", percent,
			})
		}
		if v.Owner == node && v.At.Migration {
			add("F1", 40)
		}
		if percent, ok := m.Migrated(v); ok && v.Owner == node {
			add("F2", percent)
		}
	}
	return rows
}

// hypervMethods returns the methods for the VMs of a node.
func hypervMethods(node string) map[string]method {
	methods := map[string]method{}
	on := func(name, key string, do func(*model.Model, *model.VM, wsmanserver.Parameters) (uint32, *model.Job)) {
		methods[name] = func(m *model.Model, keys wsmanserver.Selectors, params wsmanserver.Parameters) (wsmanserver.Output, error) {
			id, _ := keys.Value(key)
			vms := slices.Concat(m.VMs, m.Copies)
			i := slices.IndexFunc(vms, func(v *model.VM) bool { return strings.EqualFold(v.ID, id) && v.Owner == node })
			if i < 0 {
				return wsmanserver.Output{}, wsmanserver.ErrUnknownInstance
			}
			m.Received(m.VM(vms[i].Name), name, "") // a command to a copy counts for its original
			code, job := do(m, vms[i], params)
			out := wsmanserver.Output{ReturnValue: code}
			if job != nil {
				out.Properties = []wsmanserver.Property{{Name: "Job", Value: reference("Msvm_ConcreteJob", "InstanceID", job.ID)}}
			}
			return out, nil
		}
	}
	on("Msvm_ComputerSystem.RequestStateChange", "Name", func(m *model.Model, v *model.VM, p wsmanserver.Parameters) (uint32, *model.Job) {
		const reset, invalidState = "11", 32775
		if p.String("RequestedState") != reset { // the product uses no other state
			return invalidState, nil
		}
		return m.Reset(v)
	})
	on("Msvm_ComputerSystem.InjectNonMaskableInterrupt", "Name",
		func(m *model.Model, v *model.VM, _ wsmanserver.Parameters) (uint32, *model.Job) {
			return m.InjectNMI(v)
		})
	on("Msvm_ShutdownComponent.InitiateReboot", "SystemName",
		func(m *model.Model, v *model.VM, _ wsmanserver.Parameters) (uint32, *model.Job) {
			return m.Reboot(v), nil
		})
	return methods
}
