package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/setup/sharing"
)

const oneMachine = `standalone: true
clusters:
  - name: db
    runs_on: other
    virtual_machines: [{name: SQL01, guest: {address: sql01}, sql_servers: [{instance: MSSQLSERVER, address: sql01}]}]
`

func TestConsoleShare(t *testing.T) {
	write := func(name string, content []byte) {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		line, want    string
		code, created int
	}{
		{"share mon1", "https://mon1:9443\n", exitOK, 3},
		{"share mon1:8443", "open TCP port 8443", exitOK, 3},
		{"share 2001:db8::1", "https://[2001:db8::1]:9443\n", exitOK, 3},
		{"share 127.0.0.2", "messages get no links", exitOK, 3},
		{"share https://ops/hv/", "listens on :9443", exitOK, 3},
		{"share mon1 --cert-file new.crt --key-file new.key", "new.crt, valid until", exitOK, 1},
		{"share mon2 --cert-file new.crt --key-file new.key", "valid for mon1, not mon2", exitError, 0},
		{"share mon1 --cert-file old.crt --key-file old.key", "it expired on", exitError, 0},
		{"share mon1 --cert-file new.crt --key-file old.key", "does not match", exitError, 0},
		{"share mon1 --cert-file new.crt", "pass both", exitUsage, 0},
		{"share http://mon1", "without TLS", exitUsage, 0},
		{"share https://ada:hunter2@mon1", "no plain URL", exitUsage, 0},
		{"share 0.0.0.0", "names no machine", exitUsage, 0},
		{"share mon1:99999", "invalid port", exitUsage, 0},
		{"share mon1 --listen 9443", "use :PORT", exitUsage, 0},
		{"share mon1 --user a/b", "invalid name", exitUsage, 0},
		{"password ada", "is not shared", exitError, 0},
	} {
		t.Chdir(t.TempDir())
		write("hypervigil.yml", []byte(oneMachine))
		_ = os.Chown("hypervigil.yml", 4711, -1) // only root can, and has to give the new files to that user
		for name, years := range map[string]int{"new": 0, "old": -3} {
			certificate, key, _ := sharing.NewCertificate("mon1", time.Now().AddDate(years, 0, 0))
			write(name+".crt", certificate)
			write(name+".key", key)
		}
		var out strings.Builder
		code := Run(t.Context(), strings.Fields("console "+test.line), &out, &out)
		created, _ := filepath.Glob("console*")
		if code != test.code || !strings.Contains(out.String(), test.want) || len(created) != test.created {
			t.Fatalf("exit status %d and the files %v, want %+v:\n%s", code, created, test, &out)
		}
		configuration, _ := os.Stat("hypervigil.yml")
		for _, name := range created {
			info, _ := os.Stat(name)
			private := info.Mode().Perm() == 0o600 && ownerID(info) == ownerID(configuration)
			if name != ownCertFile && !private {
				t.Errorf("%s has the mode %s and the owner %d", name, info.Mode(), ownerID(info))
			}
		}
	}
}

func TestANewAddressKeepsTheChosenInterface(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("hypervigil.yml", []byte(oneMachine), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct{ args, listen string }{
		{"localhost", "127.0.0.1:9443"},
		{"mon1:8443", ":8443"},
		{"https://ops/hv --listen 127.0.0.1:8000", "127.0.0.1:8000"},
		{"https://ops/other", "127.0.0.1:8000"},
		{"mon1 --listen :9443", ":9443"},
	} {
		var out strings.Builder
		Run(t.Context(), strings.Fields("console share "+step.args), &out, &out)
		written, _ := os.ReadFile("console.yml")
		if !strings.Contains(string(written), "listen: "+step.listen) {
			t.Fatalf("want %+v:\n%s%s", step, &out, written)
		}
	}
}
