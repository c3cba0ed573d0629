//go:build !race

package standalone

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab/freeport"
	"github.com/hypervigil/hypervigil/internal/lab/neighbours"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

// TestTheWeekOnRealAlertmanagers: with the four programs, the generated routes and templates give the mailbox of the one program.
//
// It plays the moments that TestAWeek has stored, each after the mail of the one before. The routes wait a second instead of their own
// times. So this test covers matchers, groups, inhibitions, silences and templates, while only TestAWeek covers the intervals.
func TestTheWeekOnRealAlertmanagers(t *testing.T) {
	for _, name := range []string{"alertmanager025", "alertmanager"} {
		t.Run(name, func(t *testing.T) {
			program := external.Need(t, name)
			t.Parallel()
			a := startAlertmanager(t, program)
			mailbox := ""
			for n, moments := range storedMoments() {
				c := causes()[n]
				mailbox += shown(c, onItsDay(c, a.play(moments)))
			}
			compareWithFile(t, mailboxFile(smallWeek), mailbox)
		})
	}
}

// realAlertmanager is the program with the files of "hypervigilctl generate alertmanager".
type realAlertmanager struct {
	t        *testing.T
	url      string
	mail     *neighbours.MailServer
	read     int // how many mails play has returned
	markers  int
	firing   map[uint64]firingAlert
	silences map[string]string // their IDs by their matchers
}

func startAlertmanager(t *testing.T, program string) *realAlertmanager {
	mail := neighbours.StartMail(must(net.Listen("tcp", "127.0.0.1:0")), neighbours.MailOptions{})
	t.Cleanup(func() { mail.Close() })
	receiver := neighbours.StartWeb(must(net.Listen("tcp", "127.0.0.1:0")))
	t.Cleanup(func() { receiver.Close() })
	dir := t.TempDir()
	file := writeAlertmanagerFiles(t, dir, mail, receiver.URL)

	address := must(freeport.Address())
	ctx, cancel := context.WithCancel(context.Background())
	cmd := exec.CommandContext(ctx, program,
		"--config.file="+file, "--storage.path="+dir, "--web.listen-address="+address, "--cluster.listen-address=")
	output := &inbox{}
	cmd.Stderr = output
	check(t, cmd.Start())
	t.Cleanup(func() {
		cancel()
		_ = cmd.Wait() // it was killed
		if t.Failed() {
			t.Log(strings.Join(output.with(), ""))
		}
	})
	a := &realAlertmanager{t: t, url: "http://" + address, mail: mail, silences: map[string]string{}}
	until(t, "Alertmanager is ready", func() bool {
		code, _ := a.request(http.MethodGet, "/-/ready", nil)
		return code == http.StatusOK
	})
	return a
}

// The times of the routes that this test shortens. A new group waits longer than an old one, so that a marker's mail comes last. A wait of
// 5 min or more stays: it is there to outlast an alert, as that about an isolated node.
var (
	groupWait     = regexp.MustCompile(`group_wait: ([1-4]m(\d+s)?|\d+s)`)
	groupInterval = regexp.MustCompile(`group_interval: \S+`)
)

// writeAlertmanagerFiles generates the files for a site whose section notify has the mail of the week, and returns alertmanager.yml.
func writeAlertmanagerFiles(t *testing.T, dir string, mail *neighbours.MailServer, receiver string) string {
	example := must(os.ReadFile(filepath.Join("..", "..", "docs", "examples", "first.yml")))
	text := fmt.Appendf(example, "notify: {people: {email_configs: [%s]}, news: {email_configs: [%s]}}\n",
		mailTo(peopleAddress, mail), mailTo(newsAddress, mail))
	c := must(config.Parse("hypervigil.yml", text))
	token := filepath.Join(dir, "webhook.token")
	routes := must(generate.Alertmanager(c, generate.Options{Webhooks: []string{receiver + webhookPath}, TokenFile: token}))
	routes = groupWait.ReplaceAll(routes, []byte("group_wait: 1s"))
	routes = groupInterval.ReplaceAll(routes, []byte("group_interval: 500ms"))
	file := filepath.Join(dir, "alertmanager.yml")
	check(t, os.WriteFile(file, routes, 0o600))
	check(t, os.WriteFile(token, []byte("token"), 0o600))
	check(t, os.WriteFile(filepath.Join(dir, generate.TemplatesFile), generate.Templates(), 0o600))
	return file
}

// play returns the mail that the moments of one cause send.
func (a *realAlertmanager) play(moments []moment) []neighbours.Mail {
	want := a.read
	for _, m := range moments {
		a.addSilences(m.Silences)
		a.setAlerts(m.Alerts)
		a.endSilencesExcept(m.Silences)
		want += m.Mails
		until(a.t, fmt.Sprintf("mail number %d", want), func() bool { return len(a.weekMail()) >= want })
	}
	a.awaitMarker()
	mails := a.weekMail()[a.read:]
	a.read += len(mails)
	return mails
}

var lastedDays = regexp.MustCompile(`lasted from \d+ \w+ (\S+) to \d+ \w+`)

// onItsDay corrects the dates in the mail about an end. In this test, an alert can only end today.
func onItsDay(c cause, mails []neighbours.Mail) []neighbours.Mail {
	day := c.begins().Format("2 Jan")
	for n := range mails {
		mails[n].Text = lastedDays.ReplaceAllString(mails[n].Text, "lasted from "+day+" $1 to "+day)
	}
	return mails
}

