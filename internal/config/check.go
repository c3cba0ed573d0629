package config

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
)

// CheckExporter checks what the exporter needs besides a valid file: all CA files are readable. The error joins all problems. It does not
// read the secrets of credentials and opens no connections.
func (c *Config) CheckExporter() error {
	check := checker{config: c}
	check.authorities()
	return errors.Join(check.errs...)
}

// CheckReceiver checks what the receiver needs besides a valid file: the same as the exporter, plus operator accounts and the files of the
// section receiver.
func (c *Config) CheckReceiver() error {
	check := checker{config: c}
	if len(c.Receiver.Alertmanagers) == 0 {
		check.errs = append(check.errs, errors.New("section receiver: missing"))
	}
	for _, cl := range c.Clusters {
		if cl.RunsOn.Has(LayerHost) {
			check.operator(cl, "operator", cl.Operator)
		}
		check.operator(cl, "guest_operator", cl.GuestOperator)
	}
	check.authorities()
	if _, err := c.Receiver.Webhook.Token(); err != nil {
		check.errs = append(check.errs, err)
	}
	check.approvers()
	check.heartbeat()
	check.etcd()
	check.alertmanagers()
	if t := c.Receiver.Webhook.TLS; t != nil {
		if _, err := LoadKeyPair(t.CertFile, t.KeyFile); err != nil {
			check.errs = append(check.errs, fmt.Errorf("read certificate of webhook: %w", err))
		}
		check.authority(t.ClientCAFile)
	}
	return errors.Join(check.errs...)
}

// Uses maps the name of each credential to its first use.
type Uses map[string]string

func (u Uses) add(credential, by string) {
	if _, ok := u[credential]; !ok && credential != "" {
		u[credential] = by
	}
}

// ExporterCredentials returns the credentials that the exporter uses.
func (c *Config) ExporterCredentials() Uses {
	uses := Uses{}
	for _, cl := range c.Clusters {
		for _, f := range cl.accountFields() {
			if f.duty == reads {
				uses.add(f.credential, f.path+" of "+cl.title())
			}
		}
		for _, vm := range cl.VirtualMachines {
			for _, s := range vm.SQLServers {
				uses.add(s.Credential, "SQL Server "+cl.Name+"/"+vm.Name+"/"+s.Instance)
				if s.Admin != nil {
					uses.add(s.Admin.Credential, "dedicated administrator connection of "+cl.Name+"/"+vm.Name+"/"+s.Instance)
				}
			}
		}
	}
	return uses
}

// ReceiverCredentials returns the credentials that the receiver uses.
func (c *Config) ReceiverCredentials() Uses {
	uses := c.ExporterCredentials()
	for _, cl := range c.Clusters {
		for _, f := range cl.accountFields() {
			uses.add(f.credential, f.path+" of "+cl.title())
		}
	}
	return uses
}

// approvers reads the approvers' tokens. Each must be unique, because a shared token identifies nobody.
func (c *checker) approvers() {
	holders := map[string]string{}
	if s, err := c.config.Receiver.Webhook.Token(); err == nil && !s.IsEmpty() {
		holders[s.Reveal()] = "webhook"
	}
	for _, a := range c.config.Receiver.Approvers {
		token, err := a.Token()
		if err != nil {
			c.errs = append(c.errs, err)
			continue
		}
		if token.IsEmpty() {
			continue
		}
		if holder, taken := holders[token.Reveal()]; taken {
			c.errs = append(c.errs, fmt.Errorf("approver %q has the same token as %s; use a different token for each", a.Name, holder))
			continue
		}
		holders[token.Reveal()] = fmt.Sprintf("approver %q", a.Name)
	}
}

// checker collects the problems for one program.
type checker struct {
	config *Config
	errs   []error
}

// operator checks that a cluster names a credential for a role.
func (c *checker) operator(cl *Cluster, role, credential string) {
	if credential == "" {
		c.errs = append(c.errs, fmt.Errorf("%s: %s is missing; Hypervigil needs it", cl.title(), role))
	}
}

// authorities reads the CA files of all monitored systems.
func (c *checker) authorities() {
	for _, cl := range c.config.Clusters {
		c.authority(cl.TLS.CAFile)
		for _, vm := range cl.VirtualMachines {
			for _, s := range vm.SQLServers {
				if s.TLS != nil {
					c.authority(s.TLS.CAFile)
				}
			}
		}
	}
}

func (c *checker) authority(file string) {
	if _, err := loadRoots(file); err != nil {
		c.errs = append(c.errs, err)
	}
}

// maxKeytab limits the size of a keytab. One key has about a hundred bytes.
const maxKeytab = 1 << 20

// keytabMagic is the first byte of every keytab (MIT krb5, "Keytab file format").
const keytabMagic = 5

// Keytab reads the keytab of a credential with the scheme kerberos, again at every call. The error names the credential and the file,
// never the content.
func (c *Credential) Keytab() ([]byte, error) {
	keytab, err := readLimited(c.KeytabFile, maxKeytab)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read keytab of credential %q: %w", c.Name, err)
	case len(keytab) < 2 || keytab[0] != keytabMagic:
		return nil, fmt.Errorf("read keytab of credential %q: %s is not a keytab", c.Name, c.KeytabFile)
	}
	return keytab, nil
}

// Certificate reads the client certificate of a credential with the scheme certificate.
func (c *Credential) Certificate() (tls.Certificate, error) {
	cert, err := LoadKeyPair(c.CertFile, c.KeyFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("read certificate of credential %q: %w", c.Name, err)
	}
	return cert, nil
}

// Client returns a TLS client configuration for TLS 1.2 and later. It trusts the configured CA, or by default those of the system.
// Verification cannot be switched off.
func (t TLS) Client() (*tls.Config, error) {
	roots, err := loadRoots(t.CAFile)
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: roots, ServerName: t.ServerName, MinVersion: tls.VersionTLS12}, nil
}

// loadRoots reads a CA file. Without a file it returns nil, which stands for the CAs of the system.
func loadRoots(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	roots, err := LoadCertPool(file)
	if err != nil {
		return nil, fmt.Errorf("read CA file: %w", err)
	}
	return roots, nil
}
