package simulate

import (
	"bytes"
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/simulate/gateway"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
)

// variant is a configuration for schedules. In the lab, limits may be weaker than their defaults, so that guards with a long
// wait are reached as well.
type variant struct {
	name   string
	weight int
	// only are the schedules of a variant without a weight. Such a variant leaves the meaning of all other seeds as it is.
	only seeds
	// policy is the YAML of policy "standard"; by has the policies of single VMs.
	policy string
	// strict: no limit is weaker than its default, so that the policy is valid outside the lab. elsewhere: the cluster does
	// not identify itself as the lab.
	strict, elsewhere bool
	by                map[string]string
	never             string // receiver.never_touch
	window            string // the VM that has a change window
	houses            string // the VM that the receiver itself runs in
	// controlled are VMs whose SQL Servers belong to a guest cluster or an availability group.
	controlled map[string]evidence.Login
	// groups are availability groups of SQL Servers in the guests.
	groups []model.AvailabilityGroup
	// recovery are the recovery actions of SQL Server's services, by VM.
	recovery map[string]wmi.Recovery
	// watched: the cluster monitors the guests' heartbeats. slow: the cluster takes longer to recover from a lost node than
	// the receiver waits by default.
	watched, slow bool
	// failback: the cluster moves a group back to its preferred owner once that node is up again.
	failback bool
	// protected: the cluster itself moves a VM whose host has lost the VMs' network (Protected Network).
	protected bool
	// stealth: the port of a stopped SQL Server does not answer, because of the Windows firewall's stealth mode.
	stealth bool
	// manual: services that depend on SQL Server do not start with the guest.
	manual bool
	// balanced: the cluster balances its load continuously; climbing: actions fail more often for a reason that leads to the next
	// one.
	balanced, climbing bool
	// patient: the exporter waits longer for a login than usual, because some SQL Servers need that.
	patient bool
	// served: some VMs have other Windows services, and most stories are about them.
	served bool
	// coarse: the first action for a crash or a hang restarts the whole VM.
	coarse bool
	prone  []string // the faults of every other story
	// unlisted: the replicated VM has its other copy on a host that hypervigil.yml lacks.
	unlisted bool
	// mixed: a cluster has a VM on a node's own disk, and its entry also lists a physical server.
	mixed  bool
	runsOn config.Layer // see on
}

// The limits of most variants.
const (
	soon  = "cool_down: 0s, settle: 0s, hold: 3s"
	often = soon + ", actions_per_24h: 20"
)

// variants lists all variants. The list is made only once, and must not be changed.
var variants = sync.OnceValue(newVariants)

