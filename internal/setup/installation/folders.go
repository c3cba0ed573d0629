package installation

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// Windows has no usual folders for Prometheus and Alertmanager. Printed commands have these placeholders there.
const (
	prometheusPlaceholder   = "PROMETHEUS-FOLDER"
	alertmanagerPlaceholder = "ALERTMANAGER-FOLDER"
)

// The folders of prometheus.yml and alertmanager.yml, for printed commands.
var (
	PrometheusFolder   = cmp.Or(config.Here().Prometheus, prometheusPlaceholder)
	AlertmanagerFolder = cmp.Or(config.Here().Alertmanager, alertmanagerPlaceholder)
)

// GenerateAll returns the command that connects Prometheus and Alertmanager. It names their files, because Windows requires that.
// The caller quotes configFile for the shell.
func GenerateAll(configFile string) string {
	return display.Program + " generate all --config " + configFile +
		" --prometheus " + filepath.Join(PrometheusFolder, "prometheus.yml") +
		" --alertmanager " + filepath.Join(AlertmanagerFolder, "alertmanager.yml")
}

// CheckFilledIn returns an error if the folder of a file is still a placeholder. No program would read a file there.
func CheckFilledIn(path string) error {
	switch folder := filepath.Dir(path); folder {
	case prometheusPlaceholder:
		return fmt.Errorf("%s is a placeholder; replace it with the folder of your prometheus.yml", folder)
	case alertmanagerPlaceholder:
		return fmt.Errorf("%s is a placeholder; replace it with the folder of your alertmanager.yml", folder)
	}
	return nil
}
