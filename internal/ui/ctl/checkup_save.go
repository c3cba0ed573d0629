package ctl

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/checkup"
	"github.com/hypervigil/hypervigil/internal/setup/discover"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// checkupFiles are the paths of --html and --save. Both may be empty.
type checkupFiles struct {
	page, config string
	standalone   bool // the configuration is for "hypervigil serve"
}

// pageTitle begins the title of each page that a check-up writes.
const pageTitle = "<title>Check-up of "

// check refuses a page that would replace anything but the page of an earlier check-up.
func (f checkupFiles) check() error {
	if f.page == "" {
		return nil
	}
	if f.config != "" && samePath(f.page, f.config) {
		return fmt.Errorf("--html and --save both name %s; use two files", f.page)
	}
	switch old, err := os.ReadFile(f.page); {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return fmt.Errorf("--html: %w", err)
	case len(old) > 0 && !bytes.Contains(old, []byte(pageTitle)):
		return fmt.Errorf("--html %s: the file exists and is not the page of a check-up; use another name, such as checkup.html", f.page)
	}
	return nil
}

func samePath(a, b string) bool {
	absA, errA := filepath.Abs(a)
	absB, errB := filepath.Abs(b)
	return errA == nil && errB == nil && absA == absB
}

// write writes a web page without the accounts, and a configuration. It says what it wrote, and what comes next.
func (f checkupFiles) write(p *printer, r *checkup.Report, credentials *discover.Credentials, configuration []byte) error {
	if f.page != "" {
		var b bytes.Buffer
		// The path is checked again, because reading the cluster took a while and the file may have changed.
		if err := errors.Join(f.check(), r.HTML(&b, credentials.Accounts())); err != nil {
			return err
		}
		if err := putAll(io.Discard, []output{{path: f.page, content: b.Bytes(), force: true}}); err != nil {
			return err
		}
		p.line("Wrote the report to %s.", f.page)
	}
	if f.config == "" {
		return p.err
	}
	if err := saveConfiguration(io.Discard, f.config, configuration); err != nil {
		return err
	}
	p.line("Wrote the configuration to %s. It only monitors (mode: observe).", f.config)
	if f.standalone {
		p.line("Next, start monitoring (%sguides/one-program.md shows how to run this as a service):", display.Docs)
		p.line("  hypervigil serve --config %s", display.Shell(f.config))
	} else {
		p.nextSteps(f.config, credentials)
	}
	return p.err
}

// saveConfiguration writes a new hypervigil.yml. It never replaces one, because that may have edits.
func saveConfiguration(stdout io.Writer, path string, content []byte) error {
	err := putAll(stdout, []output{{path: path, content: content}})
	if errors.Is(err, errDiffers) {
		return existsError(path)
	}
	return err
}

// nextSteps says how the setup continues with a new hypervigil.yml.
func (p *printer) nextSteps(path string, credentials *discover.Credentials) {
	if credentials.Roles.Reader == config.IntegratedAccount && runtime.GOOS != "windows" {
		p.line("The services cannot use your ticket from kinit. Add an account with a keytab to the file:")
		p.line("  %s", config.IntegratedAccountWithKeytab)
	}
	p.line("Next, connect Prometheus and Alertmanager (%sguides/prometheus.md):", display.Docs)
	p.line("  %s", installation.GenerateAll(display.Shell(path)))
}
