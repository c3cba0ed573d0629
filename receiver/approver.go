package receiver

import (
	"cmp"
	"crypto/sha256"
	"crypto/subtle"
	"errors"
	"net/http"
	"net/netip"

	"github.com/hypervigil/hypervigil/internal/platform/webguard"
	"github.com/hypervigil/hypervigil/internal/ui/console"
)

// errNoCredentials answers requests without a valid credential. It does not say which part of it is wrong.
var errNoCredentials = errors.New("no credential of an approver: send your token in the header " + console.ApprovalHeader +
	" (on the command line: --token-file), or use a client certificate that the web listener verifies")

// approver finds out which of receiver.approvers sent a request: by token, or by a client certificate or a user that the web
// listener has verified. Configuration and tokens are read again for each request. The webhook's token does not count.
// The password of an operator in console.yml counts as a token.
func (r *Receiver) approver(request *http.Request) (string, error) {
	cfg := r.configuration()
	person := cfg.Console().PersonWith(request.Header.Get(console.ApprovalHeader))
	if person != "" {
		return person, nil
	}
	approvers := cfg.Receiver.Approvers
	if len(approvers) == 0 && len(cfg.SignIns) > 0 {
		return "", errors.New("this needs your password: sign in to the console, or pass a file with the password as --token-file")
	}
	if len(approvers) == 0 {
		return "", errors.New("approvals are not configured: hypervigil.yml has no receiver.approvers")
	}
	sentHash := sha256.Sum256([]byte(request.Header.Get(console.ApprovalHeader)))
	subject := certificateName(request)
	user := r.webUser(request)
	var byToken, byListener string
	for _, a := range approvers {
		hasCertificate := a.Certificate != "" && a.Certificate == subject
		isUser := a.User != "" && a.User == user
		if hasCertificate || isUser {
			byListener = a.Name
		}
		token, err := a.Token()
		if err != nil || token.IsEmpty() {
			continue // an unreadable token matches nobody
		}
		// Hashes have equal length and are compared in constant time, so that the duration reveals nothing about a token.
		tokenHash := sha256.Sum256([]byte(token.Reveal()))
		if subtle.ConstantTimeCompare(sentHash[:], tokenHash[:]) == 1 {
			byToken = a.Name
		}
	}
	// The token goes first: several operators may share a computer's certificate or a user of the listener, but nobody shares a token.
	name := cmp.Or(byToken, byListener)
	if name == "" {
		return "", errNoCredentials
	}
	return name, nil
}

// trusted reports whether the web listener has verified the sender of a request, or the request comes from this machine without a proxy.
func (r *Receiver) trusted(request *http.Request) bool {
	if certificateName(request) != "" || r.webUser(request) != "" {
		return true
	}
	from, err := netip.ParseAddrPort(request.RemoteAddr)
	if err != nil || !from.Addr().Unmap().IsLoopback() {
		return false
	}
	return !webguard.Proxied(request)
}

// certificateName is the common name of the client certificate that the listener has verified; empty if there is none.
func certificateName(r *http.Request) string {
	if r.TLS == nil || len(r.TLS.VerifiedChains) == 0 || len(r.TLS.VerifiedChains[0]) == 0 {
		return ""
	}
	return r.TLS.VerifiedChains[0][0].Subject.CommonName
}

// webUser is the user whose password the web listener has verified; empty if it verifies none.
func (r *Receiver) webUser(request *http.Request) string {
	if console.IsGated(request) { // the shared console does not know --web.config.file, so nobody has verified this user
		return ""
	}
	if r.options.WebUsers == nil || !r.options.WebUsers() {
		return ""
	}
	user, _, _ := request.BasicAuth()
	return user
}
