//go:build !race

package standalone

import (
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/setup/sharing"
)

// TestFromTheProgramToThePhone takes four commands to the first recovery: serve NODE, console share, reload, and notify test.
func TestFromTheProgramToThePhone(t *testing.T) {
	const console, listener = "https://mon1.corp.example:9443", "127.0.0.2:9443"
	s := changingSite()
	s.notify = func(*virtual) string { return "" }
	s.flags = func(v *virtual, o *Options) {
		v.replaceInFile("mode: act", "mode: observe") // as "serve NODE" leaves the file
		v.editFile(`  approvers: \[\{name: ada.*\n`, "")
		v.replaceInFile("standard: {", "standard: {limits: {hold: 10s}, ")
		o.URL = "http://127.0.0.1:9878"
	}
	s.play(t, func(v *virtual) {
		t := v.t
		t.Chdir(v.dir)
		greeting := v.Greeting()
		contains(t, greeting, "monitors 2 SQL Servers", "http://127.0.0.1:9878", "only observes", "Nobody gets alerts", "hypervigil console share")
		if strings.Count(greeting, "\n") > 10 {
			t.Errorf("more than ten lines:\n%s", greeting)
		}

		shared := v.succeeds("hypervigil console share mon1.corp.example --user grace")
		v.replaceInFile("mode: observe", "mode: act")
		v.editFile(`\z`, mailAndPager(v))
		contains(t, v.succeeds("hypervigil reload"), "shared at "+console, "mode: act (was observe)", "notify.people.email_configs: added")
		for _, delivery := range must(TestNotify(t.Context(), v.files.config)) {
			check(t, delivery.Err)
		}
		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL02"}))
		link := v.mailedLink("SQL02", console+"/incidents/")
		phone := newBrowser(t, transportTo(listener, v.dir, v.network))
		phone.open(link).signIn("grace", valueOf("Password", shared)).shows("SQL02")
		if at := phone.last.Request.URL.String(); at != link {
			t.Errorf("the sign-in leads to %s, want %s", at, link)
		}
		contains(t, shared, sharing.Fingerprint(phone.last.TLS.PeerCertificates[0]))
		v.within(3*time.Minute, "the first recovery", func() bool { return len(v.overview().Healed) > 0 })
		if v.commandsTo("SQL02") == 0 {
			t.Error("SQL02 got no command")
		}

		// The same session approves a plan.
		v.replaceInFile("mode: act", "mode: propose")
		v.succeeds("hypervigil reload")
		must(v.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}))
		v.mailedLink("SQL01", console)
		for open := range v.receiver.State().Incidents.Open() {
			phone.open(console+"/incidents/"+open.ID).submit(`value="approve"`, url.Values{"do": {"approve"}})
		}
		v.within(time.Minute, "the approved command", func() bool { return v.commandsTo("SQL01") > 0 })
		contains(t, v.get("/api/v1/audit"), `"by":"grace"`)
		v.succeeds("hypervigil replay")

		// A certificate that is about to expire raises an alert, which the advised commands end.
		certificate, key, err := sharing.NewCertificate("mon1.corp.example", time.Now().AddDate(0, 0, -810))
		check(t, err)
		v.write("console-self-signed.crt", string(certificate))
		v.write("console-self-signed.key", string(key))
		v.succeeds("hypervigil reload")
		warns := func() bool {
			return strings.Contains(v.get("/alertmanager/api/v2/alerts"), "certificate of the console")
		}
		v.within(2*time.Minute, "the alert about the certificate", warns)
		v.succeeds("hypervigil console share")
		v.succeeds("hypervigil reload")
		newBrowser(t, transportTo(listener, v.dir, v.network)).open(console).signIn("grace", valueOf("Password", shared)).shows("SQL02")
		v.within(7*time.Minute, "its end", func() bool { return !warns() })

		for _, mail := range v.mail.Mailbox() {
			contains(t, mail.Text, console)
		}
	})
}

// mailedLink waits for a mail about a VM with a link that begins with prefix.
func (v *virtual) mailedLink(vm, prefix string) (link string) {
	v.t.Helper()
	v.within(10*time.Minute, "a mail about "+vm+" that links to "+prefix, func() bool {
		for _, mail := range v.mail.Mailbox() {
			links := slices.DeleteFunc(linksIn(mail.Text), func(l string) bool { return !strings.HasPrefix(l, prefix) })
			if strings.Contains(mail.Subject, vm) && len(links) > 0 {
				link = links[0]
			}
		}
		return link != ""
	})
	return link
}
