package ctl

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-logfmt/logfmt"

	"github.com/hypervigil/hypervigil/internal/config"
)

// repeatTimeout limits a repeated reading. An operator waits, and the readings of a dead machine would take up to 2 min.
const repeatTimeout = requestTimeout - 2*time.Second

// exactErrors repeats failed readings, because metrics have only a reason and no error text. The running program reads, with its own
// account, so its protection against a lockout applies.
func (a *api) exactErrors(ctx context.Context, failed []scrape) []string {
	byScrape := make([][]string, len(failed))
	var wg sync.WaitGroup
	for n, s := range failed {
		wg.Go(func() {
			page, err := a.debugPage(ctx, s)
			if err != nil {
				byScrape[n] = []string{"repeat the reading: " + err.Error()}
				return
			}
			byScrape[n] = loggedErrors(page)
		})
	}
	wg.Wait()
	all := slices.Concat(byScrape...)
	slices.Sort(all)
	return slices.Compact(all)
}

// debugPage runs the probe of a scrape, and returns the page with its log.
func (a *api) debugPage(ctx context.Context, s scrape) (string, error) {
	inner, err := url.Parse(s.URL) // its host exists only inside the program
	if err != nil {
		return "", err
	}
	address := a.base.JoinPath(config.ExporterPath, "probe")
	address.RawQuery = inner.RawQuery + "&debug=true"
	client := *a
	client.header = a.header.Clone()
	client.header.Set("X-Prometheus-Scrape-Timeout-Seconds", fmt.Sprint(repeatTimeout.Seconds()))
	page, err := client.send(ctx, http.MethodGet, address, nil)
	return string(page), err
}

// loggedErrors returns the errors in the log of a debug page.
func loggedErrors(page string) []string {
	_, rest, _ := strings.Cut(page, "\n# log\n")
	lines, _, _ := strings.Cut(rest, "\n# metrics\n")
	decoder := logfmt.NewDecoderSize(strings.NewReader(lines), len(lines)+1)
	var list []string
	for decoder.ScanRecord() {
		fields := map[string]string{}
		for decoder.ScanKeyval() {
			fields[string(decoder.Key())] = string(decoder.Value())
		}
		text := fields["err"]
		if text == "" || text == "null" { // that is how a nil error is logged
			continue
		}
		if fields["node"] != "" {
			text = fields["node"] + ": " + text
		}
		if fields["needs"] != "" {
			text += "; the account needs " + fields["needs"]
		}
		list = append(list, text)
	}
	return list
}
