package hyperv

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-kit/log"
	"github.com/go-kit/log/level"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// vmStates lists the states of hyperv_vm_state.
var vmStates = []string{
	"unknown", "running", "off", "stopping", "saved", "paused", "starting", "reset",
	"saving", "pausing", "resuming", "fast_saved", "fast_saving", "critical", probe.Other,
}

// The states of Hyper-V's own range, on which no decision depends.
const (
	vmFirstVendorState wmi.VMState = 32768
	vmSaving           wmi.VMState = 32773
	vmPausing          wmi.VMState = 32776
	vmResuming         wmi.VMState = 32777
	vmFastSaved        wmi.VMState = 32779
	vmFastSaving       wmi.VMState = 32780
)

// vmState returns the label for Msvm_ComputerSystem.EnabledState (learn.microsoft.com, "Msvm_ComputerSystem class"). Microsoft's pages
// disagree about the numbers from 32781, so unclear ones count as critical.
func vmState(s wmi.VMState) string {
	switch s {
	case wmi.VMUnknown:
		return "unknown"
	case wmi.VMRunning:
		return "running"
	case wmi.VMOff:
		return "off"
	case wmi.VMStopping:
		return "stopping"
	case wmi.VMSaved:
		return "saved"
	case wmi.VMPaused:
		return "paused"
	case wmi.VMStarting:
		return "starting"
	case wmi.VMReset:
		return "reset"
	case vmSaving:
		return "saving"
	case vmPausing:
		return "pausing"
	case vmResuming:
		return "resuming"
	case vmFastSaved:
		return "fast_saved"
	case vmFastSaving:
		return "fast_saving"
	}
	if s >= vmFirstVendorState {
		return "critical"
	}
	return probe.Other
}

// heartbeats lists the states of hyperv_vm_heartbeat.
var heartbeats = []string{"ok", "error", "no_contact", "lost_communication", "absent", probe.Other}

func heartbeat(h wmi.Heartbeat) string {
	switch h {
	case wmi.HeartbeatOK:
		return "ok"
	case wmi.HeartbeatError:
		return "error"
	case wmi.HeartbeatNoContact:
		return "no_contact"
	case wmi.HeartbeatLostCommunication:
		return "lost_communication"
	case wmi.HeartbeatAbsent:
		return "absent"
	}
	return probe.Other
}

type vmDescs struct {
	state, stateCode, heartbeat, heartbeatCode            probe.Desc
	health, operational, application, uptime, stateChange probe.Desc
	memory, demand, paging, cpu, merge, present, host     probe.Desc
}

