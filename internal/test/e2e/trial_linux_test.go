//go:build e2e

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/freeport"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

// TestTheTrialOfTheWindowsWorkflow runs its program against one simulated machine with SQL Server Express.
func TestTheTrialOfTheWindowsWorkflow(t *testing.T) {
	curl, dir := external.Need(t, "curl"), t.TempDir()
	command(t, nil, "go", "build", "-o", dir, "../../tools/trial")
	l, err := lab.Start(lab.Options{Spec: model.Single(model.Quick()), Dir: t.TempDir(), Logger: log.NewNopLogger()}.AsInstalled())
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	machine, credentials, err := l.Discovery()
	if err != nil {
		t.Fatal(err)
	}
	addresses, err := freeport.Addresses(1)
	if err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(t.Context(), filepath.Join(dir, "trial"), "--program="+filepath.Join(bin, "hypervigil"),
		"--machine="+machine, "--credentials="+credentials, "--database=sales", "--listen="+addresses[0], "--out="+filepath.Join(dir, "out"),
		"--", curl, "-fsS", "-d", `{"fault": "service-crash", "vm": "MES01"}`, l.ControlURL()+"/faults")
	var out strings.Builder
	c.Env, c.Stdout, c.Stderr = append(os.Environ(), "HOME="+dir), &out, &out
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	t.Parallel() // after the start: the trial only waits for three minutes, so it can run beside the tests that follow
	if err := c.Wait(); err != nil {
		tail(t, filepath.Join(dir, "out/serve.log"))
		t.Fatalf("%v\n%s", err, &out)
	}
	if _, err := os.Stat(filepath.Join(dir, "out/data/ledger.db")); err != nil {
		t.Errorf("the trial has no data folder of its own: %v", err)
	}
	report, err := os.ReadFile(filepath.Join(dir, "out/conformance/report.txt"))
	if want := "result=healed acts first=hypervigil"; !strings.Contains(string(report), want) {
		t.Errorf("%v, want %q in the report:\n%s", err, want, report)
	}
	if sent := l.Counters().VMs["MES01"].Commands; len(sent) != 1 {
		t.Errorf("commands %v, want one", sent)
	}
}
