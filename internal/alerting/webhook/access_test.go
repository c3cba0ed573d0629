package webhook

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/accesstest"
)

// TestAccess compares who may notify the receiver with docs/guides/security.md.
func TestAccess(t *testing.T) {
	t.Parallel()
	const named = "alertmanager.corp.example"
	type credentials struct {
		token string
		tls   *tls.ConnectionState
	}
	people := map[string]credentials{
		"nobody":                                    {},
		"a wrong token":                             {"wrong", nil},
		"the token":                                 {string(goodToken), nil},
		"a certificate of another CA":               {"", &tls.ConnectionState{PeerCertificates: []*x509.Certificate{{}}}},
		"a certificate":                             {"", issuedTo("printer")},
		"a certificate, and a wrong token":          {"wrong", issuedTo("printer")},
		"a certificate, and the token":              {string(goodToken), issuedTo("printer")},
		"the certificate of Alertmanager":           {"", issuedTo("", named)},
		"the certificate of Alertmanager and token": {string(goodToken), issuedTo("", named)},
		accesstest.ForeignPage:                      {},
	}
	var all []string
	who := map[string][]string{}
	for name, p := range people {
		all = append(all, name)
		token, cert := p.token == string(goodToken), p.tls != nil && len(p.tls.VerifiedChains) > 0
		for word, may := range map[string]bool{
			"token": token, "certificate": cert, "certificate and token": cert && token,
			"named certificate": cert && strings.HasPrefix(name, "the certificate of Alertmanager"),
		} {
			if may {
				who[word] = append(who[word], name)
			}
		}
	}
	protected := map[string]func(*Options){
		"a token":                    func(*Options) {},
		"client_ca_file":             func(o *Options) { o.Token, o.RequireClientCert = nil, true },
		"client_ca_file and a token": func(o *Options) { o.RequireClientCert = true },
		"client_names":               func(o *Options) { o.Token, o.RequireClientCert, o.ClientNames = nil, true, []string{named} },
	}
	query := func(method, path, column, person string) int {
		r := request(body("group", "firing", received))
		r.Method, r.RequestURI, r.URL.Path = method, path, path
		r.Header.Set("Authorization", "Bearer "+people[person].token)
		r.TLS = people[person].tls
		if person == accesstest.ForeignPage {
			accesstest.AsForeignPage(r)
		}
		return start(t, func(_ *fixture, o *Options) { protected[column](o) }).serve(r).StatusCode
	}
	accesstest.Compare(t, accesstest.Door{
		Table: "Receiver, port 9879", Routes: []string{"POST " + DefaultPath}, People: all, Who: who,
		Enters: func(r accesstest.Request, column, person string) bool {
			code := query(r.Method, r.Path, column, person)
			if code != http.StatusAccepted && code != http.StatusUnauthorized {
				t.Errorf("%s %s: %d", r.Method, r.Path, code)
			}
			return code == http.StatusAccepted
		},
	})
	for _, path := range []string{"/", "/metrics", "/-/reload", "/-/healthy", "/api/v1/pauses", "/webhook/", DefaultPath} {
		for _, method := range []string{http.MethodGet, http.MethodHead, http.MethodPost, http.MethodPut, http.MethodDelete, http.MethodOptions} {
			if code := query(method, path, "a token", "the token"); code/100 != 4 && method+path != http.MethodPost+DefaultPath {
				t.Errorf("%s %s: %d, want no other route", method, path, code)
			}
		}
	}
}
