package hang

import (
	"os"
	"runtime"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/hypervigil/hypervigil/internal/lab"
	programs "github.com/hypervigil/hypervigil/internal/test/support/external"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestEveryWayOfHanging has SQL Servers, hosts, guests and clusters hang for a minute, or as long as HANG_FOR says
// (make soak-hang: ten), and looks at every answer and at what is left.
func TestEveryWayOfHanging(t *testing.T) {
	quiet.Need(t)
	if runtime.GOOS != "linux" {
		t.Skip("a SYN that stays unanswered needs Linux")
	}
	o := Options{Dir: t.TempDir(), For: time.Minute, Every: 2 * time.Second}
	if s := os.Getenv("HANG_FOR"); s != "" {
		var err error
		if o.For, err = time.ParseDuration(s); err != nil {
			t.Fatal(err)
		}
	}
	o.realm(t)
	r, err := Run(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range r.Failures {
		t.Error(problem)
	}
	if least := r.Targets * int(o.For/(3*o.Every)); r.Scrapes < least {
		t.Errorf("%d scrapes of %d targets, want %d at least", r.Scrapes, r.Targets, least)
	}
	t.Logf("%d scrapes of %d targets, %d asked for again; after the deadline by the clock: median %v, 99th percentile %v, longest %v",
		r.Scrapes, r.Targets, r.Late, r.Wall[len(r.Wall)/2], r.Wall[len(r.Wall)*99/100], r.Wall[len(r.Wall)-1])
}

// realm starts a real KDC; if there is none, which is recorded as skipped, the others hang without it.
func (o *Options) realm(t *testing.T) {
	for _, program := range []string{"krb5kdc", "kdb5_util", "kadmin.local"} {
		there := false
		t.Run("Kerberos needs "+program, func(t *testing.T) {
			programs.Need(t, program)
			there = true
		})
		if !there {
			return
		}
	}
	r := kdctest.Start(t)
	o.KDC = r.Address
	o.Realm = &lab.Kerberos{
		Realm: r.Name, ConfigFile: r.Config, Services: r.Keytab(lab.ServiceWinRM, lab.ServiceSQL),
		Accounts: r.Keytab(lab.Accounts()...),
	}
}

// TestAHungNeighbourCostsNothing measures what a hung SQL Server and a hung host cost a healthy SQL Server, host and
// guest. Tests of this package do not run at the same time: both are about time.
func TestAHungNeighbourCostsNothing(t *testing.T) {
	quiet.Need(t)
	if runtime.GOOS != "linux" {
		t.Skip("a SYN that stays unanswered needs Linux")
	}
	list, err := Neighbours(t.Context(), t.TempDir(), 120, 4)
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range list {
		if n.Ratio > MaxSlowdown {
			t.Errorf("beside a hung %s, %s takes %.3f of its time in the best of four measurements; at most %.2f is allowed", n.Hung, n.Healthy,
				n.Ratio, MaxSlowdown)
		}
	}
}