func newVMDescs(d probe.Descs) vmDescs {
	const codes = "0 unknown, 2 running, 3 off, 4 stopping, 6 saved, 9 paused, 10 starting, 11 reset, 32773 saving, 32776 pausing, " +
		"32777 resuming, 32779 fast_saved, 32780 fast_saving, any other from 32768 critical"
	vm := func(name, help string, more ...string) probe.Desc {
		return d.New(name, help, append([]string{"vm", "vm_id"}, more...)...)
	}
	return vmDescs{
		state:     vm("hyperv_vm_state", "1 for the current state of the VM. Only for configured VMs.", "state"),
		stateCode: vm("hyperv_vm_state_code", "State of the VM as a number: "+codes+"."),
		heartbeat: vm("hyperv_vm_heartbeat",
			"1 for the current heartbeat state of the guest. The state is absent if the VM is not running. A running VM without the heartbeat "+
				"service has no series. Only for configured VMs.",
			"state"),
		heartbeatCode: vm("hyperv_vm_heartbeat_code",
			"Heartbeat state of the guest as a number: 0 absent, 2 ok, 6 error, 12 no_contact, 13 lost_communication."),
		health: vm("hyperv_vm_health_state_code", "Health of the VM as a number: 5 ok, 20 major failure, 25 critical."),
		operational: vm("hyperv_vm_operational_status_code",
			"Operational status of the VM as numbers. Slot 0: 2 ok, 3 degraded, 5 predictive failure. Slot 1: 32768 to 32774 if a checkpoint, "+
				"merge, export or migration is running.",
			"slot"),
		application: vm("hyperv_vm_application_health_code",
			"Health reported by a clustered application in the guest: 2 ok, 32782 critical, 32896 not monitored. Only for configured VMs."),
		uptime: vm("hyperv_vm_uptime_seconds", "Time since the VM was started or reset. Only for configured VMs."),
		stateChange: vm("hyperv_vm_last_state_change_timestamp_seconds",
			"Unix time of the last state change of the VM. Only for configured VMs."),
		memory: vm("hyperv_vm_memory_assigned_bytes", "Memory assigned to the VM. Only for configured VMs."),
		cpu:    vm("hyperv_vm_cpu_ratio", "Used share of the VM's virtual processors, 0 to 1. Only for configured VMs."),
		demand: vm("hyperv_vm_memory_demand_ratio",
			"Memory demand of the VM relative to its assigned memory. If it is above 1, the VM has too little memory. Only for configured VMs "+
				"with dynamic memory."),
		paging: vm("hyperv_vm_smart_paging_active",
			"1 if the host has moved memory of the VM to a paging file, because it has too little memory. Only for configured VMs."),
		merge: vm("hyperv_vm_merge_running", "1 if virtual disks of the VM are being merged. Only for configured VMs."),
		host: d.New("hyperv_vm_host_info",
			"1 on the host that runs the VM, or ran it last. A replica that is off has no series. Only for VMs with runs_on: host.", "vm"),
		present: d.New("hyperv_host_vms", "VMs on the host, in any state."),
	}
}

// merging is the value of OperationalStatus while disks are being merged (learn.microsoft.com, "Msvm_ComputerSystem
// class").
const merging = 32772

var vmsInfo = probe.Info{
	Name:       "vms",
	Source:     "Msvm_ComputerSystem, Msvm_SummaryInformation, Msvm_VirtualSystemSettingData",
	Permission: probe.HyperV,
}

// vmsCollector reads the VMs of the host.
func vmsCollector(o Options, d probe.Descs, cpu *vmCPU) vmCollector {
	descs := newVMDescs(d)
	return vmCollector{info: vmsInfo, collect: func(ctx context.Context, l log.Logger, states *vmStatesOnce) probe.Result {
		var s probe.Set
		vms, err := states.read(ctx)
		if err != nil {
			return probe.Result{Metrics: s, Err: err}
		}
		level.Debug(l).Log("msg", "vms read", "count", len(vms))
		names := inventoryNames(ctx, l, o, machinesOf(vms))
		learnGUIDs(ctx, o, vms, names)
		vmMetrics(&s, descs, vms, names, cpu)
		for _, name := range hostedVMs(o) {
			s.Gauge(descs.host, 1, name)
		}
		return probe.Result{Metrics: s}
	}}
}

// learnGUIDs stores the BIOS GUIDs of the configured VMs, by which their guests are recognized. The GUIDs are part of the VMs'
// settings. That query gets only half of the time, so that it does not hold back the states. Its error is ignored here, because the
// collector settings reports it.
func learnGUIDs(ctx context.Context, o Options, vms []wmi.VirtualMachine, names map[string]string) {
	ctx, cancel := probe.Half(ctx)
	defer cancel()
	settings, _ := o.Source.RecentSettings(ctx, vms)
	guids := make(map[string]string, len(settings))
	for _, s := range settings {
		guids[strings.ToUpper(s.ID)] = s.BIOSGUID
	}
	for id, name := range names {
		if guid := guids[strings.ToUpper(id)]; guid != "" {
			o.Machines.SetGUID(name, o.Node, guid)
		}
	}
}

func machinesOf(vms []wmi.VirtualMachine) []machine {
	machines := make([]machine, len(vms))
	for i := range vms {
		machines[i] = machine{id: vms[i].ID, name: vms[i].Name}
	}
	return machines
}

