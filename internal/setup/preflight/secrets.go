package preflight

import (
	"errors"
	"io/fs"
	"regexp"
	"slices"

	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// checkExposedSecrets notes the secrets that every user of this machine can read.
func (c *checks) checkExposedSecrets() {
	for _, file := range c.config.ExposedSecrets() {
		c.found.add(cause{
			Warning, checkSecret, "Every user of this machine can read " + file + ".", "Anyone of them can log in with this secret.",
			finding.Say("Close the file to others:").Run("chmod o= " + display.Shell(file)),
		}, Location{Name: file}, file)
	}
}

// deniedFile finds the file in an error of the package os. The error comes from another process, so only its text is known.
var deniedFile = regexp.MustCompile(`open (.+?): permission denied`)

// services notes what the services on this machine reported about their configuration. Root, who runs preflight, can read more than they
// can.
func (c *checks) services(failed map[string]error) {
	const impact = "The service does not start, or cannot log in with an account."
	files := map[string][]string{} // which services cannot read a file
	for name, err := range failed {
		found := deniedFile.FindAllStringSubmatch(err.Error(), -1)
		for _, match := range found {
			file := match[1]
			files[file] = append(files[file], name)
		}
		if len(found) == 0 {
			c.found.add(cause{
				Error, checkSecret, "A service cannot use its configuration.", impact,
				finding.Say("Correct what the error names."),
			}, Location{Name: name, Detail: detail(err)}, name)
		}
	}
	for file, names := range files {
		// Both services are in the group hypervigil. What only the receiver needs belongs to it alone.
		path := display.Shell(file)
		command := "chown hypervigil-receiver " + path + " && chmod u+r " + path
		if c.exporterNeeds(file) || slices.Contains(names, "hypervigil-exporter") {
			command = "chgrp hypervigil " + path + " && chmod 640 " + path
		}
		for _, name := range names {
			c.found.add(cause{
				Error, checkSecret, "A service cannot read " + file + ".", impact,
				finding.Say("Give it the permission:").
					Run(command).
					Say("If that is not enough, a folder is closed to the service. This shows all of them:").
					Run("namei -l " + path),
			}, Location{Name: name}, name)
		}
	}
}

// exporterNeeds reports whether the file is a secret of one of the exporter's accounts.
func (c *checks) exporterNeeds(file string) bool {
	for name := range c.config.ExporterCredentials() {
		if cred := c.config.Credentials[name]; slices.Contains([]string{cred.PasswordFile, cred.KeytabFile, cred.CertFile, cred.KeyFile}, file) {
			return true
		}
	}
	return false
}

// checkSecrets notes the accounts whose password, keytab or certificate cannot be read. It reports whether all can be read.
func (c *checks) checkSecrets() (usable bool) {
	usable = true
	for name, users := range c.config.ReceiverCredentials() {
		if err := clients.CheckSecrets(c.config, config.Uses{name: users}); err != nil {
			usable = false
			why := unusable
			if specific, ok := kerberosCause(err, c.config.Credentials[name], unusable.impact); ok {
				why = specific
			}
			c.found.add(why, Location{Name: "credential " + name, Detail: detail(err)}, name)
		}
	}
	return usable
}

// checkWebhook checks how the webhook authenticates Alertmanager, and reports whether its token file is missing, as before the first
// "generate all".
func (c *checks) checkWebhook() (tokenMissing bool) {
	if c.config.Receiver.Webhook.AnyCertificate() != "" {
		c.found.add(anySender, Location{Name: "receiver.webhook.tls"}, "")
	}
	_, err := c.config.Receiver.Webhook.Token()
	if !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	c.found.add(noToken, Location{Name: "receiver.webhook", Detail: detail(err)}, "")
	return true
}

// withoutToken returns a copy of a configuration that names no token file for the webhook.
func withoutToken(cfg *config.Config) *config.Config {
	without := *cfg
	without.Receiver.Webhook.TokenFile = ""
	return &without
}

var anySender = cause{
	Warning, checkAlerting, "Every client certificate of the CA counts as Alertmanager.",
	"Anyone who has one can send alerts, and Hypervigil checks the VMs that they name.",
	finding.Say("Add client_names to receiver.webhook.tls in hypervigil.yml, with the name in Alertmanager's " +
		"certificate, and restart the receiver."),
}

var noToken = cause{
	Error, checkSecret, "The token of the webhook does not exist yet.", "The receiver does not start without it.",
	finding.Say("This creates it, and connects Prometheus and Alertmanager on the same server:").
		Run(installation.GenerateAll(ownFile)).
		Say("If Alertmanager runs on another server, see " + display.Docs + "guides/several-servers.md."),
}

var unusable = cause{
	Error, checkSecret, "The secret of an account cannot be used.", "Hypervigil cannot log in with this account. Nothing else was checked.",
	finding.Say("Correct the file that the error names. If permission is denied, run preflight as root, which also " +
		"checks what the services can read."),
}
