//go:build !race

package standalone

import (
	"encoding/json"
	"flag"
	"net/url"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

var shapesFor = flag.Duration("shapes-for", 5*time.Minute, "how long healthy availability groups of every shape are monitored")

// TestHealthyGroupsOfEveryShape: no alert fires, and none is on its way. Only the readiness may be pending for a while, because
// the receiver has not read everything at its start.
func TestHealthyGroupsOfEveryShape(t *testing.T) {
	proof.Need(t)
	spec := model.Spec{Cluster: "hv-lab", Profile: model.Paper()}.WithGroupShapes()
	inVirtualTime(t, spec, config.Act, nil, func(v *virtual) {
		find := func(query string) []any {
			var answer struct{ Data struct{ Result []any } }
			check(v.t, json.Unmarshal([]byte(v.get(config.PrometheusPath+"/api/v1/query?query="+url.QueryEscape(query))), &answer))
			return answer.Data.Result
		}
		for began := time.Now(); time.Since(began) < *shapesFor; {
			time.Sleep(5 * time.Minute)
			alerts := find(`last_over_time(ALERTS{alertname!~"Watchdog|HypervigilRescueNotReady"}[5m]) or ALERTS{alertname!="Watchdog"}`)
			if len(alerts) > 0 {
				v.t.Fatalf("after %s: %v", time.Since(began), alerts)
			}
		}
		if judged := find("database:ag_backup_newest:timestamp_seconds"); len(judged) != 6 {
			v.t.Errorf("backups of %v, want those of six databases", judged)
		}
		if pages := v.sent(); len(pages) > 0 {
			v.t.Error(describe(pages, firstStart))
		}
	})
}
