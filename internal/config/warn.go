package config

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// LeastControls is the minimum number of controls that the storm brake needs (G17).
const LeastControls = 2

// Warnings lists settings that are allowed, but risky or without effect.
func (c *Config) Warnings() []string {
	return slices.Concat(
		c.sharedAccountWarnings(),
		c.ownReaderWarnings(),
		c.basicSchemeWarnings(),
		c.ntlmOverHTTPWarnings(),
		c.unverifiedTLSWarnings(),
		c.unknownPortWarnings(),
		c.ineffectiveSettingWarnings(),
		c.Notify.opsgenieWarnings(),
		c.foundWarnings,
	)
}

// sharedAccountWarnings warns about one account for several roles, if Hypervigil may act. A stolen password then gives the rights of all
// of them.
func (c *Config) sharedAccountWarnings() (list []string) {
	for _, cl := range c.Clusters {
		if !c.MayAct(cl) {
			continue
		}
		var seen []*accountField // the first field of each account for each duty
		for _, f := range cl.accountFields() {
			account := c.accountOf(f.credential)
			sameAccount := func(other *accountField) bool { return strings.EqualFold(account, c.accountOf(other.credential)) }
			repeated := slices.ContainsFunc(seen, func(other *accountField) bool { return other.duty == f.duty && sameAccount(other) })
			if account == "" || repeated {
				continue
			}
			for _, earlier := range seen {
				if sameAccount(earlier) {
					list = append(list, fmt.Sprintf("%s: %s and %s use the same account, %q; "+
						"use a separate account for each, with only the rights it needs", cl.title(), earlier.path, f.path, account))
				}
			}
			seen = append(seen, f)
		}
	}
	return list
}

// accountOf identifies the account of a credential by its user name, or else by its certificate. It is empty if there is neither.
func (c *Config) accountOf(name string) string {
	credential := c.Credentials[name]
	if credential == nil {
		return ""
	}
	if credential.Username == "" {
		return credential.CertFile
	}
	return credential.Username
}

// MayAct reports whether Hypervigil may run or propose any action on the cluster. If not, one account for all roles is fine.
func (c *Config) MayAct(cl *Cluster) bool {
	return cl.Mode != Observe && slices.ContainsFunc(cl.VirtualMachines, func(vm *VirtualMachine) bool { return c.Policy(vm).Acts() })
}

// basicSchemeWarnings warns about domain accounts with the scheme basic, which WinRM accepts only for local accounts
// (learn.microsoft.com, "ConnectionOptions.UserName property").
func (c *Config) basicSchemeWarnings() (list []string) {
	used := map[string]bool{}
	for _, cl := range c.Clusters {
		for _, f := range cl.accountFields() {
			used[f.credential] = true
		}
	}
	for name, cred := range byName(c.Credentials) {
		if used[name] && cred.Scheme == Basic && strings.ContainsAny(cred.Username, `\@`) {
			list = append(list, fmt.Sprintf("credentials.%s: WinRM supports the scheme basic only for local accounts, "+
				"and %q is a domain account; use kerberos or ntlm", name, cred.Username))
		}
	}
	return list
}

// unverifiedTLSWarnings warns about each setting that accepts any certificate of SQL Server.
func (c *Config) unverifiedTLSWarnings() (list []string) {
	const warning = ": tls.verify is false, so anyone between Hypervigil and SQL Server can take over the login, " +
		"and read the password of a SQL Server login; install a certificate of your CA in SQL Server"
	for _, cl := range c.Clusters {
		if cl.TLS.Unverified() {
			list = append(list, cl.title()+warning)
		}
		for _, vm := range cl.VirtualMachines {
			for _, s := range vm.SQLServers {
				if s.TLS != nil && s.TLS.Unverified() {
					list = append(list, "SQL Server "+cl.Name+"/"+vm.Name+"/"+s.Instance+warning)
				}
			}
		}
	}
	return list
}

// unknownPortWarnings warns about instances whose port only SQL Server Browser can report. The Browser may not report the port of a
// stopped instance, which then looks like an instance that uses another port.
func (c *Config) unknownPortWarnings() (list []string) {
	for _, cl := range c.Clusters {
		for _, vm := range cl.VirtualMachines {
			for _, s := range vm.SQLServers {
				if vm.Guest.Address == "" && !s.HasPort() {
					list = append(list, fmt.Sprintf("SQL Server %s/%s/%s: the address has no port and the VM no guest.address, "+
						"so that Hypervigil may not notice if SQL Server stops; add one of them", cl.Name, vm.Name, s.Instance))
				}
			}
		}
	}
	return list
}

