package clients

import (
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

const secretsFile = `
kerberos: {config_file: %[1]q}
credentials:
  sql: {username: s, password_file: DIR/password}
  reader: {username: hv-reader, %[2]s}
  operator: {username: o, %[3]s}
clusters:
  - name: c1
    reader: reader
    operator: operator
    guest_operator: operator
    nodes: [{name: N1, addresses: [n1]}]
    virtual_machines:
      - name: V1
        sql_servers: [{instance: A, address: "v1:1433", credential: sql}]
`

// TestCheckSecrets: each program checks only the secrets that it uses. Errors contain no secrets.
func TestCheckSecrets(t *testing.T) {
	t.Parallel()
	r, dir := kdctest.Start(t), t.TempDir()
	key, err := x509.MarshalPKCS8PrivateKey(authority(t, filepath.Join(dir, "cert.pem")).PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{
		"password": []byte("hunter2\n"), "key.pem": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	own, other := r.Keytab("hv-reader"), r.Keytab("hv-other")
	const password, lost = "password_file: DIR/password", "password_file: DIR/none"
	for _, tc := range []struct {
		name, reader, operator string
		exporter, receiver     string // part of the error, empty for none
	}{
		{"all is there", password, password, "", ""},
		{"no password of the operator", password, lost, "", `read password of credential "operator": open DIR/none: ` + ostest.NoFile()},
		{"no password of the reader", lost, password, ostest.NoFile() + ` (used by reader of cluster c1)`, `credential "reader"`},
		{"no password for ntlm", password, "scheme: ntlm, " + lost, "", `read password of credential "operator": open DIR/none`},
		{"a certificate", "scheme: certificate, cert_file: DIR/cert.pem, key_file: DIR/key.pem", password, "", ""},
		{
			"a certificate that is none", "scheme: certificate, cert_file: DIR/password, key_file: DIR/key.pem", password,
			`read certificate of credential "reader": DIR/password is not in PEM format`, "certificate of",
		},
		{"a keytab", "scheme: kerberos, keytab_file: " + own, password, "", ""},
		{"no keytab", "scheme: kerberos, keytab_file: DIR/none", password, `credential "reader": open DIR/none`, "keytab of"},
		{"no real keytab", "scheme: kerberos, keytab_file: DIR/password", password, `"reader": DIR/password is not a keytab`, "is not a keytab"},
		{
			"another's keytab", "scheme: kerberos, keytab_file: " + other, password,
			`read keytab of credential "reader": ` + other + ": the keytab has no key of hv-reader@" + r.Name, "it has keys of hv-other@" + r.Name,
		},
	} {
		text := fmt.Sprintf(secretsFile, r.Config, tc.reader, tc.operator)
		if strings.Contains(tc.reader, "certificate") {
			text = strings.Replace(text, "username: hv-reader, ", "", 1)
		}
		c, err := config.Parse("f.yml", []byte(strings.ReplaceAll(text, "DIR/", dir+string(filepath.Separator))))
		if err != nil {
			t.Fatal(err)
		}
		for _, check := range []struct {
			program string
			uses    config.Uses
			want    string
		}{{"exporter", c.ExporterCredentials(), tc.exporter}, {"receiver", c.ReceiverCredentials(), tc.receiver}} {
			err, want := CheckSecrets(c, check.uses), strings.ReplaceAll(check.want, "DIR/", dir+string(filepath.Separator))
			switch {
			case want == "" && err != nil, want != "" && (err == nil || !strings.Contains(err.Error(), want)):
				t.Errorf("%s: the %s's secrets: %v, want %q", tc.name, check.program, err, want)
			case err != nil && strings.Contains(err.Error(), "hunter2"):
				t.Errorf("%s: the error shows a password", tc.name)
			}
		}
	}
}
