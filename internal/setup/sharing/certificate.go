package sharing

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"strings"
	"time"
)

const (
	day = 24 * time.Hour
	// iOS rejects a server's certificate that is valid for more than 825 days (support.apple.com, "Requirements for trusted certificates").
	lifetime    = 820 * day
	renewWithin = 30 * day
)

// NewCertificate returns a self-signed certificate for a name or an IP address, and its key, as PEM. It is no CA, so a browser that
// trusts it trusts nothing else.
func NewCertificate(host string, now time.Time) (certificate, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Hypervigil console"},
		NotBefore: now.Add(-day), NotAfter: now.Add(lifetime), BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	ip := net.ParseIP(host)
	if ip == nil {
		template.DNSNames = []string{host}
	} else {
		template.IPAddresses = []net.IP{ip}
	}
	certificate, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return nil, nil, fmt.Errorf("create a certificate for %s: %w", host, err)
	}
	key, err = x509.MarshalPKCS8PrivateKey(private)
	return asPEM("CERTIFICATE", certificate), asPEM("PRIVATE KEY", key), err
}

func asPEM(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// Check returns why a browser would reject a certificate for a host, even if it trusts the issuer.
func Check(certificate *x509.Certificate, host string, now time.Time) error {
	if now.After(certificate.NotAfter) {
		return fmt.Errorf("it expired on %s", certificate.NotAfter.Format(time.DateOnly))
	}
	return certificate.VerifyHostname(host)
}

// Lasts reports whether a certificate is for a host, and need not be renewed yet.
func Lasts(certificate *x509.Certificate, host string, now time.Time) bool {
	return Check(certificate, host, now.Add(renewWithin)) == nil
}

// Fingerprint returns the SHA-256 hash that browsers show for a certificate.
func Fingerprint(certificate *x509.Certificate) string {
	return strings.ReplaceAll(fmt.Sprintf("% X", sha256.Sum256(certificate.Raw)), " ", ":")
}
