package ctl

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
)

// problemQuery finds one kind of problem in the readings of a target.
type problemQuery struct {
	query string // $of stands for the target
	text  string // $NAME stands for a label
	// listed is a label. Series that differ only in it share one sentence, which ends with their values.
	listed string
	// hasError says that a repeated reading logs the exact error.
	hasError bool
}

// problemQueries has what runbooks ask for. Their tables explain the reasons and states, so the texts show these unchanged. It is never
// modified.
var problemQueries = []problemQuery{
	{query: `probe_failure_reason{$of} == 1`, text: "These readings fail with the reason $reason", listed: "collector", hasError: true},
	{query: `wsfc_view_failure_reason{$of} == 1`, text: "These nodes fail with the reason $reason", listed: "node", hasError: true},
	{query: `wsfc_vm_unknown{$of} == 1`, text: "These VMs are not in hypervigil.yml", listed: "group"},
	{query: `mssql_server_diagnostics_state{$of, state=~"warning|error"} == 1`, text: "The component $component has the state $state"},
	{query: `mssql_database_state{$of, state!="online"} == 1`, text: "These databases have the state $state", listed: "database"},
	{query: `mssql_write_probe_failure_reason{$of} == 1`, text: "The test write to $database fails with the reason $reason", hasError: true},
	{
		query: `time() - mssql_database_last_good_checkdb_timestamp_seconds{$of} > 14 * 86400`,
		text:  "These databases had no successful DBCC CHECKDB here for 14 days", listed: "database",
	},
	{query: `hyperv_guest_windows_service_state{$of, state!="running"} == 1`, text: "The service $service has the state $state"},
	{query: `hyperv_guest_windows_service_check_state{$of, state!="ok"} == 1`, text: "The check of $service has the state $state"},
	{query: `hyperv_guest_application_http_up{$of} == 0`, text: "The check application.http fails"},
	{query: `hyperv_guest_application_tcp_state{$of, state!="connected"} == 1`, text: "The check application.tcp has the state $state"},
	{query: `hyperv_guest_application_service_installed{$of} == 0`, text: "The application's service $service is not installed"},
	{
		query: `hyperv_guest_application_service_state{$of, state!="running"} == 1`,
		text:  "The application's service $service has the state $state",
	},
}

// foundSeries is a series in the result of a query.
type foundSeries struct {
	Labels map[string]string `json:"metric"`
}

// problemsOf returns a sentence for each problem of a target, and the scrape jobs that have an exact error to show.
func (a *api) problemsOf(ctx context.Context, target string) (problems []string, failedJobs map[string]bool, err error) {
	failedJobs = map[string]bool{}
	for _, q := range problemQueries {
		var answer struct {
			Data struct {
				Result []foundSeries `json:"result"`
			} `json:"data"`
		}
		query := strings.ReplaceAll(q.query, "$of", fmt.Sprintf("instance=%q", target))
		_, err := a.below(config.PrometheusPath).withQuery("query", query).get(ctx, &answer, "query")
		if err != nil {
			return nil, nil, err
		}
		problems = append(problems, q.sentences(answer.Data.Result)...)
		for _, series := range answer.Data.Result {
			if q.hasError {
				failedJobs[series.Labels["job"]] = true
			}
		}
	}
	return problems, failedJobs, nil
}

func (q problemQuery) sentences(result []foundSeries) []string {
	valuesByText := map[string][]string{}
	for _, series := range result {
		text := os.Expand(q.text, func(label string) string { return series.Labels[label] })
		valuesByText[text] = append(valuesByText[text], series.Labels[q.listed])
	}
	texts := slices.Sorted(maps.Keys(valuesByText))
	if q.listed == "" {
		return texts
	}
	for n, text := range texts {
		values := valuesByText[text]
		slices.Sort(values)
		texts[n] = text + ": " + strings.Join(slices.Compact(values), ", ")
	}
	return texts
}
