package wmi

import (
	"context"
	"fmt"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/wsman"
)

// GuestReport is what a guest reports about itself through Hyper-V's data exchange service. Anyone who controls the guest can write
// anything here.
type GuestReport struct {
	// On is whether the host has the service switched on for the VM.
	On        bool
	FQDN      string   // FullyQualifiedDomainName; in a node of a guest cluster it may be the cluster's own name
	OS        string   // OSName, such as "Windows Server 2022 Standard"
	Addresses []string // NetworkAddressIPv4 and NetworkAddressIPv6
}

// Empty reports whether the guest reported nothing.
func (r GuestReport) Empty() bool { return r.FQDN == "" && r.OS == "" && len(r.Addresses) == 0 }

// GuestReports reads what the guests of the host's VMs report, by the VM's id in capitals (learn.microsoft.com,
// "Msvm_KvpExchangeComponent class"). A guest that is off or has no integration services reports nothing.
func (h *Host) GuestReports(ctx context.Context) (map[string]GuestReport, error) {
	out := make(map[string]GuestReport)
	err := forEach(ctx, &h.machine, nsHyperV, "SELECT SystemName, EnabledState, GuestIntrinsicExchangeItems FROM Msvm_KvpExchangeComponent",
		func(f *fields) {
			const enabled = 2
			r := GuestReport{On: f.uint16("EnabledState") == enabled}
			// If the items cannot be read, only this guest's report is empty.
			if items, err := f.object.Objects("GuestIntrinsicExchangeItems"); err == nil {
				r.read(items)
			}
			out[strings.ToUpper(guid(f.mustText("SystemName")))] = r
		})
	if err != nil {
		return nil, fmt.Errorf("read what the guests of %s report: %w", h.name, err)
	}
	return out, nil
}

// read fills the report from the items. Each is an Msvm_KvpExchangeDataItem (learn.microsoft.com; its page lists the names).
func (r *GuestReport) read(items []*wsman.Object) {
	for _, item := range items {
		name, _, _ := item.Text("Name")
		data, _, _ := item.Text("Data")
		data = strings.Clone(strings.TrimSpace(data))
		switch name {
		case "FullyQualifiedDomainName":
			r.FQDN = data
		case "OSName":
			r.OS = data
		case "NetworkAddressIPv4", "NetworkAddressIPv6":
			for a := range strings.SplitSeq(data, ";") {
				a = strings.TrimSpace(a)
				if a != "" {
					r.Addresses = append(r.Addresses, a)
				}
			}
		}
	}
}

// HostName reads the name of the Hyper-V host, which Data Exchange writes into the guest's registry. It is empty if that service
// has never run. Hyper-V has kept the key of Virtual PC (learn.microsoft.com, "IVMGuestOS::GetParameter method").
func (g *Guest) HostName(ctx context.Context) (string, error) {
	return g.registryText(ctx, `SOFTWARE\Microsoft\Virtual Machine\Guest\Parameters`, "PhysicalHostName")
}
