package config

import "slices"

// FaultClasses lists the fault classes. If a VM has several faults, the first class in this list takes precedence, because it explains the
// others.
func FaultClasses() []string {
	return []string{
		"host", "storage", "network", "guest", "resource", "hang", "internal", "service", "database",
		WindowsServiceHang, WindowsService,
	}
}

// The fault classes of the services that a VM lists beside its SQL Servers. They come last: a fault of SQL Server explains theirs, never
// the other way round.
const (
	WindowsService     = "windows_service"      // its process has ended, or nothing listens on its port
	WindowsServiceHang = "windows_service_hang" // it is running, but its check gets no answer or an error
)

// defaultLadders lists the rungs for each fault class unless a policy has others. A class without a ladder is only reported.
func defaultLadders() map[string][]string {
	return map[string][]string{
		"service": {RungRestartService},
		"hang":    {RungRestartService},
		"guest":   {RungResetVM},
		"network": {RungLiveMigrate},
		"host":    {RungStartGroup},
		// Only proposed unless Rungs lists it.
		"resource": {RungLiveMigrate},
		// Used only if InternalLevel is set.
		"internal": {RungRestartService},

		WindowsService:     {RungRestartService},
		WindowsServiceHang: {RungRestartService},
	}
}

// The rungs, as written in ladders and Policy.Rungs.
const (
	RungRestartService  = "restart_service"
	RungShutdownRestart = "shutdown_restart"
	RungNMIRestart      = "nmi_restart"
	RungResetVM         = "reset_vm"
	RungLiveMigrate     = "live_migrate"
	RungMoveSave        = "move_save"
	RungMoveShutdown    = "move_shutdown"
	RungMoveTurnOff     = "move_turn_off"
	RungWhitePaper      = "white_paper"
	RungStartGroup      = "start_group"
)

// RungKind is what a rung acts on. It decides which evidence the rung needs (guard G24): a restart of the VM needs evidence that the
// guest is at fault, a move needs evidence that the host is.
type RungKind string

// The kinds.
const (
	OnService RungKind = "service" // a service in a guest that responds
	OnVM      RungKind = "vm"      // restarts or starts the VM on its host
	OnNode    RungKind = "node"    // moves the VM to another node
)

// RungKinds lists every kind.
func RungKinds() []RungKind { return []RungKind{OnService, OnVM, OnNode} }

// Rung holds the properties of a rung that ladders depend on. Its commands are in internal/recovery/remedy.
type Rung struct {
	Name string
	Kind RungKind
	// Layer is what a machine must have for the rung.
	Layer Layer
	// Also is the second kind of a rung that does two things; empty for all others. Such a rung counts against both budgets.
	Also RungKind
	// Faults are the fault classes whose ladders may contain the rung. For other classes it would not help or would do harm.
	Faults []string
	// After are the fault classes in whose ladders the rung must not be the first: only an earlier rung that failed is evidence that
	// the host, and not the guest, is at fault (guard G24).
	After []string
	// Named rungs are only proposed unless the rungs of a policy list them (guard G23).
	Named bool
	// Gentle rungs end no SQL Server and no guest, so they need no approval that a policy could waive (guards G32 and G36).
	Gentle bool
}

