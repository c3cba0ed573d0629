// Package requesttest sends a reader's requests with random parameters to a handler, and measures what each one costs.
package requesttest

import (
	"flag"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/test/support/accesstest"
)

var rounds = flag.Int("rounds", 1, "send this many times the usual number of random requests")

// What a request may cost.
const (
	allowedBytes = 200e6
	allowedTime  = 30 * time.Second
)

// Reader sends requests without a sign-in.
type Reader struct {
	// Timed also limits the time of each request. Only a test with quiet.Need may set it.
	Timed bool

	Handler    http.Handler
	Routes     []string          // patterns, such as "GET /vms/{cluster}/{vm}"
	Parameters []string          // names for the query and the body
	Valid      map[string]string // a value that exists, by the name of a parameter or a wildcard
	Requests   int               // for each route
}

// Run fails if a request costs too much, or if another site can embed a route. It measures the whole process, so the test must not be
// parallel.
func (r Reader) Run(t *testing.T) {
	t.Helper()
	defer debug.SetGCPercent(debug.SetGCPercent(25)) // garbage counts as added until it is collected
	runtime.GC()
	var worst cost
	answered := 0
	for _, route := range r.Routes {
		r.checkEmbedding(t, route)
		for seed := range r.Requests * *rounds {
			request := r.request(route, seed)
			c := measure(r.Handler, request)
			late := r.Timed && c.time > allowedTime
			if late || c.bytes > allowedBytes {
				t.Fatalf("%s, seed %d: %d MB and %v for %.200s", route, seed, c.bytes/1e6, c.time, request.URL)
			}
			worst = cost{bytes: max(worst.bytes, c.bytes), time: max(worst.time, c.time)}
			if c.status == http.StatusOK {
				answered++
			}
		}
	}
	sent := len(r.Routes) * r.Requests * *rounds
	t.Logf("%d of %d requests were answered, with at most %d MB and %v", answered, sent, worst.bytes/1e6, worst.time)
	if answered <= sent/10 {
		t.Error("too few requests were answered")
	}
}

func (r Reader) checkEmbedding(t *testing.T, route string) {
	t.Helper()
	image := r.request(route, 0)
	accesstest.AsForeignPage(image)
	image.Header.Set("Sec-Fetch-Dest", "image")
	status := measure(r.Handler, image).status
	if status != http.StatusForbidden {
		t.Errorf("%s as an image of another site: status %d, want 403", route, status)
	}
}

var wildcard = regexp.MustCompile(`\{[\w.]+\}`)

// request has only valid values for seed 0.
func (r Reader) request(route string, seed int) *http.Request {
	random := rand.New(rand.NewPCG(uint64(seed), uint64(len(route))))
	method, pattern, _ := strings.Cut(strings.TrimSuffix(route, "{$}"), " ")
	path := wildcard.ReplaceAllStringFunc(pattern, func(name string) string {
		if seed > 0 && random.IntN(5) == 0 {
			return url.PathEscape(value(random))
		}
		return r.Valid[strings.Trim(name, "{.}")]
	})
	query := url.Values{}
	for _, name := range r.Parameters {
		if r.Valid[name] != "" {
			query.Set(name, r.Valid[name])
		}
	}
	for range min(seed, 1+random.IntN(3)) {
		name := pick(random, r.Parameters...)
		query[name] = slices.Repeat([]string{value(random)}, pick(random, 1, 1, 1, 20))
	}
	const maxHeader = 64 << 10 // of the listener
	form := query.Encode()
	address := "http://127.0.0.1" + path + "?" + form[:min(len(form), maxHeader)]
	if method == http.MethodGet {
		return httptest.NewRequest(method, address, http.NoBody)
	}
	request := httptest.NewRequest(method, address, strings.NewReader(form))
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	return request
}

// value returns an extreme number or time, a long text, or a costly regular expression.
func value(random *rand.Rand) string {
	if random.IntN(3) == 0 {
		return pick(random, "", "true", "all", "csv", "html", "30d", "-1", "9223372036854775807", "1e308", "NaN", "2000-01", "9999-12",
			"0001-01-01T00:00:00Z", "1970-01-01T00:00:00Z", "9999-12-31T23:59:59Z")
	}
	times := pick(random, 1, 100, 1_500, 3_000)
	if random.IntN(2) == 0 {
		return strings.Repeat(pick(random, "s ", "<", "\xff", "hypervigilctl status ", "("), times)
	}
	text := strings.Repeat(pick(random, "a", ".", `\pL`, "a?"), times)
	frame := pick(random, "(@){1000}", `vm=~"@"`, `vm=~"(@){1000}"`, `vm!~"((@){1,30}){30,}"`, `vm=~"(@)\x7b1000\x7d"`)
	return strings.Replace(frame, "@", text, 1)
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

type cost struct {
	status int
	bytes  uint64 // by which the heap has grown at most
	time   time.Duration
}

func measure(h http.Handler, r *http.Request) cost {
	w := httptest.NewRecorder()
	w.Body = nil // the answer is in the client's memory
	began := time.Now()
	least := heap()
	done := make(chan struct{})
	go func() {
		defer close(done)
		h.ServeHTTP(w, r)
	}()
	var added uint64
	for running := true; running; {
		select {
		case <-done:
			running = false
		case <-time.After(time.Millisecond):
		}
		now := heap()
		least = min(least, now) // the garbage of earlier requests must not hide anything
		added = max(added, now-least)
	}
	return cost{status: w.Code, bytes: added, time: time.Since(began)}
}

func heap() uint64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// Routes returns the patterns that the package in a folder gives its multiplexer as one literal.
func Routes(t *testing.T, folder string) []string {
	t.Helper()
	return search(t, folder, `mux\.Handle(?:Func)?\("([A-Z]+ /[^"]*)"`)
}

// Parameters returns the names of the parameters that the package in a folder reads.
func Parameters(t *testing.T, folder string) []string {
	t.Helper()
	return search(t, folder, `(?:(?:Query\(\)|query|values)\.Get|FormValue)\("([a-z_]+)"\)`)
}

func search(t *testing.T, folder, pattern string) (found []string) {
	t.Helper()
	files, _ := filepath.Glob(filepath.Join(folder, "*.go")) // finding nothing fails below
	compiled := regexp.MustCompile(pattern)
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range compiled.FindAllSubmatch(text, -1) {
			found = append(found, string(match[1]))
		}
	}
	if len(found) == 0 {
		t.Fatalf("nothing in %s matches %s", folder, pattern)
	}
	slices.Sort(found)
	return slices.Compact(found)
}
