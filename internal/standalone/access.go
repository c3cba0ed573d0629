package standalone

import (
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/hypervigil/hypervigil/internal/platform/webguard"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// requireSignIn lets only the people of console.yml reach next. Without a receiver nobody can sign in.
func (p *Program) requireSignIn(next http.Handler) http.Handler {
	if p.receiver == nil {
		return refusal(http.StatusServiceUnavailable, "Hypervigil has not started completely. On its machine, run: hypervigil status")
	}
	return p.receiver.RequireSignIn(next)
}

// closeSideDoor keeps --web.listen-address and proxies from leading past the sign-in of a site that has one.
func (p *Program) closeSideDoor(next http.Handler) http.Handler {
	gated := p.requireSignIn(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if p.HasSignIn() && !p.options.isLocal(r) && !p.options.webGuarded() {
			gated.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// HasSignIn reports whether people on other machines have to sign in.
func (p *Program) HasSignIn() bool { return p.shared.wanted.Load() }

func (o Options) webGuarded() bool { return o.WebGuarded != nil && o.WebGuarded() }

// isLocal reports whether a request comes from this machine, and shows no sign of a proxy.
func (o Options) isLocal(r *http.Request) bool {
	from := ipOf(r.RemoteAddr)
	to, known := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	sameAddress := known && from != nil && from.Equal(ipOf(to.String()))
	if !from.IsLoopback() && !sameAddress {
		return false
	}
	// nginx marks no request by default. Most of its versions speak HTTP/1.0, which no browser and no command does.
	if webguard.Proxied(r) || !r.ProtoAtLeast(1, 1) {
		return false
	}
	commands, err := url.Parse(o.CommandURL)
	namedAsByCommands := err == nil && strings.EqualFold(r.Host, commands.Host)
	return namedAsByCommands || !installation.Reachable("http://"+r.Host)
}

// ipOf returns the IP address of HOST:PORT, or nil.
func ipOf(address string) net.IP {
	host, _, _ := net.SplitHostPort(address)
	return net.ParseIP(host)
}
