package rules

import (
	"maps"
	"math"
	"testing"
	"time"
)

// serial is a series of stories that are played with only their own alerts, at their own step.
type serial struct {
	step    time.Duration
	stories []scenario
}

// timing scrapes and evaluates everything once in a step.
func (s serial) timing() Timing {
	return Timing{SQL: s.step, Host: s.step, Guest: s.step, Self: s.step, Evaluation: s.step, TellEvaluation: s.step}
}

// add adds a story in which one target reports everything.
func (s *serial) add(name string, watch []string, end time.Duration, says own, fires ...alert) {
	w := &fakeCluster{asked: []target{storyTarget("story", s.step, says)}}
	s.stories = append(s.stories, scenario{name: name, cluster: w, end: end, fires: fires, watch: watch})
}

func (s serial) play(t *testing.T) {
	t.Helper()
	for _, r := range releases() {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			play(t, r, only(t, Standard, s.stories[0].watch), s.timing(), s.stories)
		})
	}
}

// serials lists all of them.
func serials() []serial {
	return []serial{
		fullVolumes(), fillingVolumes(), groupStories(), partStories(), varietyStories(), standaloneStories(), deliveryStories(), accessStories(),
		stormStories(), layerStories(), hostVolumeStories(), fillingHostVolumes(),
		groupBackupStories(), slowReplicaStories(), lostVolumeStories(), hiddenStories(), loginStories(), unlistedStates(),
	}
}

// together joins metrics. Of the same series, the last one counts.
func together(all ...own) own {
	o := own{}
	for _, part := range all {
		maps.Copy(o, part)
	}
	return o
}

const gibibyte = 1 << 30

var volume1 = []string{"cluster", "hv-cl1", "volume", `C:\ClusterStorage\Volume1`}

// sharedVolume has a size and free space in GiB.
func sharedVolume(size float64, free func(time.Duration) float64) own {
	return own{
		series("wsfc_volume_size_bytes", volume1...): is(size * gibibyte),
		series("wsfc_volume_free_bytes", volume1...): func(t time.Duration) float64 { return free(t) * gibibyte },
	}
}

func fullVolumes() serial {
	const m = time.Minute
	s := serial{step: m}
	story := func(name string, says own, fires ...alert) {
		s.add(name, []string{"ClusterVolumeFull", "ClusterVolumeAlmostFull"}, 30*m, says, fires...)
	}
	full := func(from time.Duration) alert { return notice("ClusterVolumeFull", "critical", from, 25*m, volume1...) }
	almost := notice("ClusterVolumeAlmostFull", "warning", 17*m, 25*m, volume1...)
	story("300 MiB of 2 TiB are left", sharedVolume(2048, between(2*m, 25*m, 0.3, 500)), full(3*m))
	story("4 % are left", sharedVolume(2000, between(2*m, 25*m, 80, 500)), almost)
	story("5 % are left", sharedVolume(2000, between(2*m, 25*m, 100, 500)))
	story("a backup needs the space for ten minutes", sharedVolume(2000, between(2*m, 12*m, 80, 500)))
	story("a witness disk is small", sharedVolume(0.5, between(2*m, 25*m, 0.4, 0.45)))
	story("the warning does not end when it gets worse", sharedVolume(2000, func(t time.Duration) float64 {
		return min(between(2*m, 25*m, 80, 500)(t), between(19*m, 25*m, 1, 500)(t))
	}), almost, full(20*m))
	story("a lost scrape ends nothing", sharedVolume(2048, func(t time.Duration) float64 {
		return between(10*m, 11*m, math.NaN(), between(2*m, 25*m, 0.3, 500)(t))(t)
	}), full(3*m))
	return s
}

func fillingVolumes() serial {
	const h, day = time.Hour, 24 * time.Hour
	s := serial{step: h}
	story := func(name string, end time.Duration, says own, fires ...alert) {
		s.add(name, []string{"ClusterVolumeFillsUp", "SQLServerVolumeFillsUp"}, end, says, fires...)
	}
	// falling loses so many GiB an hour, until somebody adds space.
	falling := func(from, hourly float64, until time.Duration) func(time.Duration) float64 {
		return func(t time.Duration) float64 { return between(0, until, from-hourly*t.Hours(), 5000)(t) }
	}
	fills := func(from, until time.Duration) alert {
		return notice("ClusterVolumeFillsUp", "warning", from, until, volume1...)
	}
	// 240 GiB a day: less than three days are left below 720 GiB, after 51 h. The alert waits for one more evaluation.
	story("it loses the same every day", 60*h, sharedVolume(6000, falling(1225, 10, 55*h)), fills(52*h, 55*h))
	story("that lasts for weeks", 60*h, sharedVolume(6000, falling(5000, 10, 55*h)))
	story("it will be full tomorrow", 14*h, sharedVolume(6000, falling(2900, 100, 9*h)), fills(7*h, 9*h))
	story("it is almost full, which has its own alert", 14*h, sharedVolume(60000, falling(2900, 100, 9*h)))
	story("one large file", 60*h, sharedVolume(6000, between(0, 49*h, 3000, 500)))
	story("one large copy that takes two hours", 80*h, sharedVolume(2048, func(t time.Duration) float64 {
		return 1000 - 300*min(max(t.Hours()-50, 0), 2)
	}))
	story("one that takes three hours", 80*h, sharedVolume(2048, func(t time.Duration) float64 {
		return 1000 - 200*min(max(t.Hours()-50, 0), 3)
	}))
	story("a load takes space every night, and keeps it", 80*h, sharedVolume(2048, func(t time.Duration) float64 {
		return between(0, 75*h, 1000-250*float64(t/day), 2000)(t)
	}), fills(49*h, 75*h))
	story("a job takes space every night, and gives it back", 60*h, sharedVolume(6000, func(t time.Duration) float64 {
		return between(0, 6*h, math.NaN(), 2900-100*min((t%day).Hours(), 10))(t) // Prometheus starts during the first run
	}))
	data := []string{"cluster", "hv-cl1", "vm", "SQL01", "volume", `D:\`}
	twoInstances := func(free func(time.Duration) float64) own {
		o := own{}
		for _, instance := range []string{"MSSQLSERVER", "PAYROLL"} {
			o[series("mssql_volume_free_bytes", append([]string{"sql_instance", instance}, data...)...)] = free
		}
		return o
	}
	story("two SQL Servers share a volume that fills up", 14*h, twoInstances(falling(2900, 100, 9*h)),
		notice("SQLServerVolumeFillsUp", "warning", 7*h, 9*h, data...))
	story("they grow slowly", 14*h, twoInstances(falling(2900, 10, 9*h)))
	return s
}

func TestVolumesThatAreFull(t *testing.T) {
	t.Parallel()
	fullVolumes().play(t)
}

func TestVolumesThatFillUp(t *testing.T) {
	t.Parallel()
	fillingVolumes().play(t)
}