// whyNotFor returns the reason why a ladder of this fault class must not contain the rung. Call it only for a class that is not in
// r.Faults. The first case that matches gives the reason, so each case relies on those above it.
func (r Rung) whyNotFor(fault string) string {
	movesVM := r.Kind == OnNode
	onlyMovesVM := movesVM && r.Also == "" // white_paper also restarts the VM, so the reasons against a restart apply to it
	switch {
	case fault == WindowsService, fault == WindowsServiceHang:
		return "a VM is never interrupted for a service other than SQL Server"
	case movesVM && fault == "host":
		return "the cluster itself moves VMs off a node that is down"
	case fault == "resource":
		return "SQL Server still works, and only a live migration moves it without an interruption"
	case movesVM && r.Name == RungLiveMigrate:
		return "a live migration moves the guest with its fault"
	case onlyMovesVM:
		return "the guest is at fault, and a move needs evidence against the host"
	case r.Kind == OnService:
		return "the fault is outside SQL Server, so restarting its service does not help"
	case r.Name == RungStartGroup:
		return "the clustered role is already online"
	}
	// All remaining rungs restart the VM.
	switch fault {
	case "host":
		return "a VM cannot be restarted on a node that is down"
	case "network":
		return "the guest is healthy, and restarting it does not repair the network"
	case "guest":
		return "a guest that does not respond cannot shut down by itself"
	case "internal":
		return "SQL Server still responds, so a clean restart of its service or of the guest is enough"
	}
	// This reason is for nmi_restart in the ladder of the class service.
	return "the guest responds, and a kernel dump does not show what is wrong with SQL Server"
}

// knownRungs lists every rung with its properties. It is never modified.
var knownRungs = []Rung{
	{
		Name: RungRestartService, Kind: OnService, Layer: LayerWindows,
		Faults: []string{"service", "hang", "internal", WindowsService, WindowsServiceHang},
	},
	{Name: RungShutdownRestart, Kind: OnVM, Layer: LayerHost, Faults: []string{"service", "hang", "internal"}},
	{Name: RungNMIRestart, Kind: OnVM, Layer: LayerHost, Faults: []string{"hang", "guest"}},
	{Name: RungResetVM, Kind: OnVM, Layer: LayerHost, Faults: []string{"service", "hang", "guest"}},
	{Name: RungLiveMigrate, Kind: OnNode, Layer: LayerCluster, Faults: []string{"resource", "network"}, Named: true, Gentle: true},
	{Name: RungMoveSave, Kind: OnNode, Layer: LayerCluster, Faults: []string{"network"}, Named: true, Gentle: true},
	{
		Name: RungMoveShutdown, Kind: OnNode, Layer: LayerCluster, Faults: []string{"network", "guest", "hang", "service"}, Named: true,
		After: []string{"guest", "hang", "service"},
	},
	{
		Name: RungMoveTurnOff, Kind: OnNode, Layer: LayerCluster, Faults: []string{"network", "guest", "hang", "service"}, Named: true,
		After: []string{"guest", "hang", "service"},
	},
	{Name: RungWhitePaper, Kind: OnNode, Layer: LayerCluster, Also: OnVM, Faults: []string{"service", "hang", "guest"}, Named: true},
	{Name: RungStartGroup, Kind: OnVM, Layer: LayerCluster, Faults: []string{"host"}, Gentle: true},
}

// KnownRungs lists every rung. Callers must not modify the slices inside.
func KnownRungs() []Rung { return slices.Clone(knownRungs) }

// Acts reports whether the given kind is the rung's first or second kind.
func (r Rung) Acts(on RungKind) bool { return r.Kind == on || r.Also == on }

// RungNamed returns the rung of that name; ok is false if there is none.
func RungNamed(name string) (r Rung, ok bool) {
	// Called many times for each decision, so it copies only the result.
	for n := range knownRungs {
		if knownRungs[n].Name == name {
			return knownRungs[n], true
		}
	}
	return Rung{}, false
}

// Rungs lists every rung's name.
func Rungs() []string {
	var names []string
	for _, r := range knownRungs {
		names = append(names, r.Name)
	}
	return names
}

// rungsFor lists the rungs that a ladder of this fault class may contain.
func rungsFor(fault string) []string {
	var names []string
	for _, r := range knownRungs {
		if slices.Contains(r.Faults, fault) {
			names = append(names, r.Name)
		}
	}
	return names
}

// mustNotBeFirst reports whether a rung must not be the first in the ladder of a fault class.
func mustNotBeFirst(rung, fault string) bool {
	r, ok := RungNamed(rung)
	return ok && slices.Contains(r.After, fault)
}
