package rules

import (
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
)

// lasts is a series that exists only from begin until end. labels are names and values, separated by spaces.
func lasts(begin, end time.Duration, value float64, metric, labels string) own {
	return own{series(metric, strings.Fields("cluster hv-cl1 "+labels)...): between(begin, end, value, math.NaN())}
}

// finding has a query of the alert's annotations find one series for each value of a label.
func (a alert) finding(metric, label string, values ...string) alert {
	if a.finds == nil {
		a.finds = map[string][]any{}
	}
	for _, v := range values {
		a.finds[metric] = append(a.finds[metric], struct{ Labels map[string]string }{map[string]string{"node": "HV1", label: v}})
	}
	return a
}

const layerInfo = "hypervigil_exporter_layer_info"

func layerStories() serial {
	const (
		m                 = time.Minute
		from, until, ever = m, 5 * m, time.Hour
		sql               = "vm SQL01 sql_instance MSSQLSERVER"
	)
	s := serial{step: 15 * time.Second}
	story := func(name string, says own, fires ...alert) {
		s.add(name, []string{
			"HyperVHostDown", "HyperVVMNotRunning", "HyperVVMRunsTwice", "WindowsMachineDown",
			"SQLServerDown", "SQLServerFaultUnknown", "HypervigilCollectorBlind", "HypervigilStormBrake",
		}, 7*m, says, fires...)
	}
	fails := func(until time.Duration, labels, reason string) own {
		return together(lasts(from, until, 1, "probe_failure_reason", labels+" reason "+reason), lasts(from, until, 0, "probe_collector_success", labels))
	}
	silent := func(until time.Duration) own {
		return together(fails(until, sql+" collector availability", "tcp_timeout"), fails(until, "vm SQL01 collector os", "tcp_timeout"))
	}
	on := func(node, state string, begin, end time.Duration) own {
		of := "vm SQL01 node " + node
		return together(lasts(begin, end, 1, "hyperv_vm_host_info", of), lasts(begin, end, 1, "hyperv_vm_state", of+" state "+state))
	}
	page := func(name, labels string) alert {
		return notice(name, "critical", from+m, until, strings.Fields("cluster hv-cl1 "+labels)...)
	}
	answers := lasts(0, ever, 1, "mssql_up", sql)
	host := lasts(0, ever, 1, layerInfo, "node HV1 address hv1.example runs_on host")
	hosted := together(host, lasts(0, ever, 1, layerInfo, "vm SQL01 vm_name Bob's runs_on host"))
	other := lasts(0, ever, 1, layerInfo, "vm SQL01 address sql01.example runs_on other")
	hostSilent := together(fails(until, "node HV1 collector host", "tcp_timeout"), fails(until, "node HV1 collector vms", "tcp_timeout"))
	hostDown := func() alert { return page("HyperVHostDown", "node HV1").finding(layerInfo, "address", "hv1.example") }
	machineDown := page("WindowsMachineDown", "vm SQL01").finding(layerInfo, "address", "sql01.example")
	off := page("HyperVVMNotRunning", "vm SQL01 node HV1").finding(layerInfo, "vm_name", "Bob's")
	announces := func(reason string) own {
		return lasts(0, ever, 1, "hypervigil_guest_in_transition", "vm SQL01 reason "+reason)
	}

	story("a VM is off", together(hosted, silent(until), on("HV1", "off", from, until)), off)
	story("it is saved", together(hosted, silent(until), on("HV1", "saved", from, until)), off)
	story("a backup saves it for half a minute", together(hosted, silent(from+m/2), on("HV1", "saved", from, from+m/2)))
	story("it runs on a host that is not listed", together(hosted, answers, on("HV1", "off", from, until)))
	brake := lasts(2*m, ever, 120, "hypervigil_storm_brake_timestamp_seconds", "")
	story("a host loses its power", together(hosted, hostSilent, silent(until), on("HV1", "running", 0, from), brake),
		hostDown().finding("vm:host_silent:probe", "vm", "SQL01"))
	story("only its management network fails", together(hosted, hostSilent, answers), hostDown())
	story("it starts the VM with a delay", together(hosted, hostSilent, on("HV1", "off", until, ever)),
		hostDown().finding("vm:host_silent:probe", "vm", "SQL01"))
	story("it does not explain a VM of another host",
		together(hosted, hostSilent, fails(until, sql+" collector availability", "tcp_timeout"), on("HV2", "running", 0, ever)),
		hostDown(), notice("SQLServerFaultUnknown", "warning", from+m, until, strings.Fields("cluster hv-cl1 "+sql)...))
	story("nor one that has vanished from another host",
		together(hosted, hostSilent, fails(until, sql+" collector availability", "tcp_timeout"), on("HV2", "running", 0, from)),
		hostDown(), notice("SQLServerFaultUnknown", "warning", from+m, until, strings.Fields("cluster hv-cl1 "+sql)...))
	story("a node of a cluster takes a VM on its local disk with it",
		together(lasts(0, ever, 1, layerInfo, "vm SQL01 runs_on host"), hostSilent, silent(until), on("HV1", "running", 0, from)),
		page("HyperVHostDown", "node HV1").finding("vm:host_silent:probe", "vm", "SQL01"))
	story("SQL Server runs on the host itself",
		together(host, hostSilent, lasts(0, ever, 1, layerInfo, "vm HV1 runs_on other"), fails(until, "vm HV1 collector os", "tcp_timeout")), hostDown())
	story("a node of a cluster is silent", together(hostSilent, lasts(from, until, 1, "wsfc_node_state", "node HV1 state down")))
	twice := together(hosted, answers, on("HV1", "running", 0, ever), on("HV2", "running", from, until))
	story("both copies run", twice,
		page("HyperVVMRunsTwice", "vm SQL01").finding(layerInfo, "vm_name", "Bob's").finding("hyperv_vm_host_info", "node", "HV1", "HV2"))
	story("the VM migrates", together(twice, lasts(from, until, 32774, "hyperv_vm_operational_status_code", "vm SQL01 node HV1 slot 1")))
	story("a machine loses its power", together(other, silent(until)), machineDown)
	story("a pending restart excuses nothing", together(other, silent(until), announces("pending_reboot")), machineDown)
	story("it restarts as planned", together(other, silent(until), announces("shutdown")))
	story("only its WinRM is silent", together(other, answers, fails(from+3*m/2, "vm SQL01 collector os", "tcp_timeout")))
	return s
}

