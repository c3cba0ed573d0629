package report

import "github.com/hypervigil/hypervigil/internal/reporting/history"

// OfTotals is the availability of any period, rounded and compared with the target as in a report.
func OfTotals(s history.Subject, t history.Totals, targetPercent float64) Availability {
	return availabilityOf(s, t, targetPercent, 0)
}
