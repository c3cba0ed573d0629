package daemon

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/exporter-toolkit/web"
	"golang.org/x/crypto/bcrypt"

	"github.com/hypervigil/hypervigil/internal/test/support/accesstest"
)

// issue makes a certificate that is its own CA, and writes it and its key to files.
func issue(t *testing.T, folder, name string) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	for file, block := range map[string]*pem.Block{name + ".pem": {Type: "CERTIFICATE", Bytes: der}, name + ".key": {Type: "PRIVATE KEY", Bytes: private}} {
		if err := os.WriteFile(filepath.Join(folder, file), pem.EncodeToMemory(block), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}
}

// TestAccess compares whom the web listener of both programs lets in with docs/guides/security.md.
func TestAccess(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	issue(t, folder, "server")
	known, foreign := issue(t, folder, "client"), issue(t, folder, "foreign")
	hash, err := bcrypt.GenerateFromPassword([]byte("secret"), bcrypt.MinCost)
	if err != nil {
		t.Fatal(err)
	}
	const nobody, wrong, reader, stranger, holder = "nobody", "a wrong password", "a user", "a certificate of another CA", "a certificate"
	all := []string{nobody, wrong, reader, stranger, holder}
	certificate := "tls_server_config: {cert_file: server.pem, key_file: server.key"
	bases := map[string]string{}
	for column, text := range map[string]string{
		"no such file": "", "only a certificate": certificate + "}\n", "basic_auth_users": fmt.Sprintf("basic_auth_users: {ada: %s}\n", hash),
		"client_auth_type: RequireAndVerifyClientCert": certificate + ", client_auth_type: RequireAndVerifyClientCert, client_ca_file: client.pem}\n",
	} {
		file := ""
		if text != "" {
			file = filepath.Join(folder, fmt.Sprintf("web%d.yml", len(bases)))
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTeapot) }), ReadHeaderTimeout: time.Minute, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, slog.LevelWarn)}
		served := make(chan error, 1)
		go func() {
			served <- web.Serve(l, server, &web.FlagConfig{WebConfigFile: &file}, slog.New(slog.DiscardHandler))
		}()
		t.Cleanup(func() {
			server.Close()
			if err := <-served; !errors.Is(err, http.ErrServerClosed) {
				t.Error(err)
			}
		})
		bases[column] = "http://" + l.Addr().String()
		if text != "" && text[0] == 't' {
			bases[column] = "https://" + l.Addr().String()
		}
	}
	accesstest.Compare(t, accesstest.Door{
		Table: "Protect port 9878", Routes: []string{"GET /", "GET /metrics", "GET /-/healthy", "GET /api/v1/incidents", "POST /-/reload"},
		People: all, Who: map[string][]string{"everybody": all, "its users": {reader}, "holders of a certificate": {holder}},
		Enters: func(q accesstest.Request, column, person string) bool {
			r, err := http.NewRequestWithContext(t.Context(), q.Method, bases[column]+q.Path, nil)
			if err != nil {
				t.Fatal(err)
			}
			own := &tls.Config{InsecureSkipVerify: true} // the test is about the client
			switch person {
			case wrong:
				r.SetBasicAuth("ada", "guess")
			case reader:
				r.SetBasicAuth("ada", "secret")
			case stranger:
				own.Certificates = []tls.Certificate{foreign}
			case holder:
				own.Certificates = []tls.Certificate{known}
			}
			transport := &http.Transport{TLSClientConfig: own, DisableKeepAlives: true}
			answer, err := transport.RoundTrip(r)
			if err != nil { // the listener ends the handshake
				return false
			}
			defer answer.Body.Close()
			if answer.StatusCode != http.StatusTeapot && answer.StatusCode != http.StatusUnauthorized {
				t.Errorf("%s: %d", q.Path, answer.StatusCode)
			}
			return answer.StatusCode == http.StatusTeapot
		},
	})
}
