//go:build !race

package standalone

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/neighbours"
	"github.com/hypervigil/hypervigil/internal/lab/wire"
	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

const (
	mailName     = "mail to " + peopleAddress
	chatName     = "Slack"
	mailPassword = "the-password-of-the-mailbox"
)

// channels are a mail server with a login, and a chat behind a proxy.
type channels struct {
	*virtual
	mailPort *wire.Port
	server   *neighbours.MailServer
	chat     *neighbours.Web
	proxy    *neighbours.Proxy
}

// withChannels plays a story in which notify.people has the channels with these names. The receiver only observes.
func withChannels(t *testing.T, names []string, story func(*channels)) {
	t.Helper()
	ostest.CacheDir(t) // preflight records rejected passwords there
	c := &channels{}
	notify := func(v *virtual) string {
		tls, authority, err := neighbours.Certificate()
		check(v.t, err)
		c.virtual = v
		c.mailPort = v.network.Listen()
		c.server = neighbours.StartMail(c.mailPort, neighbours.MailOptions{TLS: tls, Username: "hypervigil", Password: mailPassword})
		c.chat = neighbours.StartWeb(v.network.Listen())
		c.proxy = neighbours.StartProxy(v.network.Listen(), v.network.DialContext)
		v.write("mail.pem", string(authority))
		v.write("mail.pass", mailPassword)
		v.write("chat.url", c.chat.URL+"/hook")
		entries := map[string]string{
			mailName: fmt.Sprintf("email_configs: [{to: %s, from: hypervigil@corp.example, smarthost: '%s', auth_username: hypervigil, "+
				"auth_password_file: mail.pass, tls_config: {ca_file: mail.pem}}]", peopleAddress, c.server.Address),
			chatName: fmt.Sprintf("slack_configs: [{api_url_file: chat.url, http_config: {proxy_url: '%s'}}]", c.proxy.URL),
		}
		text := "notify:\n  people:\n"
		for _, name := range names {
			text += "    " + entries[name] + "\n"
		}
		return text
	}
	site{spec: cluster(model.Fault{}), mode: config.Observe, notify: notify}.play(t, func(*virtual) {
		defer c.proxy.Close()
		defer c.chat.Close()
		defer c.server.Close()
		story(c)
	})
}

// received returns the messages of a channel that contain the part.
func (c *channels) received(name, part string) (texts []string) {
	if name == mailName {
		for _, mail := range c.server.Mailbox() {
			texts = append(texts, mail.Subject+"\n"+mail.Text)
		}
	} else {
		for _, request := range c.chat.Accepted() {
			texts = append(texts, request.Body)
		}
	}
	return slices.DeleteFunc(texts, func(text string) bool { return !strings.Contains(text, part) })
}

// called returns the requests to a path of the heartbeat service after a time.
func (c *channels) called(path string, after time.Time) []neighbours.Request {
	return slices.DeleteFunc(c.heartbeat.Accepted(), func(r neighbours.Request) bool { return r.Path != path || !r.At.After(after) })
}

const briefPage = "The volume of SQL01 is full."