const markerName = "MarkerOfTheTest"

// weekMail is all mail without that of the markers.
func (a *realAlertmanager) weekMail() (mails []neighbours.Mail) {
	for _, m := range a.mail.Mailbox() {
		if !strings.Contains(m.Subject, markerName) {
			mails = append(mails, m)
		}
	}
	return mails
}

// awaitMarker sends an alert of its own, and waits for its mail. By then, each older group has had its turn to send a mail too many.
func (a *realAlertmanager) awaitMarker() {
	a.markers++
	now := time.Now()
	marker := firingAlert{
		Labels:   map[string]string{"alertname": fmt.Sprint(markerName, a.markers)},
		StartsAt: now, EndsAt: now.Add(time.Hour),
	}
	a.change(http.MethodPost, "/api/v2/alerts", []firingAlert{marker})
	until(a.t, "the marker's mail", func() bool { return len(a.mail.Mailbox())-len(a.weekMail()) >= a.markers })
}

// setAlerts makes these alerts fire, and returns when all others have ended. Alertmanager takes the alerts of a request one by one, and no
// group may be sent between two of them. A new group with an old alert is sent at once. So firing alerts begin in a later year, which no
// mail shows.
func (a *realAlertmanager) setAlerts(alerts []firingAlert) {
	now := time.Now()
	ended := maps.Clone(a.firing)
	a.firing = map[uint64]firingAlert{}
	posted := []firingAlert{}
	for _, alert := range alerts {
		key := model.LabelsToSignature(alert.Labels)
		a.firing[key] = alert
		delete(ended, key)
		alert.StartsAt = alert.StartsAt.AddDate(now.Year()+2-alert.StartsAt.Year(), 0, 0)
		alert.EndsAt = alert.StartsAt.AddDate(1, 0, 0)
		posted = append(posted, alert)
	}
	a.change(http.MethodPost, "/api/v2/alerts", posted)
	for len(ended) > 0 {
		next := a.nextToEnd(ended)
		a.end(next)
		for key := range next {
			delete(ended, key)
		}
	}
}

// nextToEnd picks the muted alerts that mute no other, or all if there are none. Alertmanager reads the clock once for a group, and again
// for its inhibitions. So an alert that ends together with its cause may count as firing, and no longer as muted.
func (a *realAlertmanager) nextToEnd(alerts map[uint64]firingAlert) map[uint64]firingAlert {
	var listed []struct {
		Labels      map[string]string
		Fingerprint string
		Status      struct{ InhibitedBy []string }
	}
	check(a.t, json.Unmarshal(a.change(http.MethodGet, "/api/v2/alerts", nil), &listed))
	var muting []string
	for _, alert := range listed {
		muting = append(muting, alert.Status.InhibitedBy...)
	}
	next := map[uint64]firingAlert{}
	for _, alert := range listed {
		key := model.LabelsToSignature(alert.Labels)
		onlyMuted := len(alert.Status.InhibitedBy) > 0 && !slices.Contains(muting, alert.Fingerprint)
		if ending, ends := alerts[key]; ends && onlyMuted {
			next[key] = ending
		}
	}
	if len(next) == 0 {
		return alerts
	}
	return next
}

// end lets alerts end at the same instant, after the request, and waits for that.
func (a *realAlertmanager) end(alerts map[uint64]firingAlert) {
	now := time.Now()
	var posted []firingAlert
	for _, alert := range alerts {
		alert.StartsAt = now
		alert.EndsAt = now.Add(endsIn)
		posted = append(posted, alert)
	}
	a.change(http.MethodPost, "/api/v2/alerts", posted)
	time.Sleep(time.Until(now.Add(endsIn)))
}

const endsIn = 400 * time.Millisecond

// addSilences makes these silences active.
func (a *realAlertmanager) addSilences(silences []matchers) {
	for _, m := range silences {
		if _, active := a.silences[string(m)]; active {
			continue
		}
		now := time.Now()
		silence := map[string]any{"matchers": m, "startsAt": now, "endsAt": now.Add(time.Hour), "createdBy": "test", "comment": "test"}
		var answer struct{ SilenceID string }
		check(a.t, json.Unmarshal(a.change(http.MethodPost, "/api/v2/silences", silence), &answer))
		a.silences[string(m)] = answer.SilenceID
	}
}

func (a *realAlertmanager) endSilencesExcept(silences []matchers) {
	ended := maps.Clone(a.silences)
	for _, m := range silences {
		delete(ended, string(m))
	}
	for m, id := range ended {
		a.change(http.MethodDelete, "/api/v2/silence/"+id, nil)
		delete(a.silences, m)
	}
}

// change sends a request that must succeed.
func (a *realAlertmanager) change(method, path string, body any) []byte {
	a.t.Helper()
	code, answer := a.request(method, path, body)
	if code != http.StatusOK {
		a.t.Fatalf("%s %s: %d: %s", method, path, code, answer)
	}
	return answer
}

// request returns the code 0 and the error's text if there is no answer.
func (a *realAlertmanager) request(method, path string, body any) (code int, answer []byte) {
	var content []byte
	if body != nil {
		content = must(json.Marshal(body))
	}
	request := must(http.NewRequestWithContext(a.t.Context(), method, a.url+path, bytes.NewReader(content)))
	request.Header.Set("Content-Type", "application/json")
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		return 0, []byte(err.Error())
	}
	defer response.Body.Close()
	return response.StatusCode, must(io.ReadAll(response.Body))
}
