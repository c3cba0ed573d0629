//go:build e2e

package e2e

import (
	"os"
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
	t.Parallel() // the build is over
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
	t.Log(command(t, []string{"HOME=" + dir}, filepath.Join(dir, "trial"), "--program="+filepath.Join(bin, "hypervigil"),
		"--machine="+machine, "--credentials="+credentials, "--database=sales", "--listen="+addresses[0], "--out="+filepath.Join(dir, "out"),
		"--", curl, "-fsS", "-d", `{"fault": "service-crash", "vm": "MES01"}`, l.ControlURL()+"/faults"))
	report, err := os.ReadFile(filepath.Join(dir, "out/conformance/report.txt"))
	if want := "result=healed acts first=hypervigil"; !strings.Contains(string(report), want) {
		t.Errorf("%v, want %q in the report:\n%s", err, want, report)
	}
	if sent := l.Counters().VMs["MES01"].Commands; len(sent) != 1 {
		t.Errorf("commands %v, want one", sent)
	}
}
