package backfill

import (
	"math"
	"math/rand/v2"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/reporting/history"
)

const (
	mib = 1 << 20
	gib = 1 << 30
)

// maker collects series. Their values end close to those that the lab reports.
type maker struct {
	cluster string
	book    *history.Book
	random  *rand.Rand
	list    []series
}

func allSeries(spec model.Spec, book *history.Book) []series {
	m := &maker{cluster: spec.Cluster, book: book, random: rand.New(rand.NewPCG(1, 2))}
	var all []history.Span // of any SQL Server: they show when Hypervigil did not run
	vms := map[string]int{}
	for n, vm := range spec.VMs {
		vms[vm.Node]++
		for k, instance := range vm.Instances {
			all = book.Spans(history.Subject{Cluster: spec.Cluster, VM: vm.Name, Name: instance}, book.Since, book.Until)
			if len(all) == 0 {
				return nil
			}
			if m.sqlServer(vm.Name, instance, all); k == 0 {
				m.vm(vm.Name, n == 1, all)
			}
		}
	}
	if all == nil {
		return nil
	}
	for _, node := range spec.Nodes {
		add := m.adder(all, watched, "node", node)
		add("hyperv_host_cpu_run_ratio", func(t time.Time) float64 { return 0.12 + 0.3*m.load(t) })
		add("hyperv_host_memory_free_bytes", func(t time.Time) float64 { return (64 - 6*work(t)) * gib })
		add("hyperv_host_vms", func(time.Time) float64 { return float64(vms[node]) })
		add("hyperv_wmi_namespace_duration_seconds", func(t time.Time) float64 { return 0.05 + 0.04*m.load(t) })
	}
	m.adder(all, watched)("wsfc_volume_free_bytes", func(t time.Time) float64 { return (512 + 2*m.daysLeft(t)) * gib },
		"volume", `C:\ClusterStorage\Volume1`)
	return m.list
}

func (m *maker) sqlServer(vm, instance string, spans []history.Span) {
	add, batches := m.adder(spans, up, "vm", vm, "sql_instance", instance), 0.0
	add("mssql_connect_duration_seconds", func(t time.Time) float64 { return 0.008 + 0.007*m.load(t) }, "phase", "login")
	add("mssql_connect_duration_seconds", func(time.Time) float64 { return 0.001 }, "phase", "query")
	add("mssql_batch_requests_total", func(t time.Time) float64 {
		batches += math.Round((40 + 300*m.load(t)) * interval.Seconds())
		return batches
	})
	add("mssql_buffer_cache_hit_ratio", func(t time.Time) float64 { return 0.995 - 0.006*m.load(t) })
	add("mssql_database_file_used_bytes", func(t time.Time) float64 { return max(96-m.daysLeft(t), 0) * mib }, "database", "simulated")
	add("probe_collector_success", func(time.Time) float64 { return 1 }, "collector", "databases")
}

// vm adds the series of a whole VM. If it is filling, one of its volumes loses space every day.
func (m *maker) vm(name string, filling bool, spans []history.Span) {
	m.adder(spans, watched, "vm", name)("hyperv_vm_cpu_ratio", func(t time.Time) float64 { return 0.07 + 0.45*m.load(t) })
	add := m.adder(spans, up, "vm", name)
	add("hyperv_guest_memory_free_bytes", func(t time.Time) float64 { return (3 - work(t)) * gib })
	add("mssql_volume_free_bytes", func(t time.Time) float64 { return (512 + m.daysLeft(t)) * gib }, "volume", `D:\`)
	add("mssql_volume_free_bytes", func(t time.Time) float64 {
		if filling {
			return (128 + 9*m.daysLeft(t)) * gib
		}
		return (128 - 20*work(t)) * gib
	}, "volume", `E:\`)
}

// adder returns a function that adds a series with some labels in common.
func (m *maker) adder(spans []history.Span, exists func(history.State) bool, common ...string) func(string, func(time.Time) float64, ...string) {
	return func(name string, value func(time.Time) float64, own ...string) {
		all := append(append([]string{"__name__", name, "job", "simulated", "cluster", m.cluster}, common...), own...)
		m.list = append(m.list, series{labels.FromStrings(all...), spans, exists, value})
	}
}

func watched(s history.State) bool { return s != history.NotRunning && s != history.Unknown }

func up(s history.State) bool { return s == history.Up }

func (m *maker) daysLeft(t time.Time) float64 { return m.book.Until.Sub(t).Hours() / 24 }

// load is work with noise.
func (m *maker) load(t time.Time) float64 { return (work(t) + 0.05) * (0.6 + 0.8*m.random.Float64()) }

// work is 1 at noon of a working day in UTC, and 0 at night.
func work(t time.Time) float64 {
	t = t.UTC()
	level := max(0, math.Sin((t.Sub(t.Truncate(24*time.Hour)).Hours()-5)/14*math.Pi))
	if t.Weekday() == time.Saturday || t.Weekday() == time.Sunday {
		return level / 4
	}
	return level
}
