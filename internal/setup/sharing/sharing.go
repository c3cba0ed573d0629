// Package sharing makes what a shared console needs: its address, passwords, and a certificate. It writes no file.
package sharing

import (
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/config"
)

const (
	defaultPort   = "9443"
	lookupTimeout = 3 * time.Second
)

// Address returns the console's URL for what an operator has typed, and where the console listens by default. A name gets the default
// port. A whole URL stays as it is, because it may be that of a proxy.
func Address(typed string) (address *url.URL, listen string, err error) {
	if !strings.Contains(typed, "://") {
		typed = "https://" + withPort(typed)
	}
	typed = strings.TrimSuffix(typed, "/")
	if err := config.CheckConsoleURL(typed); err != nil {
		return nil, "", err
	}
	address, err = url.Parse(typed)
	if err != nil {
		return nil, "", err
	}
	port := address.Port()
	if port == "" {
		port = defaultPort
	}
	switch host := address.Hostname(); {
	case strings.EqualFold(host, "localhost"):
		return address, net.JoinHostPort("127.0.0.1", port), nil
	case net.ParseIP(host).IsLoopback():
		return address, net.JoinHostPort(host, port), nil
	}
	return address, ":" + port, nil
}

func withPort(typed string) string {
	host, path, _ := strings.Cut(typed, "/")
	name, port, err := net.SplitHostPort(host)
	if err != nil {
		name = strings.Trim(host, "[]")
	}
	if port == "" {
		port = defaultPort
	}
	return net.JoinHostPort(name, port) + "/" + path
}

// MachineName returns the name of this machine, with its domain if the resolver knows one. A phone does not complete a short name.
func MachineName(ctx context.Context) (string, error) {
	name, err := os.Hostname()
	if err != nil {
		return "", fmt.Errorf("find the name of this machine: %w; pass it as the argument", err)
	}
	name = strings.ToLower(name)
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	full, _ := net.DefaultResolver.LookupCNAME(ctx, name) // without an answer, the short name stays
	full = strings.ToLower(strings.TrimSuffix(full, "."))
	if strings.HasPrefix(full, name+".") {
		return full, nil
	}
	return name, nil
}

// NewPassword returns 100 random bits in a form that is easy to type on a phone.
func NewPassword() string {
	text := strings.ToLower(rand.Text())
	return strings.Join([]string{text[:5], text[5:10], text[10:15], text[15:20]}, "-")
}