func newVariants() []variant {
	quick := "mode: act, internal_level: 4, rungs: {live_migrate: act}, " +
		"limits: {" + often + ", moves_per_6h: 3, service_restarts_per_hour: %d}"
	three := fmt.Sprintf(quick, 3)
	dying := []string{model.GuestCrash, model.GuestHang}
	cut := []string{model.LANBoard}
	return []variant{
		{name: "default limits", weight: 1, policy: "mode: act, internal_level: 5", strict: true},
		{name: "another cluster than the lab", weight: 1, policy: "mode: act", strict: true, elsewhere: true},
		{name: "weaker limits elsewhere", weight: 1, policy: three, elsewhere: true},
		{name: "quick", weight: 6, policy: three},
		{name: "firewalls in stealth mode", weight: 2, policy: three, stealth: true, patient: true},
		{name: "many restarts allowed", weight: 1, policy: fmt.Sprintf(quick, 20)},
		{name: "one restart an hour", weight: 2, policy: fmt.Sprintf(quick, 1)},
		{
			name: "short cool-down", weight: 2,
			policy: "mode: act, limits: {cool_down: 90s, settle: 0s, hold: 3s, actions_per_24h: 20, service_restarts_per_hour: 20}",
		},
		{name: "old alerts are proposed soon", weight: 1, policy: "mode: act, limits: {cool_down: 0s, settle: 45s, hold: 3s, max_age: 45s}"},
		{name: "clean stops are healed", weight: 1, policy: "mode: act, clean_stop: {heal_after: 20s}, limits: {" + soon + "}"},
		{
			name: "the cluster balances its load", weight: 1, policy: three, balanced: true,
			prone: []string{model.HostStarved, model.GuestStarved},
		},
		{name: "a slow cluster", weight: 1, policy: three, slow: true},
		{name: "the cluster protects the guests' network", weight: 1, policy: three, protected: true, prone: cut},
		{name: "the cluster takes groups back", weight: 1, policy: three, failback: true, prone: cut},
		{name: "the cluster watches the guests", weight: 1, policy: three, watched: true},
		{
			name: "virtual machines only", weight: 4, coarse: true, manual: true, prone: dying,
			policy: "mode: act, ladders: {service: [reset_vm], hang: [reset_vm], guest: [nmi_restart, reset_vm]}, " +
				"limits: {vm_restarts_per_6h: 5, " + often + "}",
		},
		{
			name: "the remedy of 2010", weight: 3, coarse: true, prone: dying,
			policy: "mode: act, rungs: {white_paper: act}, ladders: {service: [white_paper], hang: [white_paper], guest: [white_paper]}, " +
				"limits: {vm_restarts_per_6h: 4, moves_per_6h: 3, " + often + "}",
		},
		{
			// The second action of each list follows only if the first one failed because of the node.
			name: "from rung to rung", weight: 5, coarse: true, climbing: true,
			policy: "mode: act, internal_level: 5, rungs: {move_shutdown: act, move_turn_off: act}, " +
				"ladders: {service: [shutdown_restart, move_shutdown], hang: [shutdown_restart, move_shutdown], " +
				"guest: [reset_vm, move_turn_off], internal: [shutdown_restart]}, " +
				"limits: {vm_restarts_per_6h: 5, moves_per_6h: 3, " + often + "}",
		},
		{
			name: "saved and moved", weight: 2, prone: cut,
			policy: "mode: act, rungs: {move_save: act}, ladders: {network: [move_save]}, limits: {moves_per_6h: 3, " + often + "}",
			by: map[string]string{
				"SQL02": "mode: act, rungs: {move_turn_off: act}, ladders: {network: [move_turn_off]}, limits: {" + soon + "}",
			},
		},
		{
			name: "two rungs", weight: 1,
			policy: "mode: act, ladders: {service: [restart_service, reset_vm], hang: [restart_service, reset_vm]}, limits: {" + soon + "}",
		},
		{name: "a change window", weight: 1, policy: three, window: "SQL01"},
		{
			name: "modes", weight: 2, policy: "mode: act, limits: {" + soon + "}", never: "hv-lab/SQL04",
			by: map[string]string{"SQL01": "mode: observe, limits: {hold: 3s}", "SQL02": "mode: propose, limits: {hold: 3s}"},
		},
		{name: "proposed", weight: 2, policy: "mode: propose, internal_level: 3, limits: {" + often + ", service_restarts_per_hour: 1}"},
		{
			name: "other controllers", weight: 1, policy: three,
			controlled: map[string]evidence.Login{"SQL01": {Clustered: true}, "SQL02": {Hadr: true}}, houses: "SQL04",
		},
		{
			name: "availability groups", weight: 2,
			policy: "mode: act, start_replicas: true, internal_level: 5, ladders: {service: [restart_service, reset_vm]}, " +
				"limits: {vm_restarts_per_6h: 5, " + often + "}",
			groups: []model.AvailabilityGroup{
				{Name: "AG1", Replicas: []string{"SQL01/MSSQLSERVER", "SQL02/MSSQLSERVER"}, Automatic: true},
				{Name: "AG2", Replicas: []string{"SQL03/REPORTING", "SQL04/MSSQLSERVER"}},
			},
		},
		{
			name: guestsRecover, weight: 1, policy: three,
			recovery: map[string]wmi.Recovery{
				"SQL01": model.Recovering(time.Minute, wmi.RecoverRestart, wmi.RecoverReboot),
				"SQL02": model.Recovering(time.Minute, wmi.RecoverRestart),
				"SQL03": model.Recovering(time.Minute, wmi.RecoverReboot),
			},
		},
		{
			name: windowsFirst, weight: 2, policy: three, prone: []string{model.ServiceCrash},
			recovery: map[string]wmi.Recovery{
				"SQL01": model.Recovering(time.Second, wmi.RecoverRestart, wmi.RecoverRestart, wmi.RecoverNothing),
				"SQL02": model.Recovering(time.Second, wmi.RecoverRestart, wmi.RecoverNothing),
				"SQL03": model.Recovering(time.Second, wmi.RecoverRestart),
			},
		},
		{
			name: "services", weight: 3, served: true,
			policy: "mode: act, ladders: {service: [restart_service, reset_vm], hang: [restart_service, reset_vm]}, " +
				"limits: {" + often + ", service_restarts_per_hour: 2}",
		},
		{name: servicesByDefault, weight: 2, served: true, policy: "mode: act", strict: true},
		{
			name: "services under other policies", weight: 1, served: true, stealth: true,
			policy:   "mode: act, clean_stop: {heal_after: 20s}, limits: {cool_down: 90s, settle: 0s, hold: 3s}",
			by:       map[string]string{"SQL02": "mode: propose, limits: {" + soon + "}"},
			recovery: map[string]wmi.Recovery{"DC01": model.Recovering(time.Second, wmi.RecoverRestart, wmi.RecoverNothing)},
		},
		{name: "all layers in one entry", weight: 5, policy: three, mixed: true},
		{name: "a replica on a host that is not listed", only: unlistedSeeds, policy: three, unlisted: true},
		{
			name: "modes by fault class", only: limitedSeeds,
			policy: three + ", at_most: {hang: propose, guest: observe, network: propose, resource: observe}",
			by: map[string]string{
				"SQL02": three + ", at_most: {service: propose, guest: propose, internal: observe}",
				"SQL03": "mode: propose, rungs: {restart_service: act}, at_most: {service: observe, guest: act}, limits: {" + often + "}",
			},
		},
		{
			name: "modes by fault class of services", only: limitedServiceSeeds, served: true,
			policy: three + ", at_most: {windows_service: propose, windows_service_hang: observe}",
		},
	}
}

