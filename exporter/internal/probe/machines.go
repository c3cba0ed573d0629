package probe

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
)

// Machines contains how the configured VMs of a cluster identify themselves. Neither names nor addresses do that: a copy or a replica has
// the same display name, and an address can lead to another machine tomorrow.
//
// The prober of the cluster reads the ID of a VM from the cluster's resources. The host of that VM reports its BIOS GUID, which the guest
// has as its product UUID. The guest reports its computer name, and SQL Server reports the computer on which it runs. A check passes while
// the value to compare with is not known.
//
// The zero value is ready to use, and safe for concurrent use. A nil *Machines knows nothing and stores nothing, but Inherit, IsGuest
// and IsServer must not be called on it.
type Machines struct {
	mu           sync.Mutex
	ids          map[string]string                // Hyper-V's IDs in upper case, by configured name
	guids        map[string]string                // BIOS GUIDs, by configured name
	computers    map[string]string                // computer names of the guests, by configured name
	wrongAddress map[string]bool                  // VMs whose guest.address leads to another machine
	homes        map[string]string                // the host that last ran a VM without a cluster, by configured name
	copies       map[string]map[string]hostedCopy // of such a VM, by configured name and host
	learntAt     time.Time                        // when Learn last got an answer

	reading singleflight.Group
}

// Inherit takes over what is known about a VM, whose configuration must not have changed.
func (m *Machines) Inherit(before *Machines, name string) {
	before.mu.Lock()
	defer before.mu.Unlock()
	m.mu.Lock()
	defer m.mu.Unlock()
	inherit(&m.ids, before.ids, name)
	inherit(&m.guids, before.guids, name)
	inherit(&m.computers, before.computers, name)
	inherit(&m.wrongAddress, before.wrongAddress, name)
	inherit(&m.homes, before.homes, name)
	for host, c := range before.copies[name] {
		m.copiesOf(name)[host] = c
	}
}

func inherit[V any](to *map[string]V, from map[string]V, name string) {
	if v, ok := from[name]; ok {
		if *to == nil {
			*to = map[string]V{}
		}
		(*to)[name] = v
	}
}

// Set stores the ID of a VM.
func (m *Machines) Set(name, id string) {
	if m == nil || id == "" {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ids == nil {
		m.ids = map[string]string{}
	}
	m.ids[name] = strings.ToUpper(id)
}

// ID returns the ID of a VM in upper case; empty if unknown.
func (m *Machines) ID(name string) string {
	if m == nil {
		return ""
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.ids[name]
}

// relearnInterval is how long Learn waits before it asks again for IDs that the cluster does not have. The query is expensive, because the
// cluster asks each of its resources.
const relearnInterval = 5 * time.Minute

// Learn reads the IDs from the cluster if some are unknown, unless it has done so within relearnInterval. The probes of hosts need this,
// because after a start or reload they may run before the probe of their cluster. Concurrent callers share one read.
func (m *Machines) Learn(ctx context.Context, cl *config.Cluster, read func(context.Context) ([]wmi.ClusteredVM, error)) error {
	if m == nil || m.nothingToLearn(cl) {
		return nil
	}
	_, err, _ := m.reading.Do("", func() (any, error) {
		vms, err := read(ctx)
		if err != nil {
			return nil, err
		}
		ids := make(map[string]string, len(vms))
		for _, vm := range vms {
			ids[strings.ToLower(vm.Group)] = vm.ID
		}
		for _, vm := range cl.VMsOn(config.LayerCluster) {
			m.Set(vm.Name, ids[strings.ToLower(vm.GroupName())])
		}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.learntAt = time.Now()
		return nil, nil
	})
	return err
}

// nothingToLearn reports whether all IDs are known, or the cluster was asked for them recently.
func (m *Machines) nothingToLearn(cl *config.Cluster) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	readLately := !m.learntAt.IsZero() && time.Since(m.learntAt) < relearnInterval
	return len(m.ids) >= len(cl.VMsOn(config.LayerCluster)) || readLately
}

// SetGUID stores the BIOS GUID that a host reports for a VM.
func (m *Machines) SetGUID(name, host, guid string) {
	if m == nil || guid == "" {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if copies := m.copies[name]; copies != nil {
		copies[host] = hostedCopy{id: copies[host].id, guid: strings.Clone(guid)}
		return
	}
	if m.guids == nil {
		m.guids = map[string]string{}
	}
	if m.guids[name] != guid {
		m.guids[name] = strings.Clone(guid) // a substring would keep the whole response in memory
	}
}

// IsGuest returns an error if a product UUID is not that of the VM.
func (m *Machines) IsGuest(name, productUUID string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	guid := m.guids[name]
	for _, c := range m.copies[name] { // a replica may have a GUID of its own
		if wmi.SameMachineID(c.guid, productUUID) {
			return nil
		}
		guid = max(guid, c.guid) // any one for the error, but always the same
	}
	if guid == "" || wmi.SameMachineID(guid, productUUID) {
		return nil
	}
	return fmt.Errorf("another machine answers instead of VM %s: its product UUID is %s, and Hyper-V's BIOSGUID of the VM is %s; "+
		"correct guest.address in hypervigil.yml or in DNS", name, productUUID, guid)
}

// Guest stores the result of a query to the guest of a VM. Without an error, it stores the computer name. If err says that another machine
// has answered, it marks the address of the VM as wrong until the next success. Any other error changes nothing.
func (m *Machines) Guest(name, computer string, err error) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.computers == nil {
		m.computers = map[string]string{}
	}
	if m.wrongAddress == nil {
		m.wrongAddress = map[string]bool{}
	}
	switch {
	case err == nil:
		if m.computers[name] != computer {
			m.computers[name] = strings.Clone(computer)
		}
		m.wrongAddress[name] = false
	case Reason(err) == dial.WrongMachine:
		m.wrongAddress[name] = true
	}
}

// IsServer returns an error if the SQL Server that has answered does not belong to the named VM. computers lists the computers on which
// the SQL Server can run. If the list is empty, the check passes. sameHost is true if the addresses of the SQL Server and of the guest
// have the same host.
func (m *Machines) IsServer(name string, computers []string, sameHost bool) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(computers) == 0 {
		return nil
	}
	runsOn := strings.Join(computers, ", ")
	// This comes before the comparison of names, because a copy of the VM has the same computer name.
	if m.wrongAddress[name] && sameHost {
		return fmt.Errorf("another SQL Server answers: it runs on %s, and guest.address of VM %s leads to another machine as well; %s",
			runsOn, name, correctAddress)
	}
	guestComputer := m.computers[name]
	runsOnGuest := slices.ContainsFunc(computers, func(c string) bool { return wmi.SameComputer(c, guestComputer) })
	if runsOnGuest {
		return nil
	}
	if guestComputer != "" {
		return fmt.Errorf("another SQL Server answers: it runs on %s, and VM %s is computer %s; %s", runsOn, name, guestComputer, correctAddress)
	}
	// The VM has not reported its computer name yet. Any computer that is not known as another VM may be this one.
	otherVMs := slices.Collect(maps.Values(m.computers))
	for _, c := range computers {
		isOtherVM := slices.ContainsFunc(otherVMs, func(other string) bool { return wmi.SameComputer(c, other) })
		if !isOtherVM {
			return nil
		}
	}
	return fmt.Errorf("another SQL Server answers: it runs on %s, which is another VM than %s; %s", runsOn, name, correctAddress)
}

const correctAddress = "correct the address in hypervigil.yml or in DNS"
