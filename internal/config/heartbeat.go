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
	if file == "" && env == "" {
		return Secret{}, nil
	}
	option := field + "_file"
	source := file
	if file == "" {
		option = field + "_env"
		source = "the environment variable " + env
	}
	secret, err := readSecret(file, env)
	if err != nil {
		return Secret{}, fmt.Errorf("receiver.heartbeat.%s: %w", option, err)
	}
	address := strings.TrimSpace(secret.Reveal())
	if why := urlProblem(address); why != "" {
		return Secret{}, fmt.Errorf("receiver.heartbeat.%s: %s %s", option, source, why)
	}
	return NewSecret(address), nil
}

// urlProblem returns why a secret URL must not be called; empty if it may be. The reason contains no part of the URL.
func urlProblem(s string) string {
	u, err := url.Parse(s)
	if err != nil || u.Hostname() == "" || strings.ContainsFunc(s, unicode.IsSpace) {
		return "does not contain a URL; write exactly one, such as https://service.example/secret"
	}
	if u.Scheme == "https" {
		return ""
	}
	if u.Scheme == "http" && isLoopback(u.Hostname()) {
		return ""
	}
	return "contains a URL that would send the secret unencrypted; use https://, or http:// with a loopback address"
}

// isLoopback reports whether a host is localhost or a loopback address.
func isLoopback(host string) bool {
	if ip, err := netip.ParseAddr(host); err == nil {
		return ip.IsLoopback()
	}
	return strings.EqualFold(host, "localhost")
}

// heartbeat checks the section without reading the secrets.
func (v *validator) heartbeat(h Heartbeat) {
	const path = "receiver.heartbeat"
	v.urlSource(path, "url", h.URLFile, h.URLEnv)
	v.urlSource(path, "alarm_url", h.AlarmURLFile, h.AlarmURLEnv)
	hasHeartbeat := h.URLFile != "" || h.URLEnv != ""
	hasAlarm := h.AlarmURLFile != "" || h.AlarmURLEnv != ""
	if hasAlarm && !hasHeartbeat {
		v.check(path, "sets an alarm URL but no heartbeat; add url_file or url_env, because a dead Hypervigil cannot call the alarm URL")
	}
}

// urlSource checks the two fields that can name the source of a secret URL.
func (v *validator) urlSource(path, field, file, env string) {
	if file != "" && env != "" {
		v.check(path, "sets both %s_file and %s_env; use one of them", field, field)
	}
	v.secretEnv(path+"."+field+"_env", env)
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
		c.errs = append(c.errs, errors.New("receiver.heartbeat: the alarm URL is the same as the heartbeat URL, "+
			"which reports that Hypervigil works; use the URL with which the service reports a failure, such as …/fail"))
	}
}