// ineffectiveSettingWarnings warns about settings that do not have the effect that their names suggest.
func (c *Config) ineffectiveSettingWarnings() (list []string) {
	if w := c.Receiver.Webhook.AnyCertificate(); w != "" {
		list = append(list, w)
	}
	if r := c.Receiver; len(r.Alertmanagers) > 0 && len(r.Controls) < LeastControls {
		list = append(list, fmt.Sprintf("receiver.controls: %d set, at least %d needed; "+
			"until then Hypervigil takes no action, because it cannot rule out a fault in its own network", len(r.Controls), LeastControls))
	}
	for name, p := range byName(c.Receiver.Policies) {
		if weaker := c.Weaker(p); p.Acts() && len(weaker) > 0 {
			list = append(list, fmt.Sprintf("receiver.policies.%s: acts only on the lab and observes everywhere else, "+
				"because limits are weaker than the defaults: %s", name, strings.Join(weaker, ", ")))
		}
		if p.InternalLevel > 0 && len(p.Ladder("internal")) == 0 {
			list = append(list, fmt.Sprintf("receiver.policies.%s.internal_level: "+
				"has no effect, because the ladder of the fault class internal is empty", name))
		}
	}
	return slices.Concat(list, c.Unnotified(), c.serviceWarnings(), c.neverTouchWarnings(), c.WaiverWarnings())
}

// shortestToken is how long a token should be, so that it cannot be guessed. Neither the console nor the webhook limits attempts, because
// a limit would let anybody lock out the operator on call or Alertmanager.
const shortestToken = 16

// SecretWarnings lists the secrets that every user can read, and those that were probably saved wrongly: repeated logins with a wrong
// password can lock an account. It ignores secrets that cannot be read, which other checks report.
func (c *Config) SecretWarnings() (list []string) {
	for _, file := range c.ExposedSecrets() {
		list = append(list, fmt.Sprintf("every user of this machine can read %s; run: chmod o= %s", file, display.Shell(file)))
	}
	for name, cred := range byName(c.Credentials) {
		if odd := cred.OddPassword(); odd != "" {
			list = append(list, fmt.Sprintf("credentials.%s: password %s", name, odd))
		}
	}
	webhook := c.Receiver.Webhook
	if token, err := webhook.Token(); err == nil {
		list = append(list, tokenWarnings("receiver.webhook: token", token)...)
	}
	if isUTF16(webhook.TokenFile) {
		list = append(list, fmt.Sprintf("receiver.webhook.token_file: %s is UTF-16, which Alertmanager cannot read; save it as UTF-8",
			webhook.TokenFile))
	}
	for _, approver := range c.Receiver.Approvers {
		if token, err := approver.Token(); err == nil {
			list = append(list, tokenWarnings(fmt.Sprintf("receiver.approvers: token of %q", approver.Name), token)...)
		}
	}
	if address, err := c.Receiver.Heartbeat.URL(); err == nil && isOpsgenie(address.Reveal()) {
		list = append(list, "receiver.heartbeat: "+opsgenieEnds+", or to another service for heartbeats")
	}
	return append(list, c.channelSecretWarnings()...)
}

// tokenWarnings warns about a token that is unusual or too short. Each warning begins with subject.
func tokenWarnings(subject string, token Secret) (list []string) {
	if token.IsEmpty() {
		return nil
	}
	if odd := oddSecret(token.Reveal()); odd != "" {
		list = append(list, subject+" "+odd)
	}
	if utf8.RuneCountInString(token.Reveal()) < shortestToken {
		list = append(list, fmt.Sprintf("%s can be guessed, because it has fewer than %d characters; use a random one", subject, shortestToken))
	}
	return list
}

// isUTF16 reports whether a file with a secret begins with a byte order mark of UTF-16.
func isUTF16(file string) bool {
	content, err := readLimited(file, maxSecret)
	if err != nil {
		return false
	}
	return bytes.HasPrefix(content, []byte("\xff\xfe")) || bytes.HasPrefix(content, []byte("\xfe\xff"))
}

// OddPassword returns what is unusual about the password, without any part of it. It is empty if nothing is, or if the password cannot
// be read.
func (c *Credential) OddPassword() string {
	if c.PasswordFile == "" && c.PasswordEnv == "" {
		return ""
	}
	s, err := c.Password()
	if err != nil {
		return ""
	}
	return oddSecret(s.Reveal())
}

// oddSecret returns what is unusual about a secret, without any part of it; empty if nothing is.
func oddSecret(s string) string {
	switch {
	case !utf8.ValidString(s):
		return "contains a character that is not UTF-8; save the file as UTF-8"
	case strings.TrimSpace(s) != s:
		return "begins or ends with a space; remove it unless it is part of the secret"
	case inQuotes(s):
		return "is in quotes; remove them unless they are part of the secret"
	}
	return ""
}

// inQuotes reports whether a text stands in straight quotes, or in the typographic ones that a word processor makes of them.
func inQuotes(s string) bool {
	const (
		opening = "\"'\u201c\u2018\u201e"
		closing = "\"'\u201d\u2019\u201c"
	)
	first, _ := utf8.DecodeRuneInString(s)
	last, _ := utf8.DecodeLastRuneInString(s)
	return utf8.RuneCountInString(s) > 1 && strings.ContainsRune(opening, first) && strings.ContainsRune(closing, last)
}
