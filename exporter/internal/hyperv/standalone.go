package hyperv

import (
	"context"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/exporter/internal/probe"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// standaloneSource reads what matters only for VMs that no cluster keeps running.
type standaloneSource interface {
	StandaloneVMs(ctx context.Context) ([]wmi.VirtualMachine, error)
	Volumes(ctx context.Context) ([]wmi.Volume, error)
	AutomaticActions(ctx context.Context) (map[string]wmi.AutomaticActions, error)
}

// readVMs reads the VMs of the host, and finds those among them that have runs_on: host.
func readVMs(ctx context.Context, o Options) ([]wmi.VirtualMachine, error) {
	wanted := o.Cluster.VMsOn(config.LayerHost)
	if len(wanted) == 0 {
		return o.Source.VMStates(ctx)
	}
	vms, err := o.Source.StandaloneVMs(ctx)
	if err != nil {
		return nil, err
	}
	for _, vm := range wanted {
		o.Machines.Locate(vm, o.Node, vms)
	}
	return vms, nil
}

// hostedVMs returns the configured names of such VMs on this host, by ID in upper case.
func hostedVMs(o Options) map[string]string {
	names := map[string]string{}
	for _, vm := range o.Cluster.VMsOn(config.LayerHost) {
		id := o.Machines.IDOn(vm.Name, o.Node)
		if id != "" {
			names[id] = vm.Name
		}
	}
	return names
}

var volumesInfo = probe.Info{
	Name:       "volumes",
	Source:     "Win32_Volume",
	Permission: probe.RemoteWMI,
}

func volumesCollector(o Options, d probe.Descs) probe.Collector {
	size := d.New("hyperv_host_volume_size_bytes", "Size of a local volume of the host. Only with runs_on: host.", "volume")
	free := d.New("hyperv_host_volume_free_bytes", "Free space on a local volume of the host. Only with runs_on: host.", "volume")
	return probe.Collector{Info: volumesInfo, Collect: func(ctx context.Context, _ log.Logger) probe.Result {
		volumes, err := o.Source.Volumes(ctx)
		var s probe.Set
		for _, v := range volumes {
			s.Gauge(size, float64(v.Size), v.Path)
			s.Gauge(free, float64(v.Free), v.Path)
		}
		return probe.Result{Metrics: s, Err: err}
	}}
}

var automaticActionsInfo = probe.Info{
	Name:       "automatic_actions",
	Source:     "Msvm_VirtualSystemSettingData",
	Permission: probe.HyperV,
}

func automaticActionsCollector(o Options, d probe.Descs) probe.Collector {
	starts := d.New("hyperv_vm_starts_with_host",
		"1 if Hyper-V starts the VM with its host, always or if it ran before. Only for VMs with runs_on: host.", "vm")
	reverts := d.New("hyperv_vm_reverts_after_failure",
		"1 if Hyper-V reverts the VM to a checkpoint when its worker process fails. Only for VMs with runs_on: host.", "vm")
	return probe.Collector{Info: automaticActionsInfo, Collect: func(ctx context.Context, _ log.Logger) probe.Result {
		byID, err := o.Source.AutomaticActions(ctx)
		var s probe.Set
		for id, name := range hostedVMs(o) {
			actions := byID[id]
			if actions.StartsWithHost != nil {
				s.Bool(starts, *actions.StartsWithHost, name)
			}
			if actions.Reverts != nil {
				s.Bool(reverts, *actions.Reverts, name)
			}
		}
		return probe.Result{Metrics: s, Err: err}
	}}
}
