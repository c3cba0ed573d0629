package ctl_test

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestRefreshServesSeparatePrograms(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		vars := serve(t, "--as-installed", "--vms=1")
		dir := t.TempDir()
		file := filepath.Join(dir, "hypervigil.yml")
		text := run(t, "discover", vars["NODE"], "--credentials", vars["CREDENTIALS"])
		text = strings.Replace(text, "    nodes:", "    discovery: {exclude: [TEST*]}\n    nodes:", 1) + "found_path: found.yml\n"
		check(os.WriteFile(file, []byte(text), 0o600))
		check(os.WriteFile(filepath.Join(dir, "found.yml"), []byte("damaged"), 0o600))
		for _, vm := range []string{"CRM", "TEST1"} {
			response, err := http.Post(vars["CONTROL"]+"/changes", "application/json", strings.NewReader(`{"change":"add-vm","vm":"`+vm+`"}`))
			check(err)
			response.Body.Close()
		}
		for _, want := range []string{"reload the exporter and the receiver", "nothing has changed"} {
			if out := run(t, "discover", "--refresh", file); !strings.Contains(out, want) || !strings.Contains(out, "CRM is new") {
				t.Fatalf("want %q and the new VM:\n%s", want, out)
			}
		}
		for _, wantFound := range []bool{true, false} {
			c, err := config.Load(file)
			check(err)
			if vms := c.Clusters[0].VirtualMachines; len(vms) != 2 || vms[1].Found != wantFound {
				t.Fatalf("want two VMs, the second with Found %t: %+v", wantFound, vms[len(vms)-1])
			}
			run(t, "discover", "--update", file, "--write")
		}
	})
}