// machine identifies a VM by its ID and name in Hyper-V.
type machine struct{ id, name string }

// inventoryNames maps the IDs of configured VMs to their configured names. It first asks the cluster for IDs that are not known yet.
// If several machines match one configured VM, all of them are left out.
func inventoryNames(ctx context.Context, l log.Logger, o Options, machines []machine) map[string]string {
	ctx, cancel := probe.Half(ctx)
	defer cancel()
	if err := o.Machines.Learn(ctx, o.Cluster, o.Source.ClusteredVMs); err != nil {
		level.Debug(l).Log("msg", "ids of vms not read", "err", err)
	}
	idsByName := matchConfiguredVMs(o, machines)
	names := make(map[string]string, len(idsByName))
	for name, ids := range idsByName {
		if len(ids) > 1 {
			level.Warn(l).Log("msg", "several vms with the same name on the host, all ignored", "vm", name)
			continue
		}
		names[ids[0]] = name
	}
	return names
}

// matchConfiguredVMs returns the IDs of the machines that match each configured VM, by configured name. A VM is matched by its ID. If that
// is not known yet, it is matched by its name in Hyper-V, which several machines can have.
func matchConfiguredVMs(o Options, machines []machine) map[string][]string {
	configured := hostedVMs(o) // by ID in upper case, or by name in lower case
	for _, vm := range o.Cluster.VMsOn(config.LayerCluster) {
		key := o.Machines.ID(vm.Name)
		if key == "" {
			key = strings.ToLower(vm.HyperVName())
		}
		configured[key] = vm.Name
	}
	idsByName := map[string][]string{}
	for _, m := range machines {
		name, ok := configured[strings.ToUpper(m.id)]
		if !ok {
			name, ok = configured[strings.ToLower(m.name)]
		}
		if ok && !slices.Contains(idsByName[name], m.id) {
			idsByName[name] = append(idsByName[name], m.id)
		}
	}
	return idsByName
}

// vmMetrics exports the VMs. names contains the configured names by ID. VMs that are not configured get only the numeric states.
func vmMetrics(s *probe.Set, d vmDescs, vms []wmi.VirtualMachine, names map[string]string, cpu *vmCPU) {
	s.Gauge(d.present, float64(len(vms)))
	for i := range vms {
		vm := &vms[i]
		labels, configured := vmLabels(names, vm.ID)
		s.Gauge(d.stateCode, float64(vm.State), labels...)
		if heartbeatKnown(vm) {
			s.Gauge(d.heartbeatCode, float64(vm.Heartbeat), labels...)
		}
		s.Gauge(d.health, float64(vm.HealthState), labels...)
		for slot, status := range vm.OperationalStatus {
			if slot > 1 { // the metric has only the slots 0 and 1
				break
			}
			s.Gauge(d.operational, float64(status), append(slices.Clip(labels), strconv.Itoa(slot))...)
		}
		if !configured {
			continue
		}
		s.States(d.state, vmStates, vmState(vm.State), labels...)
		if heartbeatKnown(vm) {
			s.States(d.heartbeat, heartbeats, heartbeat(vm.Heartbeat), labels...)
		}
		if vm.ApplicationHealth != 0 {
			s.Gauge(d.application, float64(vm.ApplicationHealth), labels...)
		}
		s.Seconds(d.uptime, vm.Uptime, labels...)
		s.Time(d.stateChange, vm.LastStateChange, labels...)
		s.Bool(d.merge, slices.Contains(vm.OperationalStatus, merging), labels...)
		if !summaryKnown(vm) {
			continue
		}
		s.Gauge(d.memory, float64(vm.MemoryUsage), labels...)
		if vm.MemoryAvailable != nil {
			s.Gauge(d.demand, 1-float64(*vm.MemoryAvailable)/100, labels...)
		}
		s.Bool(d.paging, vm.SmartPaging, labels...)
		s.Gauge(d.cpu, cpu.observe(vm, time.Now()), labels...)
	}
}
