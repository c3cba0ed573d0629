package alertmanager

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-kit/log"
	promconfig "github.com/prometheus/common/config"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/config"
)

// TestAnAlertmanagerThatWantsAProofIsAsked with a password, a token, and certificates of a private authority on both sides.
func TestAnAlertmanagerThatWantsAProofIsAsked(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		user, password, _ := r.BasicAuth()
		if r.Header.Get("Authorization") != "Bearer t0ken" && (user != "hypervigil" || password != "hunter2") {
			http.Error(w, "no", http.StatusUnauthorized)
			return
		}
		holding(held{labels: labelsOf("SQL01"), startsAt: start})(w, r)
	}))
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	t.Cleanup(server.Close)
	own := server.TLS.Certificates[0]
	authority := x509.NewCertPool()
	authority.AddCert(server.Certificate())
	server.TLS.ClientCAs, server.TLS.ClientAuth = authority, tls.RequireAnyClientCert
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	certificate := file("cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own.Certificate[0]})))
	of := promconfig.HTTPClientConfig{TLSConfig: promconfig.TLSConfig{
		CAFile: certificate, CertFile: certificate, KeyFile: file("key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))),
	}}
	password, token, wrong, without := of, of, of, of
	password.BasicAuth = &promconfig.BasicAuth{Username: "hypervigil", PasswordFile: file("pass", "hunter2\n")}
	token.Authorization = &promconfig.Authorization{Type: "Bearer", CredentialsFile: file("token", "t0ken\n")}
	wrong.BasicAuth = &promconfig.BasicAuth{Username: "hypervigil", PasswordFile: file("wrong", "hunter3")}
	without.TLSConfig.CertFile, without.TLSConfig.KeyFile = "", ""
	for name, c := range map[string]struct {
		options promconfig.HTTPClientConfig
		want    dial.Reason
	}{
		"a password": {password, dial.Answered}, "a token": {token, dial.Answered}, "a wrong password": {wrong, dial.Auth},
		"no certificate": {without, dial.TLS}, "nothing at all": {promconfig.HTTPClientConfig{}, dial.TLS},
	} {
		client, err := New(Options{Alertmanagers: []config.Alertmanager{{URL: server.URL, HTTP: c.options}}, Logger: log.NewNopLogger()})
		if err != nil {
			t.Fatal(err)
		}
		got := client.Query(t.Context(), labelsOf("SQL01"))
		if got.Failure != c.want || got.Value.Active != (c.want == dial.Answered) {
			t.Errorf("%s: failure %q (%s), want %q", name, got.Failure, got.Detail, c.want)
		}
		if strings.Contains(got.Detail, "hunter") {
			t.Errorf("%s: the detail shows a password: %s", name, got.Detail)
		}
	}
}

// TestWhatIsPostedIsNoAlertToActOn: Alertmanager has it afterwards, but neither G7 nor the start of the receiver takes it for
// a fault.
func TestWhatIsPostedIsNoAlertToActOn(t *testing.T) {
	t.Parallel()
	am := startReal(t)
	client, refused := client(t, am.url), client(t, serve(t, nil))
	now := time.Now()
	info := labelsOf("SQL01")
	info["alertname"], info["hypervigil"] = "HypervigilActed", "info"
	notice := Notice{Labels: info, Annotations: map[string]string{"summary": "done"}, StartsAt: now, EndsAt: now.Add(time.Minute), URL: "http://hv/incidents/1"}
	for range 2 { // it is the same alert
		if err := client.Post(t.Context(), []Notice{notice}); err != nil {
			t.Fatal(err)
		}
	}
	if got := client.Query(t.Context(), info); got.Value.StartsAt.IsZero() {
		t.Errorf("Alertmanager does not hold what was posted: %+v", got)
	}
	if list, err := client.Acting(t.Context()); err != nil || len(list) != 0 {
		t.Errorf("Acting = %v, %v; want none", list, err)
	}
	if got := client.Query(t.Context(), labelsOf("SQL01")); got.Value.Active || !got.Value.StartsAt.IsZero() {
		t.Errorf("Ask for the fault = %+v, want no alert", got)
	}
	if err := refused.Post(t.Context(), []Notice{notice}); err == nil {
		t.Error("Post to nobody = no error")
	}
}
