package config

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Etcd is the database of several receivers, of which one leads. It replaces the file of the ledger.
type Etcd struct {
	Endpoints []string `yaml:"endpoints"`
	// Prefix begins all keys.
	Prefix string `yaml:"prefix"`
	// Lease is how long the others wait for a sign of life of the leader.
	Lease        time.Duration `yaml:"lease"`
	CAFile       string        `yaml:"ca_file"`
	CertFile     string        `yaml:"cert_file"`
	KeyFile      string        `yaml:"key_file"`
	Username     string        `yaml:"username"`
	PasswordFile string        `yaml:"password_file"`
	PasswordEnv  string        `yaml:"password_env"`
}

// The limits of Etcd.Lease. Half of it has to be enough for etcd to elect a leader of its own, which takes a second or two.
const (
	leastLease = 4 * time.Second
	maxLease   = time.Minute
)

func (e *Etcd) setDefaults() { e.Prefix, e.Lease = "/hypervigil/", 10*time.Second }

// Password reads the password of the user, again at every call. The Secret is empty if there is no user.
func (e *Etcd) Password() (Secret, error) {
	if e.Username == "" {
		return Secret{}, nil
	}
	s, err := resolve(e.PasswordFile, e.PasswordEnv)
	if err != nil {
		return Secret{}, fmt.Errorf("receiver.ledger.etcd: read password: %w", err)
	}
	return s, nil
}

// TLS returns the client configuration for https; nil for http. The client certificate is read again for each connection.
func (e *Etcd) TLS() (*tls.Config, error) {
	if !strings.HasPrefix(e.Endpoints[0], "https:") {
		return nil, nil // documented
	}
	c, err := TLS{CAFile: e.CAFile}.Client()
	if err != nil || e.CertFile == "" {
		return c, err
	}
	read := func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		cert, err := LoadKeyPair(e.CertFile, e.KeyFile)
		return &cert, err
	}
	if _, err := read(nil); err != nil {
		return nil, err
	}
	c.GetClientCertificate = read
	return c, nil
}

// etcd checks the section without reading its files.
func (v *validator) etcd(e *Etcd) {
	const path = "receiver.ledger.etcd"
	if e == nil {
		return
	}
	if len(e.Endpoints) == 0 {
		v.check(path+".endpoints", "missing; list the client URL of each member, such as https://etcd1.corp.example:2379")
	}
	schemes := map[string]bool{}
	remote := false
	for i, s := range e.Endpoints {
		at := fmt.Sprintf("%s.endpoints[%d]", path, i)
		u, err := url.Parse(s)
		switch {
		case err != nil || u.User != nil:
			v.check(at, "not a valid URL; use https://host:port") // the value may include a password
			continue
		case u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.Port() == "" ||
			strings.TrimSuffix(s, "/") != u.Scheme+"://"+u.Host:
			v.check(at, "%s is not allowed; use https://host:port or http://host:port", quote(s))
			continue
		case slices.Contains(e.Endpoints[:i], s):
			v.check(at, "%s is listed twice", quote(s))
		}
		schemes[u.Scheme] = true
		ip := net.ParseIP(u.Hostname())
		remote = remote || u.Hostname() != "localhost" && !ip.IsLoopback()
	}
	switch {
	case len(schemes) == 2:
		v.check(path+".endpoints", "has both http and https URLs; use https for all")
	case schemes["http"] && e.CAFile+e.CertFile+e.KeyFile != "":
		v.check(path+".endpoints", "has http URLs, for which ca_file, cert_file and key_file have no effect; use https")
	case schemes["http"] && remote && e.Username != "":
		v.check(path+".endpoints", "has http URLs, which would send the password unencrypted; use https")
	}
	if !strings.HasPrefix(e.Prefix, "/") || strings.Trim(e.Prefix, "/") == "" {
		v.check(path+".prefix", "%s is not allowed; begin with a slash and add a name, such as /hypervigil/", quote(e.Prefix))
	}
	if e.Lease < leastLease || e.Lease > maxLease || e.Lease%time.Second != 0 {
		v.check(path+".lease", "%s is not allowed; use whole seconds from %s to %s", e.Lease, leastLease, maxLease)
	}
	v.together(path, [2]string{"cert_file", "key_file"}, [2]string{e.CertFile, e.KeyFile})
	v.secretFile(path+".password_file", e.PasswordFile)
	if e.PasswordEnv != "" && !envForm.MatchString(e.PasswordEnv) {
		v.check(path+".password_env", "not a valid name of an environment variable")
	}
	switch {
	case e.PasswordFile != "" && e.PasswordEnv != "":
		v.check(path, "sets both password_file and password_env; use one of them")
	case e.Username == "" && e.PasswordFile+e.PasswordEnv != "":
		v.check(path+".username", "missing; the password needs it")
	case e.Username != "" && e.PasswordFile+e.PasswordEnv == "":
		v.check(path+".password_file", "missing; username needs it, or password_env")
	}
}

// etcd reads the files that the section names.
func (c *checker) etcd() {
	e := c.config.Receiver.Ledger.Etcd
	if e == nil {
		return
	}
	if _, err := e.TLS(); err != nil {
		c.errs = append(c.errs, fmt.Errorf("receiver.ledger.etcd: %w", err))
	}
	if _, err := e.Password(); err != nil {
		c.errs = append(c.errs, err)
	}
}
