package console

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/hypervigil/hypervigil/internal/platform/webguard"
)

// protect puts the checks that all routes share before them.
func (c *console) protect(routes http.Handler) http.Handler {
	limited := webguard.RefuseEmbedding(webguard.LimitSize(limitTime(routes)))
	origins := http.NewCrossOriginProtection()
	// A proxy may replace the header Host, which then differs from the origin of the console's own forms.
	_ = origins.AddTrustedOrigin(c.origin()) // without a URL, there is nothing to add
	return c.requireOwnHost(origins.Handler(limited))
}

// origin returns the scheme and the host of Options.URL.
func (c *console) origin() string {
	external, err := url.Parse(c.URL)
	if err != nil {
		return ""
	}
	return external.Scheme + "://" + strings.ToLower(external.Host)
}

// limitTime limits the time of the requests that only read. A download takes as long as its size needs, and a change has a deadline for
// each of its steps.
func limitTime(next http.Handler) http.Handler {
	short := webguard.LimitTime(next)
	long := webguard.LimitStalls(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		isDownload := r.URL.Path == "/api/v1/audit" || r.URL.Path == "/api/v1/replay"
		if onlyReads(r) && !isDownload {
			short.ServeHTTP(w, r)
			return
		}
		long.ServeHTTP(w, r)
	})
}

func onlyReads(r *http.Request) bool {
	return r.Method == http.MethodGet || r.Method == http.MethodHead
}

// answerList answers with an object whose one member is a list. It encodes one item at a time, because the whole text would need several
// times the memory of the list.
func answerList[T any](w http.ResponseWriter, member string, list []T) {
	if len(list) == 0 {
		answer(w, http.StatusOK, map[string][]T{member: {}})
		return
	}
	w.Header().Set("Content-Type", "application/json")
	before := fmt.Sprintf("{\n  %q: [", member)
	for n := range list {
		item, err := json.MarshalIndent(&list[n], "    ", "  ")
		if err == nil {
			_, err = fmt.Fprintf(w, "%s\n    %s", before, item)
		}
		if err != nil {
			return // the JSON has no end, so no client takes it for complete
		}
		before = ","
	}
	fmt.Fprint(w, "\n  ]\n}\n")
}
