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
	k := checker{config: c}
	k.authorities()
	return errors.Join(k.errs...)
}

// CheckReceiver checks what the receiver needs besides a valid file: the same as the exporter, plus operator accounts and the files of the
// section receiver.
func (c *Config) CheckReceiver() error {
	k := checker{config: c}
	if len(c.Receiver.Alertmanagers) == 0 {
		k.errs = append(k.errs, errors.New("section receiver: missing"))
	}
	for _, cl := range c.Clusters {
		for _, o := range []struct{ name, role string }{{cl.Operator, "operator"}, {cl.GuestOperator, "guest_operator"}} {
			if o.name == "" {
				k.errs = append(k.errs, fmt.Errorf("cluster %s: %s is missing; the receiver needs it", cl.Name, o.role))
			}
		}
	}
	k.authorities()
	if _, err := c.Receiver.Webhook.Token(); err != nil {
		k.errs = append(k.errs, err)
	}
	k.approvers()
	k.heartbeat()
	k.etcd()
	k.alertmanagers()
	if t := c.Receiver.Webhook.TLS; t != nil {
		if _, err := LoadKeyPair(t.CertFile, t.KeyFile); err != nil {
			k.errs = append(k.errs, fmt.Errorf("read certificate of webhook: %w", err))
		}
		k.authority(t.ClientCAFile)
	}
	return errors.Join(k.errs...)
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
	u := Uses{}
	for _, cl := range c.Clusters {
		u.add(cl.Reader, "reader of cluster "+cl.Name)
		for _, vm := range cl.VirtualMachines {
			for _, s := range vm.SQLServers {
				u.add(s.Credential, "SQL Server "+cl.Name+"/"+vm.Name+"/"+s.Instance)
				if s.Admin != nil {
					u.add(s.Admin.Credential, "dedicated administrator connection of "+cl.Name+"/"+vm.Name+"/"+s.Instance)
				}
			}
		}
	}
	return u
}

// ReceiverCredentials returns the credentials that the receiver uses.
func (c *Config) ReceiverCredentials() Uses {
	u := c.ExporterCredentials()
	for _, cl := range c.Clusters {
		u.add(cl.Operator, "operator of cluster "+cl.Name)
		u.add(cl.GuestOperator, "guest_operator of cluster "+cl.Name)
	}
	return u
}

// approvers reads the approvers' tokens. Each must be unique, because a shared token identifies nobody.
func (c *checker) approvers() {
	holders := map[string]string{}
	if s, err := c.config.Receiver.Webhook.Token(); err == nil && !s.IsEmpty() {
		holders[s.Reveal()] = "webhook"
	}
	for _, a := range c.config.Receiver.Approvers {
		s, err := a.Token()
		switch holder, taken := holders[s.Reveal()]; {
		case err != nil:
			c.errs = append(c.errs, err)
		case s.IsEmpty():
		case taken:
			c.errs = append(c.errs, fmt.Errorf("approver %q has the same token as %s; use a different token for each", a.Name, holder))
		default:
			holders[s.Reveal()] = fmt.Sprintf("approver %q", a.Name)
		}
	}
}

// checker collects the problems for one program.
type checker struct {
	config *Config
	errs   []error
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
	if _, err := pool(file); err != nil {
		c.errs = append(c.errs, err)
	}
}

// maxKeytab limits the size of a keytab. One key has about a hundred bytes.
const maxKeytab = 1 << 20

// Keytab reads the keytab of a credential with the scheme kerberos, again at every call. The error names the credential and the file,
// never the content.
func (c *Credential) Keytab() ([]byte, error) {
	b, err := readLimited(c.KeytabFile, maxKeytab)
	switch {
	case err != nil:
		return nil, fmt.Errorf("read keytab of credential %q: %w", c.Name, err)
	case len(b) < 2 || b[0] != 5: // the format's first byte (MIT krb5, "Keytab file format")
		return nil, fmt.Errorf("read keytab of credential %q: %s is not a keytab", c.Name, c.KeytabFile)
	}
	return b, nil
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
	roots, err := pool(t.CAFile)
	if err != nil {
		return nil, err
	}
	return &tls.Config{RootCAs: roots, ServerName: t.ServerName, MinVersion: tls.VersionTLS12}, nil
}

// pool reads a CA file. Without a file it returns nil, which stands for the CAs of the system.
func pool(file string) (*x509.CertPool, error) {
	if file == "" {
		return nil, nil
	}
	roots, err := LoadCertPool(file)
	if err != nil {
		return nil, fmt.Errorf("read CA file: %w", err)
	}
	return roots, nil
}