// pageBriefly raises a critical alert that ends after half a minute. A fault of the lab would take minutes to begin and to end.
func (c *channels) pageBriefly() {
	body := fmt.Sprintf(`[{"labels": {"alertname": "Brief", "hypervigil": "tell", "severity": "critical"}, "startsAt": %q, "endsAt": %q,
		"annotations": {"summary": "%s Act now.", "description": "Act now. Free some space."}}]`,
		time.Now().Format(time.RFC3339), time.Now().Add(30*time.Second).Format(time.RFC3339), briefPage)
	request := httptest.NewRequest(http.MethodPost, "/api/v2/alerts", strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	answer := httptest.NewRecorder()
	c.alerting().alertmanager.Handler().ServeHTTP(answer, request)
	if answer.Code != http.StatusOK {
		c.t.Fatalf("post an alert: %d %s", answer.Code, answer.Body)
	}
}

// wantShown requires that the console, status and preflight report the channel with the server's answer.
func (c *channels) wantShown(name, answer string) {
	c.t.Helper()
	_, status := c.command("hypervigil status")
	code, preflight := c.command("hypervigil preflight --config '" + c.file + "'")
	if code == 0 {
		c.t.Error("preflight has the exit status 0")
	}
	for surface, text := range map[string]string{"the console": c.get("/"), "status": status, "preflight": preflight} {
		text = strings.ToLower(text)
		reports := strings.Contains(text, strings.ToLower(name)+" fails") && strings.Contains(text, answer)
		if !reports || strings.Contains(text, mailPassword) {
			c.t.Errorf("%s does not say that %s fails with %q, or shows the password:\n%.2000s", surface, name, answer, text)
		}
	}
	if headline := c.overview().Headline; !headline.NeedsOperator {
		c.t.Errorf("the headline needs nobody: %+v", headline)
	}
}

// wantOneLateMessage requires one message about a fault that began and ended while the channel failed.
func (c *channels) wantOneLateMessage(name, about string) {
	c.t.Helper()
	got := c.received(name, about)
	if len(got) != 1 || !strings.Contains(got[0], "Over: (late message; began 13:") || strings.Contains(got[0], "Act now") {
		c.t.Errorf("%s got %q; want one late message that calls nobody", name, got)
	}
}

// channelFault is a way in which a channel fails.
type channelFault struct {
	channel string
	set     func(c *channels) (repair func())
	answer  string // a part of what the surfaces show, in lower case
	// needsMessage is set if no check can find the fault.
	needsMessage bool
	alone        bool // there is no other channel
}

// service is a neighbour that fails on demand.
type service interface{ Set(neighbours.Fault) }

func serviceIs(of func(*channels) service, fault neighbours.Fault) func(*channels) func() {
	return func(c *channels) func() {
		of(c).Set(fault)
		return func() { of(c).Set(neighbours.Works) }
	}
}

func mailPortIs(b wire.Behaviour) func(*channels) func() {
	return func(c *channels) func() {
		check(c.t, c.mailPort.Set(b))
		return func() { check(c.t, c.mailPort.Set(wire.Answering)) }
	}
}

func passwordChanges(c *channels) (repair func()) {
	c.server.SetPassword("the-new-one")
	return func() {
		if n := c.server.RejectedLogins(); n > 2 {
			c.t.Errorf("%d rejected logins could lock the account", n)
		}
		c.write("mail.pass", "the-new-one")
	}
}

func TestAFailingChannelIsReportedAndLosesNothing(t *testing.T) {
	proof.Need(t)
	mail := func(c *channels) service { return c.server }
	chat := func(c *channels) service { return c.chat }
	proxy := func(c *channels) service { return c.proxy }
	for name, f := range map[string]channelFault{
		"mail refuses":         {channel: mailName, set: serviceIs(mail, neighbours.Refuses), answer: "554", needsMessage: true, alone: true},
		"mail throttles":       {channel: mailName, set: serviceIs(mail, neighbours.Throttles), answer: "451", needsMessage: true},
		"mail does not greet":  {channel: mailName, set: mailPortIs(wire.Hung), answer: "no greeting"},
		"mail's port closed":   {channel: mailName, set: mailPortIs(wire.Refusing), answer: "refused"},
		"mail's password":      {channel: mailName, set: passwordChanges, answer: "535", alone: true},
		"chat refuses":         {channel: chatName, set: serviceIs(chat, neighbours.Refuses), answer: "403", needsMessage: true},
		"chat hangs":           {channel: chatName, set: serviceIs(chat, neighbours.Hangs), answer: "in time", needsMessage: true, alone: true},
		"chat throttles":       {channel: chatName, set: serviceIs(chat, neighbours.Throttles), answer: "429", needsMessage: true},
		"chat's proxy refuses": {channel: chatName, set: serviceIs(proxy, neighbours.Refuses), answer: "403", needsMessage: true},
	} {
		names := []string{mailName, chatName}
		if f.alone {
			names = []string{f.channel}
		}
		t.Run(name, func(t *testing.T) { withChannels(t, names, f.play) })
	}
}

func (f channelFault) play(c *channels) {
	other := map[string]string{mailName: chatName, chatName: mailName}[f.channel]
	began := time.Now()
	repair := f.set(c)
	if f.needsMessage {
		c.pageBriefly()
	}
	// The last check was at the start, so the fault could have begun warmUp earlier.
	c.within(10*time.Minute-warmUp, "an operator learns of it", func() bool {
		if f.alone {
			return len(c.called(alarmPath, began)) > 0
		}
		return len(c.received(other, " fails. Act now.")) > 0
	})
	learned := time.Now()
	c.wantShown(f.channel, f.answer)
	if !f.needsMessage {
		c.pageBriefly()
	}
	time.Sleep(80 * time.Second)
	if beats := len(c.called(heartbeatPath, learned)); (beats == 0) != f.alone {
		c.t.Errorf("%d heartbeats; want none only if there is no other channel", beats)
	}
	if !f.alone && len(c.received(other, briefPage+" Act now.")) != 1 {
		c.t.Errorf("%s got %q; want the page", other, c.received(other, ""))
	}

	repair()
	repaired := time.Now()
	c.within(3*time.Minute, "all is well again", func() bool {
		return len(c.called(heartbeatPath, repaired)) > 0 && !c.overview().Headline.NeedsOperator && c.waiting() == 0
	})
	c.wantOneLateMessage(f.channel, briefPage)
	if all := c.received(f.channel, ""); len(all) != 2 || len(c.received(f.channel, "This channel did not work from")) != 1 {
		c.t.Errorf("%s got %q; want the late message, and one about itself", f.channel, all)
	}
}

func (c *channels) waiting() (messages int) {
	for _, channel := range c.outbox.Delivery().Channels {
		messages += channel.Waiting
	}
	return messages
}

func TestAPageWaitsThroughARestartAndIsSentOnce(t *testing.T) {
	withChannels(t, []string{mailName, chatName}, func(c *channels) {
		const page = "SQL01 is down"
		c.server.Set(neighbours.Refuses)
		fault := must(c.lab.Inject(model.Request{Fault: model.ServiceCrash, VM: "SQL01"}))
		c.within(8*time.Minute, "the chat has the page, and the failure of the mail", func() bool {
			return len(c.received(chatName, page)) > 0 && len(c.received(chatName, " fails. Act now.")) > 0
		})
		before := c.received(chatName, "")

		c.write(filepath.Base(c.file), string(must(os.ReadFile(c.file)))+"  news: {webhook_configs: [{url: '"+c.pager.URL+"'}]}\n")
		check(c.t, c.Reload())
		time.Sleep(20 * time.Second)
		c.stop()
		c.start()
		time.Sleep(warmUp)
		c.lab.Heal(fault.ID)
		c.within(5*time.Minute, "the end of the fault", func() bool {
			return !strings.Contains(c.get("/prometheus/api/v1/alerts"), "SQLServerUnreachable")
		})
		time.Sleep(70 * time.Second) // the next notification of its group
		if after := c.received(chatName, ""); len(after) != len(before) {
			c.t.Errorf("after a reload and a restart, the chat got %q", after[len(before):])
		}

		c.server.Set(neighbours.Works)
		c.within(2*time.Minute, "the mail", func() bool { return c.waiting() == 0 })
		c.wantOneLateMessage(mailName, page)
	})
}
