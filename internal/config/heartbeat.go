package config

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"strings"
	"unicode"
)

// Heartbeat configures an external service that the receiver calls every minute. The service pages you when the calls stop (G29). Both
// URLs are secrets: anyone who knows the first one can send heartbeats.
type Heartbeat struct {
	URLFile string `yaml:"url_file"`
	URLEnv  string `yaml:"url_env"`
	// The alarm URL is called when the dead-man's switch engages.
	AlarmURLFile string `yaml:"alarm_url_file"`
	AlarmURLEnv  string `yaml:"alarm_url_env"`
}

// URL reads the URL of the heartbeat, again at every call. The Secret is empty if none is configured. Errors name the field and the source,
// never the content.
func (h *Heartbeat) URL() (Secret, error) { return secretURL("url", h.URLFile, h.URLEnv) }

// AlarmURL reads the URL of the alarm in the same way as URL.
func (h *Heartbeat) AlarmURL() (Secret, error) {
	return secretURL("alarm_url", h.AlarmURLFile, h.AlarmURLEnv)
}

// secretURL reads a URL from a file or an environment variable. The whole URL is a secret.
func secretURL(field, file, env string) (Secret, error) {
	field, source := field+"_file", file
	switch {
	case file == "" && env == "":
		return Secret{}, nil
	case file == "":
		field, source = strings.TrimSuffix(field, "_file")+"_env", "the environment variable "+env
	}
	s, err := resolve(file, env)
	if err == nil {
		s = NewSecret(strings.TrimSpace(s.Reveal()))
		if why := urlProblem(s.Reveal()); why != "" {
			err = fmt.Errorf("%s %s", source, why)
		}
	}
	if err != nil {
		return Secret{}, fmt.Errorf("receiver.heartbeat.%s: %w", field, err)
	}
	return s, nil
}

// urlProblem returns why a secret URL must not be called; empty if it may be. The reason contains no part of the URL.
func urlProblem(s string) string {
	u, err := url.Parse(s)
	if err != nil || u.Hostname() == "" || strings.ContainsFunc(s, unicode.IsSpace) {
		return "does not contain a URL; write exactly one, such as https://service.example/secret"
	}
	ip, err := netip.ParseAddr(u.Hostname())
	loopback := err == nil && ip.IsLoopback() || strings.EqualFold(u.Hostname(), "localhost")
	if u.Scheme == "https" || u.Scheme == "http" && loopback {
		return ""
	}
	return "contains a URL that would send the secret unencrypted; use https://, or http:// with a loopback address"
}

// heartbeat checks the section without reading the secrets.
func (v *validator) heartbeat(h Heartbeat) {
	const path = "receiver.heartbeat"
	for _, of := range []struct{ field, file, env string }{{"url", h.URLFile, h.URLEnv}, {"alarm_url", h.AlarmURLFile, h.AlarmURLEnv}} {
		if of.file != "" && of.env != "" {
			v.check(path, "sets both %s_file and %s_env; use one of them", of.field, of.field)
		}
		// The error omits the value, because it is probably the secret URL itself.
		if of.env != "" && !envForm.MatchString(of.env) {
			v.check(path+"."+of.field+"_env", "not a valid name of an environment variable")
		}
	}
	if h.URLFile == "" && h.URLEnv == "" && (h.AlarmURLFile != "" || h.AlarmURLEnv != "") {
		v.check(path, "sets an alarm URL but no heartbeat; add url_file or url_env, because a dead receiver cannot call the alarm URL")
	}
}

// heartbeat reads and checks both URLs.
func (c *checker) heartbeat() {
	h := &c.config.Receiver.Heartbeat
	beat, err := h.URL()
	alarm, alarmErr := h.AlarmURL()
	if err := errors.Join(err, alarmErr); err != nil {
		c.errs = append(c.errs, err)
		return
	}
	if !alarm.IsEmpty() && alarm.Reveal() == beat.Reveal() {
		c.errs = append(c.errs, errors.New("receiver.heartbeat: the alarm URL is the same as the heartbeat URL, which reports that the receiver works; "+
			"use the URL with which the service reports a failure, such as …/fail"))
	}
}