var hostVolume = []string{"cluster", "hv-cl1", "node", "HV1", "volume", `D:\`}

// onHostVolume has the free space of 6000 GiB, in GiB.
func onHostVolume(free func(time.Duration) float64) own {
	return own{
		series("hyperv_host_volume_size_bytes", hostVolume...): is(6000 * gibibyte),
		series("hyperv_host_volume_free_bytes", hostVolume...): func(t time.Duration) float64 { return free(t) * gibibyte },
	}
}

func hostVolumeStories() serial {
	const m = time.Minute
	s := serial{step: m}
	watch := []string{"HyperVHostVolumeFull", "HyperVHostVolumeAlmostFull"}
	left := func(free float64) own { return onHostVolume(between(2*m, 25*m, free, 900)) }
	paused := func(from time.Duration) own {
		return together(lasts(0, 30*m, 1, "hyperv_vm_host_info", "vm SQL01 node HV1"),
			lasts(from, 25*m, 1, "ALERTS", "alertname SQLServerVMPaused vm SQL01 state critical"))
	}
	s.add("it is full, and a VM is paused later", watch, 30*m, together(left(1), paused(9*m)), notice(watch[0], "critical", 3*m, 25*m, hostVolume...))
	s.add("the VM is paused at once", watch, 30*m, together(left(1), paused(2*m)))
	s.add("4 % are left", watch, 30*m, left(240), notice(watch[1], "warning", 17*m, 25*m, hostVolume...))
	s.add("5 % are left", watch, 30*m, left(300))
	return s
}

func fillingHostVolumes() serial {
	const h = time.Hour
	s := serial{step: h}
	watch := []string{"HyperVHostVolumeFillsUp", "ClusterVolumeFillsUp"}
	loses := func(hourly float64) own {
		return onHostVolume(func(t time.Duration) float64 { return between(0, 9*h, 2900-hourly*t.Hours(), 5000)(t) })
	}
	s.add("it will be full tomorrow", watch, 14*h, loses(100), notice(watch[0], "warning", 7*h, 9*h, hostVolume...))
	s.add("it grows slowly", watch, 14*h, loses(10))
	return s
}

// startStories has a SQL Server without a host that refuses connections from the third minute on.
func startStories() serial {
	const m, sql = time.Minute, "vm SQL01 sql_instance MSSQLSERVER"
	s := serial{step: 15 * time.Second}
	watch := []string{"SQLServerDown", "SQLServerHung", "WindowsMachineDown"}
	refusal := series("probe_failure_reason", strings.Fields("cluster hv-cl1 collector availability reason tcp_refused "+sql)...)
	refuses := together(lasts(0, 9*m, 1, layerInfo, "vm SQL01 runs_on other"), lasts(0, m, 1, "mssql_up", sql), own{refusal: between(2*m, 4*m, 1, 0)})
	uptime := func(seconds float64) own { return lasts(2*m, 9*m, seconds, "hyperv_guest_uptime_seconds", "vm SQL01") }
	wasSilent := lasts(3*m/2, 2*m, 1, "probe_failure_reason", "vm SQL01 collector os reason tcp_timeout")
	s.add("Windows has just started", watch, 5*m, together(refuses, uptime(20)))
	s.add("it was silent, and has not been read since", watch, 5*m, together(refuses, wasSilent))
	s.add("it has run for a day", watch, 5*m, together(refuses, wasSilent, uptime(86400)), down("MSSQLSERVER", 2*m, 4*m))
	return s
}

func readinessStories() serial {
	const m, blocked = time.Minute, "vm SQL01 rung reset_vm guard G18 reason own_machine"
	s := serial{step: m}
	watch := []string{"HypervigilRescueNotReady"}
	refused := lasts(0, time.Hour, 1, "hypervigil_rescue_refused", blocked)
	s.add("Hypervigil runs in a clustered VM", watch, 12*m, refused, notice(watch[0], "warning", 10*m, 0, strings.Fields("cluster hv-cl1 "+blocked)...))
	s.add("its host is standalone", watch, 12*m, together(refused, lasts(0, time.Hour, 1, layerInfo, "vm SQL01 runs_on host")))
	return s
}

func TestStoriesWithoutACluster(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	for name, stories := range map[string]serial{
		"pages": layerStories(), "volumes": hostVolumeStories(), "trends": fillingHostVolumes(), "starts": startStories(),
		"readiness": readinessStories(),
	} {
		t.Run(name, stories.play)
	}
}

func TestTheCommandHasTheNameInHyperV(t *testing.T) {
	t.Parallel()
	got := layerStories().stories[0].fires[0].annotations()["description"]
	if want := ": Start-VM -Name 'Bob''s'"; !strings.HasSuffix(got, want) {
		t.Errorf("%q does not end with %q", got, want)
	}
}

var (
	clusterWord = regexp.MustCompile(`(?i).{0,30}(cluster|\broles?\b|\bnodes?\b|quorum|wsfc_|clussvc).{0,30}`)
	// layerChoice is the template "no cluster" with both of its texts.
	layerChoice = regexp.MustCompile("{{ if printf `last_over_time." + layerInfo + `.*? query }}(.*?){{ else }}.*?{{ end }}`)
	// notOurCluster matches the names of labels, flags, fields and links, the clusters of SQL Server and etcd, and what only the
	// collectors of a cluster read.
	notOurCluster = regexp.MustCompile("--cluster|cluster=|[(\\[]cluster, |`(exported_)?cluster`|`nodes\\[|\\]\\([^)]*\\)|" +
		"failover cluster instance|availability groups and their cluster|etcd has no quorum|the nodes and roles")
)

