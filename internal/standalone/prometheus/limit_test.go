package prometheus

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/hypervigil/hypervigil/internal/standalone/history"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/rules"
)

const day = 24 * time.Hour

// reader sends requests to the query API.
type reader struct {
	queries
	now int64 // in seconds; the time of the samples
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// newReader returns the reader of a store with so many series of the metric wide, and 10 of up.
func newReader(t *testing.T, series int) reader {
	t.Helper()
	logger := slog.New(slog.DiscardHandler)
	store := must(history.New(history.Options{Dir: ostest.HistoryDir(t), Keep: 30 * day, Logger: logger, Registry: client.NewRegistry()}))
	now := time.Now().Truncate(day).Add(day).Unix() // so that the steps of subqueries are the same in each run
	appender := store.Appender(t.Context())
	for name, count := range map[string]int{"wide": series, "up": 10} {
		for n := range count {
			must(appender.Append(0, labels.FromStrings("__name__", name, "vm", "SQL"+strconv.Itoa(n)), now*1000, float64(n)))
		}
	}
	if err := appender.Commit(); err != nil {
		t.Fatal(err)
	}
	p := &Prometheus{Options: Options{Logger: logger}}
	p.files.Store(must(Parse([]byte("global: {evaluation_interval: 5s}"), nil, logger)))
	return reader{queries{store, p.engine(apiSamples, apiTimeout, nil), p.evaluationInterval}, now}
}

// query sends a query with steps of one minute. With 0 steps, it is an instant query.
func (r reader) query(text string, steps int64) (code int, body string) {
	now := fmt.Sprint(r.now)
	if steps == 0 {
		return request(r.instantQuery, url.Values{"query": {text}, "time": {now}})
	}
	return request(r.rangeQuery, url.Values{"query": {text}, "start": {fmt.Sprint(r.now - 60*steps)}, "end": {now}, "step": {"60"}})
}

// request returns the beginning of the answer.
func request(e endpoint, form url.Values) (code int, body string) {
	w := shortRecorder{httptest.NewRecorder()}
	e.ServeHTTP(w, httptest.NewRequest("GET", "/?"+form.Encode(), http.NoBody))
	return w.Code, w.Body.String()
}

// shortRecorder keeps little of an answer, so that its memory does not count as the query's.
type shortRecorder struct{ *httptest.ResponseRecorder }

func (s shortRecorder) Write(b []byte) (int, error) {
	s.Body.Write(b[:min(len(b), 400)])
	return len(b), nil
}

// nested puts inner into a format again and again.
func nested(format, inner string, times int) string {
	for range times {
		inner = fmt.Sprintf(format, inner)
	}
	return inner
}

func TestAHeavyQueryIsRefusedWithARemedy(t *testing.T) {
	r := newReader(t, 2_000)
	for _, c := range []struct {
		query string
		steps int64
		want  string
	}{
		{"max_over_time(up[1y:1ms])", 0, "a subquery has 31536000000 steps"},
		{"sum(up)[1y:1ms]", 0, "a subquery has"},
		{"absent(nothing)[1y:1s]", 0, "a subquery has"},
		{"count_over_time(vector(1)[10y:1s])", 0, "a subquery has"},
		{"max_over_time(up[365*1d:1s])", 0, "a subquery has"},
		{"max_over_time(up[1s:1ms])", 100, "a subquery has"},
		{"max_over_time(up[1s:1ms])[1y:1d]", 0, "a subquery has"},
		{"quantile_over_time(0.5, (vector(time())[1d:1s]))", 1_000, "a long range at too many steps"},
		{"sum_over_time(up[30d])[10d:1s]", 0, "a long range at too many steps"},
		{`count_values("v", vector(time()))`, 10_000, "count_values could"},
		{nested(`label_join(%s, "vm", "", "vm", "vm")`, "up", 40), 0, "labels could become too long"},
		{nested(`label_replace(%s, "vm", "$1$1", "vm", "(.*)")`, "up", 40), 0, "labels could become too long"},
		{"abs(wide)", 10_000, "has memory for 992 series"},
		{`wide{vm=~"SQL[12].."} @ end()`, 10_001, "the answer would have more"},
		{strings.Repeat("(", 100_000), 0, "it has 100000 bytes"},
		{nested("(%s)", "1", 100), 0, "more than 64 brackets"},
		{strings.Repeat("-", 5_000) + "1", 0, "names, values and operators"},
		{`up{vm=~"` + strings.Repeat("a{1000}", 1_000) + `"}`, 0, "regular expressions expand"},
	} {
		code, body := r.query(c.query, c.steps)
		explained := strings.Contains(body, c.want) && strings.Contains(body, "; use ")
		if code == http.StatusOK || !explained {
			t.Errorf("%.80s: %d %s, want an error with %q", c.query, code, body, c.want)
		}
	}
	selectors := url.Values{"match[]": {"up # a comment", `{vm=~"` + strings.Repeat("a{1000}", 1_000) + `"}`}}
	if code, body := request(r.series, selectors); code != http.StatusBadRequest {
		t.Errorf("a heavy selector: %d %s, want 400", code, body)
	}
}

func TestAnOrdinaryQueryIsAnswered(t *testing.T) {
	r := newReader(t, 2_000)
	var vms []string
	for n := range 1_000 {
		vms = append(vms, fmt.Sprintf("SQL-PROD-%04d", n))
	}
	ordinary := map[string]int64{
		"sum(rate(wide[5m]))":                      2_000,
		"avg_over_time(up[30d])":                   1_000,
		"avg_over_time(min(up)[30d:1m])":           0,
		"increase(up[90d])":                        1_440,
		"rate(up[2*1m])":                           0,
		`count_values("v", wide)`:                  0,
		`up{vm=~"` + strings.Join(vms, "|") + `"}`: 1_000,
	}
	files := must(Parse(nil, must(rules.Generate(rules.Standard)), slog.New(slog.DiscardHandler)))
	for _, group := range files.rules.Groups {
		for _, rule := range group.Rules {
			ordinary[rule.Expr] = 10
		}
	}
	for query, steps := range ordinary {
		if _, body := r.query(query, steps); !strings.HasPrefix(body, `{"status":"success","data":{"resultType":`) {
			t.Errorf("%.200s: %s, want a result that begins with its type", query, body)
		}
	}
}
