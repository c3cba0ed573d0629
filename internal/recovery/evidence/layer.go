package evidence

import "github.com/hypervigil/hypervigil/internal/config"

// Layer is what a machine must have for the reading.
func (f Field) Layer() config.Layer {
	switch f {
	case FieldViews, FieldMonitoring, FieldPlacement, FieldMigrated:
		return config.LayerCluster
	}
	if f.Source() == FromHosts {
		return config.LayerHost
	}
	return config.LayerWindows
}

// Within returns the readings that a machine of a layer has. Without a cluster, the copies on the hosts take the place of the views.
func Within(layer config.Layer, fields []Field) []Field {
	if layer.Has(config.LayerCluster) {
		return fields
	}
	var kept []Field
	for _, f := range fields {
		if f == FieldViews {
			f = FieldCopies
		}
		if layer.Has(f.Layer()) {
			kept = append(kept, f)
		}
	}
	return kept
}