// servicesByDefault is the variant with other Windows services and the default limits.
const servicesByDefault = "services with default limits"

// guestsRecover is the variant with recovery actions for a failed SQL Server service in the guests.
const guestsRecover = "guests that recover by themselves"

// windowsFirst is the variant in which Windows restarts a crashed SQL Server after a second, as the manual recommends: twice on SQL01, once
// on SQL02, without a limit on SQL03.
const windowsFirst = "Windows restarts SQL Server"

// spared reports whether a VM is on the never-touch list (G18). The receiver's own VM is spared what needs more than Windows.
func (r *run) spared(vm string, needs config.Layer) bool {
	ownMachine := vm == r.variant.houses && needs.Has(config.LayerHost)
	return ownMachine || r.Config.NeverTouch(r.spec.Cluster, r.Config.VirtualMachine(r.spec.Cluster, vm))
}

// onlyObserves reports whether nothing may be sent under the variant: its limits are valid in the lab only, and the cluster
// is not the lab.
func (v variant) onlyObserves() bool { return v.elsewhere && !v.strict }

// The world of each schedule is created at start, and the schedule begins at epoch, after the warm-up.
var (
	start = time.Date(2026, 11, 23, 8, 0, 0, 0, time.UTC)
	epoch = start.Add(warmUp)
)

// The change window of the variants that have one, on the day of start.
var (
	windowFrom = start.Add(2 * time.Minute)
	windowTo   = start.Add(3 * time.Minute)
)

// warmUp is how long a healthy cluster runs before a schedule begins: for the hold-off, three samples and the verification of
// all names.
const warmUp = 75 * time.Second

// settings is the variant's hypervigil.yml.
func (v variant) settings(spec model.Spec) (*config.Config, error) {
	var b bytes.Buffer
	fmt.Fprintf(&b, "credentials:\n  c: {username: u, password_env: HYPERVIGIL_SIMULATED_PASSWORD, scheme: basic}\nclusters:\n")
	fmt.Fprintf(&b, "  - name: %s\n    runs_on: %s\n    reader: c\n    guest_operator: c\n", spec.Cluster, spec.RunsOn)
	if len(spec.Nodes) > 0 {
		b.WriteString("    operator: c\n    nodes:\n")
	}
	for i, n := range spec.Nodes {
		fmt.Fprintf(&b, "      - {name: %s, addresses: [127.0.0.%d]}\n", n, i+1)
	}
	fmt.Fprintf(&b, "    virtual_machines:\n")
	for i, vm := range spec.VMs {
		if len(vm.Instances)+len(vm.Services) == 0 {
			continue
		}
		policy := config.StandardPolicy
		if _, own := v.by[vm.Name]; own {
			policy = vm.Name
		}
		fmt.Fprintf(&b, "      - name: %s\n        runs_on: %s\n        group: %q\n", vm.Name, cmp.Or(vm.RunsOn, spec.RunsOn), vm.Group)
		fmt.Fprintf(&b, "        guest: {address: 127.0.1.%d}\n        policy: %s\n        services: [", i+1, policy)
		for _, name := range vm.Services {
			times := "" // the default
			if name == web && len(vm.Instances) > 0 {
				times = ", hang_timeout: 30s"
			}
			fmt.Fprintf(&b, "{name: %s, check: %q%s}, ", name, checkOf(name, fmt.Sprintf("127.0.1.%d", i+1)), times)
		}
		b.WriteString("]\n        sql_servers:\n")
		for n, q := range vm.Instances {
			fmt.Fprintf(&b, "          - {instance: %s, address: \"127.0.1.%d:%d\", credential: c, encrypt: strict}\n", q, i+1, 1433+n)
		}
	}
	if v.patient {
		fmt.Fprintf(&b, "exporter: {modules: {mssql_availability: {timeout: %s}}}\n", gateway.LoginTakes+time.Second)
	}
	b.WriteString(`receiver:
  ledger: {path: ledger.db}
  webhook: {token_env: HYPERVIGIL_SIMULATED_TOKEN}
  alertmanagers: [http://127.0.0.1:9093, http://127.0.0.2:9093]
  controls: ["tcp://127.0.2.1:53", "tcp://127.0.2.2:443"]
  approvers: [{name: ada, token_env: HYPERVIGIL_SIMULATED_APPROVAL}, {name: bob, token_env: HYPERVIGIL_SIMULATED_SECOND}]
  sample_interval: 30s
`)
	if v.window != "" {
		fmt.Fprintf(&b, "  change_windows: [{name: patching, cluster: %s, virtual_machine: %s, "+
			"time_intervals: [{times: [{start_time: %q, end_time: %q}]}]}]\n",
			spec.Cluster, v.window, windowFrom.Format("15:04"), windowTo.Format("15:04"))
	}
	fmt.Fprintf(&b, "  never_touch: [%s]\n  policies:\n    %s: {%s}\n", v.never, config.StandardPolicy, v.policy)
	for _, vm := range spec.VMs {
		if own, ok := v.by[vm.Name]; ok {
			fmt.Fprintf(&b, "    %s: {%s}\n", vm.Name, own)
		}
	}
	cfg, err := config.Parse("simulated.yml", b.Bytes())
	if err != nil {
		return nil, fmt.Errorf("configuration of variant %q: %w", v.name, err)
	}
	return cfg, nil
}

