package main

import (
	"context"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/setup/drill"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
)

// TestTheLargestClusterAnswersTheExporter: it is not the lab, so a new property in a query would be missed only by the next make bench.
func TestTheLargestClusterAnswersTheExporter(t *testing.T) {
	quiet.Need(t)
	dir := t.TempDir()
	ctx, stop := context.WithCancel(t.Context())
	served := make(chan error, 1)
	go func() { served <- serveCluster(ctx, dir); stop() }()
	defer func() {
		stop()
		if err := <-served; err != nil {
			t.Error(err)
		}
	}()
	if err := drill.Until(ctx, func() bool { _, err := os.Stat(filepath.Join(dir, readyFile)); return err == nil }); err != nil {
		t.Fatal(err)
	}
	e, err := exporter.New(exporter.Options{ConfigFile: filepath.Join(dir, configFile), Logger: log.NewNopLogger(), Registry: prometheus.NewRegistry()})
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close(ctx)
	s := httptest.NewServer(e.Handler())
	defer s.Close()
	if _, err := scrapeLines(ctx, s.URL, "wsfc"); err != nil {
		t.Error(err)
	}
}
