//go:build !race

package standalone

import (
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/docs"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// twoGuests is a small site: SQL01 on HV1, and SQL02 on HV2.
func twoGuests() model.Spec {
	spec := model.Default(model.Paper())
	spec.VMs = spec.VMs[:2]
	return spec
}

// substitute replaces what an expression matches in hypervigil.yml.
func (v *virtual) substitute(expression, with string) {
	v.t.Helper()
	text := string(must(os.ReadFile(v.file)))
	changed := regexp.MustCompile(expression).ReplaceAllString(text, with)
	if changed == text {
		v.t.Fatalf("hypervigil.yml has no %s", expression)
	}
	v.write(filepath.Base(v.file), changed)
}

// succeeds runs a command that must succeed, and returns what it prints.
func (v *virtual) succeeds(line string) string {
	v.t.Helper()
	code, output := v.command(line)
	if code != 0 {
		v.t.Errorf("%s: exit status %d: %s", line, code, output)
	}
	return output
}

func TestEachPasswordReachesOnlyItsMachines(t *testing.T) {
	ostest.CacheDir(t)
	var mu sync.Mutex
	reached := map[string]map[string]bool{}
	note := func(machine, user string) {
		mu.Lock()
		defer mu.Unlock()
		if reached[user] == nil {
			reached[user] = map[string]bool{}
		}
		reached[user][machine] = true
	}
	install := func(v *virtual, _ *Options) {
		v.lab.Alter(lab.Alteration{Login: note})
		local := strings.ReplaceAll(must(v.lab.RealmCredentials("plant")), `CORP\`, "")
		v.substitute(`  guest-operator: .*\n`, must(v.lab.RealmCredentials("guest"))+local)
		v.substitute(`    guest_operator: `, "    guest_reader: guest-reader\n$0")
		v.substitute(`(?s)name: SQL02.*?guest: \{`, "${0}reader: plant-reader, operator: plant-operator, ")
	}
	realms := map[string]string{"SQL01": "guest", "SQL02": "plant", "SQL07": "guest", "DMZ1": "dmz", "DMZ2": "dmz"}
	site{spec: twoGuests(), mode: config.Act, installed: true, realms: realms, flags: install}.play(t, func(v *virtual) {
		v.succeeds("hypervigil preflight --config " + v.file)
		v.succeeds("hypervigil preflight conformance --config " + v.file + " --out " + filepath.Join(v.dir, "conformance"))
		for _, vm := range []string{"SQL01", "SQL02"} {
			must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: vm}))
			time.Sleep(10 * time.Second)
			v.within(time.Minute, vm+" is recovered", func() bool { return v.overview().SQLServers.States[overview.Healthy] == 2 })
		}
		for _, vm := range []string{"DMZ1", "DMZ2", "SQL07"} { // two reject guest_reader, which must not hide the third
			check(t, v.lab.Change(model.Change{Kind: model.AddVM, VM: vm}))
		}
		if _, found := v.command("hypervigil discover --update " + v.file); !strings.Contains(found, "+ VM SQL07") {
			t.Errorf("discover does not find the new VM: %s", found)
		}
		if pages := v.sent(); len(pages) > 0 {
			t.Errorf("%s, want none", describe(pages, firstStart))
		}

		// A check-up has only a file of credentials, and so cannot know of a guest with accounts of its own.
		for _, vm := range []string{"DMZ1", "DMZ2", "SQL02"} {
			check(t, v.lab.Change(model.Change{Kind: model.RemoveVM, VM: vm}))
		}
		node, file, err := v.lab.Discovery()
		check(t, err)
		ofHosts, _, _ := strings.Cut(string(must(os.ReadFile(file))), "  guest-operator:")
		v.write("realms.yml", ofHosts+must(v.lab.RealmCredentials("guest")))
		_, report := v.command("hypervigil checkup " + node + " --credentials " + filepath.Join(v.dir, "realms.yml"))
		if !strings.Contains(report, "2 SQL Servers") {
			t.Errorf("checkup does not read both SQL Servers: %s", report)
		}
	})
	got := map[string]string{}
	for user, machines := range reached {
		got[user] = strings.Join(slices.Sorted(maps.Keys(machines)), " ")
	}
	delete(got, "hypervigil") // the logins of SQL Server
	delete(got, "hv-admin")
	want := map[string]string{
		"hv-reader": "HV1 HV2 HV3", "hv-operator": "HV1 HV2 HV3",
		"guest-hv-reader": "DMZ1 DMZ2 SQL01 SQL07", "guest-hv-guest": "SQL01 SQL07",
		"plant-hv-reader": "SQL02", "plant-hv-guest": "SQL02",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("machines that got a login of each account (-want +got):\n%s", diff)
	}
}

// TestAPlannedChangeOfAPasswordPagesNobody takes the time, the entry and the commands from the manual.
func TestAPlannedChangeOfAPasswordPagesNobody(t *testing.T) {
	proof.Need(t)
	ostest.CacheDir(t)
	_, section, _ := strings.Cut(string(must(docs.Manual.ReadFile("guides/accounts.md"))), "## Change a password")
	section, _, _ = strings.Cut(section, "\n## ")
	allowed := must(time.ParseDuration(regexp.MustCompile(`within (\d+) s`).FindStringSubmatch(section)[1] + "s"))
	entry := regexp.MustCompile(`reader: \{.*\}`).FindString(section)
	commands := regexp.MustCompile("`(hypervigil .*?)`").FindAllStringSubmatch(section, -1)
	site{spec: twoGuests(), mode: config.Act, installed: true}.play(t, func(v *virtual) {
		t.Chdir(v.dir)
		change := func(user, password string) {
			check(t, v.lab.Change(model.Change{Kind: model.NewPassword, Account: user, To: password}))
		}
		change("hypervigil", "second")
		change("hv-reader", "second")
		time.Sleep(allowed)
		v.write("sql-monitor.pass", "second")
		v.write("winrm-reader.pass", "second")
		time.Sleep(3 * time.Minute)

		rejected := func(machine, _ string) { t.Errorf("%s has rejected a password, want no gap", machine) }
		v.lab.Alter(lab.Alteration{Passwords: map[string]string{"hv-reader" + lab.Twin: "other"}, Rejected: rejected})
		v.write("reader-2.pass", "other")
		v.substitute(`reader: \{.*\}`, entry)
		v.succeeds(commands[0][1])
		check(t, v.Reload())
		v.succeeds(commands[1][1])
		change("hv-reader", "third")
		time.Sleep(3 * time.Minute)

		if pages, h := v.sent(), v.overview().Headline; len(pages) > 0 || h.State != overview.Healthy {
			t.Errorf("%s and %+v, want no page and a healthy site", describe(pages, firstStart), h)
		}
		if a := v.monthOf("SQL01"); a.Down > 0 || a.Unknown > 45 {
			t.Errorf("%+v, want no downtime, and only the first change not visible", a)
		}
	})
}