// base is a variant's receiver after a quiet warm-up, where each schedule of the variant begins. All schedules share its
// state, because Step never modifies what it is given.
type base struct {
	variant variant
	spec    model.Spec
	config  *config.Config
	warm    incident.State
	due     time.Time // when the receiver wakes next
	records disk
	begins  time.Time // of a world without a receiver; zero: start
}

type bases struct {
	list []base // in a cluster
	// lower are those of the other layers. Each is made when a schedule first needs it.
	lower map[config.Layer][]func() (base, error)
	only  Invariant // see Options
}

// newBases prepares a running receiver for each variant.
func newBases() (*bases, error) {
	b := &bases{lower: map[config.Layer][]func() (base, error){}}
	for _, v := range variants() {
		warm, err := v.warm()
		if err != nil {
			return nil, err
		}
		b.list = append(b.list, warm)
		for _, layer := range []config.Layer{config.LayerHost, config.LayerWindows} {
			b.lower[layer] = append(b.lower[layer], sync.OnceValues(v.on(layer).warm))
		}
	}
	return b, nil
}

// of is where a schedule begins.
func (b *bases) of(s Schedule) base {
	if s.RunsOn.Has(config.LayerCluster) {
		return b.list[s.Variant]
	}
	warm, err := b.lower[s.RunsOn][s.Variant]()
	if err != nil {
		panic("simulated world: " + err.Error()) // our own variants, so this is a bug
	}
	return warm
}

// warm runs the receiver with a healthy cluster under the variant.
func (v variant) warm() (base, error) {
	spec := model.Default(model.Quick())
	spec.CheckHeartbeat = v.watched
	spec.ProtectedNetwork = v.protected
	spec.AvailabilityGroups = v.groups
	spec.Failback = v.failback
	spec.Stealth = v.stealth
	if v.served {
		spec = withServices(spec)
	}
	for n := range spec.VMs {
		spec.VMs[n].Recovery = v.recovery[spec.VMs[n].Name]
	}
	if v.slow {
		spec.Profile.HeartbeatThreshold = 20
		spec.Profile.Resiliency = 6 * time.Minute
		spec.Profile.Failover = 30 * time.Second
	}
	if v.balanced {
		spec.Era.Balancing = 30 * time.Minute
	}
	return v.warmOn(v.place(spec))
}

// warmOn runs the receiver with the given healthy cluster under the variant.
func (v variant) warmOn(spec model.Spec) (base, error) {
	cfg, err := v.settings(spec)
	if err != nil {
		return base{}, err
	}
	w, err := newRun(base{variant: v, spec: spec, config: cfg}, Schedule{}, nil)
	if err != nil {
		return base{}, err
	}
	w.boot()
	w.run(epoch)
	if w.reading() {
		return base{}, fmt.Errorf("variant %q: a reading is in progress when the schedules begin; choose another warmUp", v.name)
	}
	if missing := w.state.Ready(w.now); len(missing) > 0 || len(w.result.violations) > 0 {
		return base{}, fmt.Errorf("variant %q: not ready after a quiet warm-up: %v %v", v.name, missing, w.result.violations)
	}
	return base{variant: v, spec: spec, config: cfg, warm: w.state, due: w.wake, records: w.disk}, nil
}

// reading reports whether the receiver waits for an answer.
func (r *run) reading() bool {
	for _, h := range r.queue {
		if h.life != 0 {
			return true
		}
	}
	return false
}
