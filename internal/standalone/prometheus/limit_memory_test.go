//go:build !race

package prometheus

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
)

var randomQueries = flag.Uint64("queries", 60, "how many random queries are sent")

// grammar has what each placeholder of a random query can become.
var grammar = map[string][]string{
	"VECTOR": {
		"SERIES", "abs(VECTOR)", "sum(VECTOR)", "topk(1e9, VECTOR)", "absent(VECTOR)", `count_values("v", VECTOR)`,
		"(VECTOR or VECTOR)", "(VECTOR + VECTOR)", "(VECTOR * time())", "(VECTOR * on () group_left sum(VECTOR))",
		"max_over_time(MATRIX)", "quantile_over_time(0.5, MATRIX)", "absent_over_time(MATRIX)",
		`label_join(VECTOR, "vm", "-", "vm", "vm", "vm", "vm")`, `label_replace(VECTOR, "vm", "$1$1$1$1", "vm", "(.*)")`,
	},
	"SERIES": {"up", "wide", "(up @ end())", "(wide @ end())", `(wide{vm=~"SQL[1-9].."} @ end())`, "vector(time())"},
	"MATRIX": {"up[RANGE]", "wide[RANGE]", "VECTOR[RANGE:STEP]", "VECTOR[RANGE:STEP]"},
	"RANGE":  {"1s", "5m", "1h", "10d", "1y", "200y"},
	"STEP":   {"", "1ms", "1s", "1m", "1d"},
}

var placeholder = regexp.MustCompile(`VECTOR|SERIES|MATRIX|RANGE|STEP`)

func expand(random *rand.Rand, text string, depth int) string {
	return placeholder.ReplaceAllStringFunc(text, func(name string) string {
		if name == "VECTOR" && depth <= 0 {
			name = "SERIES"
		}
		choices := grammar[name]
		return expand(random, choices[random.IntN(len(choices))], depth-1)
	})
}

func TestNoRandomQueryTakesTheMemory(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for some seconds")
	}
	sendRandomQueries(t)
}

func TestNoRandomQueryTakesTooLong(t *testing.T) {
	quiet.Need(t)
	for query, took := range sendRandomQueries(t) {
		if took > 30*time.Second {
			t.Errorf("%s: %v", query, took)
		}
	}
}

// sendRandomQueries uses the 100,000 series of about 100 SQL Servers. It checks the memory of each query, and returns their times.
func sendRandomQueries(t *testing.T) map[string]time.Duration {
	times := map[string]time.Duration{}
	const allowed = 200e6
	r := newReader(t, 100_000)
	defer debug.SetGCPercent(debug.SetGCPercent(25)) // only a collection measures the live heap
	var answered, most uint64
	for seed := range *randomQueries {
		random := rand.New(rand.NewPCG(seed, 0))
		query := expand(random, "VECTOR", 1+random.IntN(4))
		steps := []int64{0, 0, 10, 1_000, 5_000, maxPoints}[random.IntN(6)]
		began := time.Now()
		added := addedHeap(func() {
			if code, _ := r.query(query, steps); code == http.StatusOK {
				answered++
			}
		})
		most = max(most, added)
		name := fmt.Sprintf("seed %d, %d steps of %s", seed, steps, query)
		times[name] = time.Since(began)
		if added > allowed {
			t.Errorf("%s: %d MB", name, added/1e6)
		}
	}
	t.Logf("%d queries were answered, and the largest added %d MB", answered, most/1e6)
	if answered < *randomQueries/4 {
		t.Error("too few queries were answered")
	}
	return times
}

// addedHeap returns by how many bytes the live heap grows at most while work runs.
func addedHeap(work func()) uint64 {
	live := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	runtime.GC()
	runtime.GC() // the second one empties the engine's pools
	before := live()
	peak := before
	done := make(chan struct{})
	go func() {
		defer close(done)
		work()
	}()
	for {
		select {
		case <-done:
			return max(peak, live()) - before
		case <-time.After(time.Millisecond):
			peak = max(peak, live())
		}
	}
}

func TestAPanelShowsADayOfAThousandServers(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for some seconds")
	}
	if code, body := newReader(t, 1_000).query("wide @ end()", 24*60); code != http.StatusOK {
		t.Errorf("%d %s", code, body)
	}
}
