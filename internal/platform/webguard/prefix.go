package webguard

import (
	"bytes"
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
)

// Below serves next below the path of an external URL, such as /hypervigil. The proxy may pass that path on or remove it, and commands on
// this machine need not know it. next works as if it were at the root: its links, forms, redirects and cookies get the path here.
func Below(externalURL string, next http.Handler) http.Handler {
	external, err := url.Parse(strings.TrimRight(externalURL, "/"))
	if err != nil || !isFromRoot(external.Path) {
		return next
	}
	stripped := http.StripPrefix(external.Path, next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		prefixed := &prefixWriter{ResponseWriter: w, prefix: external.EscapedPath()}
		switch {
		case r.URL.Path == external.Path:
			root := url.URL{Path: "/", RawQuery: r.URL.RawQuery}
			http.Redirect(prefixed, r, root.String(), http.StatusSeeOther)
		case strings.HasPrefix(r.URL.Path, external.Path+"/"):
			stripped.ServeHTTP(prefixed, r)
		default:
			next.ServeHTTP(prefixed, r)
		}
		prefixed.sendPage()
	})
}

func isFromRoot(address string) bool {
	return strings.HasPrefix(address, "/") && !strings.HasPrefix(address, "//")
}

// rootLink matches an attribute ($1) with the start of a path from the root ($2). It cannot match a user's text, whose quotes are escaped.
var rootLink = regexp.MustCompile(`(\s(?:href|action|formaction|data-charts)=")(/[^/])`)

// prefixWriter adds a prefix to the paths in an answer. It holds back only pages.
type prefixWriter struct {
	http.ResponseWriter
	prefix string
	begun  bool
	page   *bytes.Buffer // nil unless the answer is a page
}

// Unwrap lets handlers set deadlines.
func (w *prefixWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w *prefixWriter) WriteHeader(code int) {
	w.begun = true
	header := w.Header()
	if isFromRoot(header.Get("Location")) {
		header.Set("Location", w.prefix+header.Get("Location"))
	}
	for n, cookie := range header["Set-Cookie"] {
		header["Set-Cookie"][n] = strings.Replace(cookie, "; Path=/;", "; Path="+w.prefix+";", 1)
	}
	if strings.HasPrefix(header.Get("Content-Type"), "text/html") {
		header.Del("Content-Length")
		w.page = &bytes.Buffer{}
	}
	w.ResponseWriter.WriteHeader(code)
}

func (w *prefixWriter) Write(b []byte) (int, error) {
	if !w.begun {
		w.WriteHeader(http.StatusOK)
	}
	if w.page != nil {
		return w.page.Write(b)
	}
	return w.ResponseWriter.Write(b)
}

func (w *prefixWriter) sendPage() {
	if w.page == nil {
		return
	}
	prefix := strings.ReplaceAll(html.EscapeString(w.prefix), "$", "$$")
	page := rootLink.ReplaceAll(w.page.Bytes(), []byte("${1}"+prefix+"${2}"))
	_, _ = w.ResponseWriter.Write(page) // an error means that the client has gone
}
