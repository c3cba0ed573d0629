package exporter_test

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-kit/log"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/hypervigil/hypervigil/exporter"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

// TestReloadsSendNoRejectedPasswordAgain: an administrator corrects hypervigil.yml five times while a password is wrong. SQL Server gets it
// once, and the domain twice at most. Saving its file again allows another try.
func TestReloadsSendNoRejectedPasswordAgain(t *testing.T) {
	for _, tt := range []struct {
		scheme                   config.Scheme
		credential, module, name string
		maximum                  int64
	}{
		{config.Basic, "sql-monitor", "mssql_availability", "hv-lab/SQL01/MSSQLSERVER", 1},
		{config.NTLM, "winrm-reader", "hyperv", "hv-lab/HV1", 2},
	} {
		virtual.Run(t, tt.credential, func(t *testing.T) {
			s := serveLab(t, lab.Options{Spec: model.Default(still(nil)), Scheme: tt.scheme}, lab.ConfigOptions{})
			var sent atomic.Int64
			s.lab.Alter(lab.Alteration{Rejected: func(machine, _ string) {
				if tt.scheme == config.NTLM || machine == "SQL01" {
					sent.Add(1)
				}
			}})
			secret := filepath.Join(filepath.Dir(s.config), tt.credential+".pass")
			if err := os.WriteFile(secret, []byte("wrong"), 0o600); err != nil {
				t.Fatal(err)
			}
			probe := func() {
				t.Helper()
				if all, _ := s.scrape(t, tt.module, tt.name, 60); len(present(all, "probe_failure_reason")) == 0 && tt.scheme == config.Basic {
					t.Error("the probe succeeded")
				}
			}
			probe()
			for range 5 {
				s.reload(t)
				probe()
			}
			before := sent.Load()
			if before < 1 || before > tt.maximum {
				t.Errorf("the wrong password was sent %d times over five reloads, want 1 to %d", before, tt.maximum)
			}
			info, err := os.Stat(secret) // the file system has the real clock
			if err != nil {
				t.Fatal(err)
			}
			later := info.ModTime().Add(time.Minute)
			if err := os.Chtimes(secret, later, later); err != nil {
				t.Fatal(err)
			}
			probe()
			if sent.Load() == before {
				t.Error("the password was saved again, and not sent")
			}
		})
	}
}

// TestRestartsSendNoRejectedPasswordAgain, nor do crashes. Without a folder, the exporter says once that it cannot remember it.
func TestRestartsSendNoRejectedPasswordAgain(t *testing.T) {
	for _, tt := range []struct {
		name, folder string
		crash        bool
		want         int64
	}{{"restart", "", false, 1}, {"crash", "", true, 1}, {"no folder", "missing", true, 6}} {
		virtual.Run(t, tt.name, func(t *testing.T) {
			s := serveLab(t, lab.Options{Spec: model.Default(still(nil))}, lab.ConfigOptions{})
			var sent atomic.Int64
			s.lab.Alter(lab.Alteration{Rejected: func(machine, _ string) {
				if machine == "SQL01" {
					sent.Add(1)
				}
			}})
			secret := filepath.Join(filepath.Dir(s.config), "sql-monitor.pass")
			right, err := os.ReadFile(secret)
			if err != nil {
				t.Fatal(err)
			}
			write(t, secret, "wrong")
			folder := filepath.Join(t.TempDir(), tt.folder)
			restart := func() {
				t.Helper()
				last := s.Exporter
				if !tt.crash {
					if err := last.Close(t.Context()); err != nil {
						t.Fatal(err)
					}
				}
				if s.Exporter, err = exporter.New(exporter.Options{
					ConfigFile: s.config, Logger: log.NewLogfmtLogger(&s.seen), Registry: prometheus.NewPedanticRegistry(), Storage: folder,
				}); err != nil {
					t.Fatal(err)
				}
				if tt.crash {
					t.Cleanup(func() { _ = last.Close(context.Background()) })
				}
			}
			for range 6 {
				restart()
				for range 2 {
					if all, _ := s.scrape(t, "mssql_availability", "hv-lab/SQL01/MSSQLSERVER", 60); len(present(all, "probe_failure_reason")) == 0 {
						t.Error("a wrong password was accepted")
					}
				}
			}
			if n := sent.Load(); n != tt.want {
				t.Errorf("the wrong password was sent %d times over five restarts, want %d", n, tt.want)
			}
			if n := strings.Count(s.seen.String(), "rejected passwords not remembered"); (n > 0) != (tt.folder != "") || n > 6 {
				t.Errorf("%d warnings in six runs", n)
			}
			if tt.folder != "" {
				return
			}
			file := filepath.Join(folder, "passwords.json")
			if b, err := os.ReadFile(file); err != nil || !strings.Contains(string(b), "18456") || strings.Contains(string(b), "wrong") {
				t.Errorf("%s, %v: want the rejection, and no password", b, err)
			}
			if i, err := os.Stat(file); err != nil || runtime.GOOS != "windows" && i.Mode().Perm() != 0o600 {
				t.Errorf("%v, %v, want a file for nobody else", i, err)
			}
			write(t, secret, string(right))
			restart()
			if all, _ := s.scrape(t, "mssql_availability", "hv-lab/SQL01/MSSQLSERVER", 60); len(present(all, "probe_failure_reason")) > 0 {
				t.Error("the corrected password was not tried at once")
			}
			write(t, file, "{")
			restart()
			if !strings.Contains(s.seen.String(), "rejected passwords not recalled") {
				t.Error("a damaged file is not reported")
			}
		})
	}
}
