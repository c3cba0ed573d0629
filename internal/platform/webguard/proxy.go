package webguard

import (
	"net/http"
	"slices"
)

// proxyHeaders are the headers by which a proxy shows that it passes on the requests of others.
var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// Proxied reports whether a proxy has marked a request.
func Proxied(r *http.Request) bool {
	return slices.ContainsFunc(proxyHeaders, func(name string) bool { return r.Header.Get(name) != "" })
}
