package onsite

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/guard"
	"github.com/hypervigil/hypervigil/internal/recovery/incident"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// clusterWords finds a line that somebody without a cluster should not have to read.
var clusterWords = regexp.MustCompile(`(?i).*(cluster|\bnodes?\b|\broles?\b|quorum|failover).*`)

func TestADrillWithoutACluster(t *testing.T) {
	for layer, impossible := range map[config.Layer]string{config.LayerWindows: "guest-crash", config.LayerHost: "host-power-off"} {
		virtual.Run(t, string(layer), func(t *testing.T) {
			c := startWith(t, lab.Options{Spec: model.Default(model.Quick()).On(layer)}, func(c *chain) {
				i := incident.Incident{ID: "i1", Subject: subject, Phase: incident.Healed, OpenedAt: time.Now().Add(time.Minute)}
				i.Verdicts = []guard.Verdict{{Guard: "G12", Name: "quorum", Outcome: guard.NotApplicable}}
				c.set(i)
			})
			c.options.ping = func(_ context.Context, _ string, answered func()) error {
				answered()
				return nil
			}
			report, err := Run(t.Context(), c.options)
			if err != nil {
				t.Fatalf("%v\n%s", err, &c.out)
			}
			dir := t.TempDir()
			if err := report.Save(dir, "report"); err != nil {
				t.Fatal(err)
			}
			page, err := os.ReadFile(filepath.Join(dir, "report.md"))
			if lines := clusterWords.FindAllString(c.out.String()+string(page), -1); lines != nil || err != nil {
				t.Errorf("the drill says %q, %v", lines, err)
			}
			c.options.Fault = impossible
			if _, err := Run(t.Context(), c.options); err == nil || !strings.Contains(err.Error(), "runs_on: "+string(layer)) {
				t.Errorf("%s: %v, want an error that names runs_on", impossible, err)
			}
		})
	}
}

func TestTheLoadFindsExpressWithoutBrowser(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		if runtime.GOOS != "linux" {
			t.Skip("the lab's addresses need Linux")
		}
		c := startWith(t, lab.Options{Spec: model.Single(model.Quick()), WithoutBrowser: true}.AsInstalled(), nil)
		c.options.Cluster = "plant"
		c.options.VM = "MES01"
		c.options.Instance = "SQLEXPRESS"
		c.wantNoTables(t) // this needs a login
	})
}
