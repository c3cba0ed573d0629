package installation

import (
	"cmp"
	"path/filepath"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// The folders of prometheus.yml and alertmanager.yml, for printed commands. Windows has no usual ones, so the reader fills them in.
var (
	PrometheusFolder   = cmp.Or(config.Here().Prometheus, "PROMETHEUS-FOLDER")
	AlertmanagerFolder = cmp.Or(config.Here().Alertmanager, "ALERTMANAGER-FOLDER")
)

// GenerateAll returns the command that connects Prometheus and Alertmanager. It names their files, because Windows requires that.
// The caller quotes configFile for the shell.
func GenerateAll(configFile string) string {
	return display.Program + " generate all --config " + configFile +
		" --prometheus " + filepath.Join(PrometheusFolder, "prometheus.yml") +
		" --alertmanager " + filepath.Join(AlertmanagerFolder, "alertmanager.yml")
}
