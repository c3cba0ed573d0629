//go:build !race

package standalone

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/alertmanager/template"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/freeport"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/stack"
	"github.com/hypervigil/hypervigil/internal/test/support/quiet"
	"github.com/hypervigil/hypervigil/internal/test/support/wallclock"
)

// jumping is the program in a process whose clock the test sets. SQL02 is only observed.
type jumping struct {
	running
	t       *testing.T
	lab     *lab.Lab
	file    string
	pages   *inbox
	process *stack.Process
	starts  int
}

func newJumping(t *testing.T) *jumping {
	t.Helper()
	if !wallclock.Supported {
		t.Skip("it needs Linux with amd64")
	}
	hook, pages := hookServer(t)
	l, file := newLab(t, "notify: {people: {webhook_configs: [{url: "+hook+"}]}}\n")
	before, after, _ := strings.Cut(string(must(os.ReadFile(file))), "- name: SQL02\n")
	check(t, os.WriteFile(file, []byte(before+"- name: SQL02\n"+strings.Replace(after, "policy: standard", "policy: observed", 1)), 0o600))
	return &jumping{running: running{url: "http://" + must(freeport.Addresses(1))[0]}, t: t, lab: l, file: file, pages: pages}
}

// setClock takes a text for wallclock.Follow.
func (j *jumping) setClock(text string) {
	check(j.t, os.WriteFile(j.file+".clock", []byte(text), 0o600))
}

func (j *jumping) launch() {
	j.starts++
	environment := []string{wallclock.FileVariable + "=" + j.file + ".clock"}
	process := must(stack.StartProcess(filepath.Dir(j.file), fmt.Sprint("start", j.starts), must(os.Executable()), environment,
		"serve", j.file, strings.TrimPrefix(j.url, "http://")))
	j.t.Cleanup(func() {
		process.Kill()
		if j.t.Failed() {
			j.t.Log(string(must(os.ReadFile(process.Log))))
		}
	})
	check(j.t, process.WaitReady(j.t.Context(), j.t.Output(), j.url+"/-/ready"))
	j.process = process
}

// messages lists the status, the name and the VM of the first alert of each message.
func (j *jumping) messages() (list []string) {
	for _, request := range j.pages.with(`"alerts"`) {
		_, body, _ := strings.Cut(request, " ")
		var data template.Data
		check(j.t, json.Unmarshal([]byte(body), &data))
		first := data.Alerts[0]
		list = append(list, strings.TrimSpace(first.Status+" "+first.Labels["alertname"]+" "+first.Labels["vm"]))
	}
	return list
}

// finds reports whether a query has a result.
func (r *running) finds(query string) bool {
	return r.shows("/prometheus/api/v1/query?query="+url.QueryEscape(query), `"value"`)
}

func TestTheProgramOutlastsItsClock(t *testing.T) {
	quiet.Need(t) // it limits the time until a command, and a process of its own has no virtual time
	const down, jumped = "firing SQLServerUnreachable SQL02", "firing HypervigilClockJumped"
	for name, c := range map[string]struct {
		atStart string
		steps   []string
		restart bool
		says    string
		want    []string
	}{
		"55 days ahead, corrected at a restart": {
			atStart: "1320h", steps: []string{"0s"}, restart: true, says: "jumped back by 5",
			want: []string{jumped, "firing HypervigilRestarted", down},
		},
		"55 days ahead, and then 10 min behind": {steps: []string{"1320h", "-10m"}, says: "jumped forward by 55d.", want: []string{jumped, down}},
		"paused for an hour":                    {steps: []string{"0s 1h"}, want: []string{down}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := newJumping(t)
			j.setClock(c.atStart)
			j.launch()
			j.ready(t)
			must(j.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL02"}))
			until(t, "the page", func() bool { return slices.Contains(j.messages(), down) })
			until(t, "its delivery is recorded", func() bool { return j.finds("hypervigil_outbox_delivered_messages_total > 0") })
			code, body := j.request("POST", "/api/v1/silences", `{"cluster":"hv-lab","alert":"SQLServerBackupTooOld","reason":"new disks"}`)
			if code != http.StatusCreated {
				t.Fatalf("silence: %d %s", code, body)
			}

			for n, step := range c.steps {
				if c.restart {
					j.process.Kill()
				}
				j.setClock(step)
				if c.restart {
					j.launch()
				}
				until(t, "the gap in the log", func() bool { return strings.Count(string(must(os.ReadFile(j.process.Log))), "alerts resume") > n })
				until(t, "the message about the clock", func() bool { return len(j.pages.with(c.says)) > 0 })
				until(t, "a new sample on the disk", func() bool { return j.finds("time() - timestamp(go_goroutines) < 15") })
				if !j.shows("/alertmanager/api/v2/silences", `"state":"active"`) {
					t.Errorf("the silence is not active at %q", step)
				}
			}
			must(j.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}))
			crashed := time.Now()
			until(t, "a command", func() bool { return len(j.lab.Counters().VMs["SQL01"].Commands) > 0 })
			if took := time.Since(crashed); took > 50*time.Second {
				t.Errorf("the command came after %s", took)
			}
			until(t, "SQL01 healed", func() bool { return j.shows("/api/v1/incidents", "Recovered by Hypervigil") })
			until(t, "a Watchdog", func() bool { return j.shows("/api/v1/overview", "alerts arriving") })
			until(t, "all messages", func() bool { return len(j.messages()) >= len(c.want) })
			time.Sleep(20 * time.Second) // a wrong page would leave within group_wait
			// The crash of SQL01 rightly pages if the rules do not know yet that the receiver can act.
			got := slices.DeleteFunc(j.messages(), func(m string) bool { return strings.HasSuffix(m, "SQL01") })
			if slices.Sort(got); !slices.Equal(got, c.want) {
				t.Errorf("messages: %q, want %q", got, c.want)
			}
		})
	}
}