// TestNoClusterInTextsWithoutACluster reads the messages and runbooks of all alerts that a site without a cluster can get.
func TestNoClusterInTextsWithoutACluster(t *testing.T) {
	t.Parallel()
	names := Names(func(d Description) bool {
		ofGuestCluster := slices.Contains([]Subject{AboutAvailabilityGroup, AboutReplicas}, d.Subject) || d.Name == "GuestClusterDegraded"
		return !ofGuestCluster && !d.IsNotice() && (d.FiresOn(config.LayerHost) || d.FiresOn(config.LayerWindows))
	})
	alertNames := regexp.MustCompile(strings.Join(names, "|"))
	for _, name := range names {
		runbook, err := os.ReadFile("../docs/runbooks/" + name + ".md")
		if err != nil {
			t.Fatal(err)
		}
		text, rest, _ := strings.Cut(string(runbook), "\n## In a failover cluster\n")
		_, laterSections, _ := strings.Cut(rest, "\n## ")
		text += laterSections
		for key, annotation := range annotations() {
			if strings.HasPrefix(key, name+" ") {
				text += "\n" + action.ReplaceAllString(layerChoice.ReplaceAllString(annotation, "$1"), " ")
			}
		}
		text = alertNames.ReplaceAllString(notOurCluster.ReplaceAllString(text, " "), " ")
		for _, found := range clusterWord.FindAllString(text, -1) {
			t.Errorf("%s: %q", name, found)
		}
	}
}
