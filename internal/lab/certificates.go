package lab

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab/model"
)

// Authority is a certificate authority for one run. Its key is only in memory. It is not safe for concurrent use.
type Authority struct {
	file     string // the certificate, in PEM
	cert     *x509.Certificate
	key      *ecdsa.PrivateKey
	next     int64
	validFor time.Duration // of the certificates that it issues
}

const validFor = 365 * 24 * time.Hour

// NewAuthority creates an authority and writes its certificate, in PEM, into dir.
func NewAuthority(dir string) (*Authority, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "Hypervigil lab CA"}, NotAfter: time.Now().Add(validFor),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	a := &Authority{file: filepath.Join(dir, "ca.pem"), validFor: validFor}
	der, key, err := a.sign(template)
	if err != nil {
		return nil, err
	}
	if a.cert, err = x509.ParseCertificate(der); err != nil {
		return nil, err
	}
	a.key = key
	return a, os.WriteFile(a.file, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600)
}

// sign creates a key and its certificate. The first one is self-signed.
func (a *Authority) sign(template *x509.Certificate) (der []byte, key *ecdsa.PrivateKey, err error) {
	if key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader); err != nil {
		return nil, nil, err
	}
	a.next++
	template.SerialNumber, template.NotBefore = big.NewInt(a.next), time.Now().Add(-2*time.Hour)
	issuer, signer := a.cert, a.key
	if issuer == nil {
		issuer, signer = template, key
	}
	der, err = x509.CreateCertificate(rand.Reader, template, issuer, key.Public(), signer)
	return der, key, err
}

// File is the path of the authority's certificate.
func (a *Authority) File() string { return a.file }

// Issue creates a server certificate for a host name and 127.0.0.1. It is not valid for localhost: if discovery reaches one machine by a
// name, it asks the name server for all the others.
func (a *Authority) Issue(name string) (*tls.Config, error) {
	return a.issue(name, time.Now().Add(a.validFor))
}

func (a *Authority) issue(name string, until time.Time) (*tls.Config, error) {
	der, key, err := a.sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: until, DNSNames: []string{name},
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	})
	if err != nil {
		return nil, err
	}
	chain := tls.Certificate{Certificate: [][]byte{der, a.cert.Raw}, PrivateKey: key}
	return &tls.Config{Certificates: []tls.Certificate{chain}, MinVersion: tls.VersionTLS12}, nil
}

// computer returns the own name of a host or guest. That of a VM can have any characters, which no certificate has.
func (l *Lab) computer(machine string) string {
	if vm := l.model.VM(machine); vm != nil {
		return vm.Computer
	}
	return machine
}

// certificate returns a TLS configuration with a certificate that has expired whenever the model says so.
func (l *Lab) certificate(name string, expired func(*model.Model) bool) (*tls.Config, error) {
	valid, err := l.ca.Issue(l.computer(name))
	if err != nil {
		return nil, err
	}
	old, err := l.ca.issue(l.computer(name), time.Now().Add(-time.Hour))
	if err != nil {
		return nil, err
	}
	config := valid.Clone()
	config.Certificates = nil
	config.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		shown := valid
		l.with(func(m *model.Model) {
			if expired(m) {
				shown = old
			}
		})
		return &shown.Certificates[0], nil
	}
	return config, nil
}
