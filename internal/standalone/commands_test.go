//go:build !race

package standalone

import (
	"encoding/json"
	"html"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

var (
	// printedCommand is a command line after a colon, a quote, "run" or nothing. It ends with its sentence, line or quote, or at a verb.
	printedCommand = regexp.MustCompile("(?m)(?:^ *|: |  |`|\\. |\\b(?:[Rr]un|which) )(hypervigil(?:ctl)? [a-z].*?)" +
		"(?:[.,;:]? *$|[.,;:] |`| (?:shows|lists)\\b)")
	templateAction = regexp.MustCompile(`\{\{.*?\}\}`)
	htmlTag        = regexp.MustCompile(`<[^>]*>`)
	shellWord      = regexp.MustCompile(`'[^']*'|\S+`)
	// nothingToDo matches the answers to commands of rules that do not fire. Such a command has reached the receiver, and was let in.
	nothingToDo = regexp.MustCompile(`pause "lost-ledger" not found|has no (open )?incident|has not switched it off`)
)

// reader types each command that it reads, in a shell without a connection file, and reads the output too.
type reader struct {
	*virtual
	done []string
}

// read runs the commands in a text, each of them once.
func (r *reader) read(where, text string) {
	for _, m := range printedCommand.FindAllStringSubmatch(text, -1) {
		if !slices.Contains(r.done, m[1]) {
			r.run(where, m[1])
		}
	}
}

func (r *reader) run(where, line string) {
	r.done = append(r.done, line)
	var args []string
	for _, word := range shellWord.FindAllString(strings.Replace(line, "--token-file FILE", r.tokenFlag(), 1), -1) {
		args = append(args, strings.Trim(word, "'"))
	}
	if args[0] != "hypervigil" {
		r.t.Errorf("%s names a program that is not installed: %s", where, line)
	}
	if strings.HasPrefix(line, "hypervigil generate all") { // it would change /etc/prometheus
		r.t.Errorf("%s has a command for a separate Prometheus: %s", where, line)
		return
	}
	if args[1] == "run" {
		args = append(args, "--yes")
	}
	var stdout, stderr strings.Builder
	program := ctl.Program{Name: "hypervigil", Serves: true, Notify: TestNotify, CheckNotify: CheckNotify}
	code := program.Run(r.t.Context(), args[1:], &stdout, &stderr)
	if args[1] != "runbook" {
		r.t.Logf("%s: exit status %d %s", line, code, &stderr)
	}
	failed := code == 1 || code == 2 // the other codes report the state of the cluster
	if failed && !nothingToDo.MatchString(stderr.String()) {
		r.t.Errorf("%s has the command %s: exit status %d: %s%s", where, line, code, &stdout, &stderr)
	}
	if args[1] != "runbook" && args[1] != "generate" { // these print examples
		r.read("the output of "+line, stdout.String()+stderr.String())
	}
}

func (r *reader) tokenFlag() string {
	return "--token-file '" + filepath.Join(r.dir, "ada.token") + "'"
}

// readPage reads the text of a page of the console.
func (r *reader) readPage(path string) {
	_, page, _ := strings.Cut(r.get(path), "<main")
	page, _, _ = strings.Cut(page, "</main>")
	r.read("the page "+path, html.UnescapeString(htmlTag.ReplaceAllString(page, "\n")))
}

// readRules reads every annotation of the loaded rules, with all its alternatives.
func (r *reader) readRules() {
	var answer struct {
		Data struct {
			Groups []struct {
				Rules []struct {
					Name        string
					Annotations map[string]string
				}
			}
		}
	}
	check(r.t, json.Unmarshal([]byte(r.get("/prometheus/api/v1/rules")), &answer))
	labels := strings.NewReplacer("{{ $labels.cluster }}", "hv-lab", "{{ $labels.vm }}", "SQL01", "{{ $labels.credential }}", "reader")
	for _, group := range answer.Data.Groups {
		for _, rule := range group.Rules {
			for _, text := range rule.Annotations {
				r.read("the rule "+rule.Name, templateAction.ReplaceAllString(labels.Replace(text), "\n"))
			}
		}
	}
}

// TestEveryPrintedCommandWorks in an installation that differs from the usual one in program, folder, port and approvers.
func TestEveryPrintedCommandWorks(t *testing.T) {
	proof.Need(t)
	ostest.CacheDir(t)
	t.Setenv("USER", "ada")
	needApproval := func(dir string) {
		file := filepath.Join(dir, "hypervigil.yml")
		text := strings.Replace(string(must(os.ReadFile(file))), "mode: act", "mode: act\n      rungs: {restart_service: propose}", 1)
		check(t, os.WriteFile(file, []byte(text), 0o600))
	}
	otherPort := func(v *virtual, o *Options) { o.CommandURL = v.url }
	site{spec: cluster(model.Fault{}), mode: config.Act, prepare: needApproval, flags: otherPort}.play(t, func(v *virtual) {
		v.t.Setenv("HYPERVIGIL_CONNECTION", "")
		r := &reader{virtual: v}
		typed := func(command string) { r.run("the test", "hypervigil "+command+" --receiver.url "+v.url) }
		r.readRules()
		r.readPage("/preflight")
		typed("silence SQLServerBackupTooOld --reason test " + r.tokenFlag())
		typed("pause --cluster hv-lab --vm SQL01 --reason test")
		typed("maintenance start --cluster hv-lab --reason test " + r.tokenFlag())

		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}))
		time.Sleep(4 * time.Minute)
		incident := v.overview().Causes[0].Incident
		r.done = nil // the same commands have more to say now
		for _, path := range []string{"/", "/vms/hv-lab/SQL01", "/silences", "/maintenance"} {
			r.readPage(path)
		}
		typed("status")
		typed("incidents")
		r.readPage("/incidents/" + incident)
		for _, mail := range v.mail.Mailbox() {
			r.read("the mail "+mail.Subject, mail.Text)
		}
		v.within(2*time.Minute, "healthy after the printed approval", func() bool { o := v.overview(); return o.AllHealthy() })
	})
}
