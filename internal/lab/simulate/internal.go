package simulate

import "time"

// internalFor is how long a component is in error before the exporter has counted three diagnostics, including the scrape
// that reports it.
const internalFor = 25 * time.Second

// actsOn reports whether a policy's internal_level covers a component, by the order of FailureConditionLevel; the judge's own
// copy.
func (j *judge) actsOn(vm, component string) bool {
	level := map[string]int{"system": 3, "resource": 4, "query_processing": 5}[component]
	return component != "" && level <= j.policy(vm).InternalLevel
}
