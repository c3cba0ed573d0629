package receiver

import (
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
)

func TestAReloadNamesTheModeThatStillObserves(t *testing.T) {
	t.Parallel()
	site := func(cluster, policy config.Mode) *config.Config {
		vms := []*config.VirtualMachine{{Name: "SQL01", Policy: "standard"}}
		cfg := &config.Config{Clusters: []*config.Cluster{{Name: "hv", Mode: cluster, VirtualMachines: vms}}}
		cfg.Receiver.Policies = map[string]*config.Policy{"standard": {Mode: policy}}
		return cfg
	}
	observing := site(config.Observe, config.Observe)
	acting := site(config.Act, config.Act)
	for name, tt := range map[string]struct {
		old, next *config.Config
		want      string
	}{
		"only the cluster": {observing, site(config.Act, config.Observe), "receiver.policies"},
		"only the policy":  {observing, site(config.Observe, config.Act), "clusters"},
		"both":             {observing, acting, ""},
		"switched off":     {acting, site(config.Observe, config.Act), ""},
	} {
		_, got, _ := strings.Cut(strings.Join(stillObserved(tt.old, tt.next), "\n"), "mode below ")
		if got != tt.want {
			t.Errorf("%s: the warning names %q, want %q", name, got, tt.want)
		}
	}
}
