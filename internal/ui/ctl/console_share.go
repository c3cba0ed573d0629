package ctl

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
	"github.com/hypervigil/hypervigil/internal/setup/sharing"
)

// The files of the certificate that share creates, beside hypervigil.yml. A site's own files have absolute paths.
const (
	ownCertFile = "console-self-signed.crt"
	ownKeyFile  = "console-self-signed.key"
)

type shareFlags struct{ address, user, listen, certFile, keyFile string }

// addShare adds "console share".
func (l *commandLine) addShare(ctx context.Context, group *kingpin.CmdClause) {
	var f shareFlags
	c := group.Command("share", "Open the console to other machines, with TLS and a sign-in. Run it again to change the address, "+
		"or to renew the certificate.")
	c.Arg("address", "NAME or NAME:PORT under which people reach this machine, or the URL of a proxy. "+
		"Default: as before or, at first, this machine's name with port 9443.").StringVar(&f.address)
	c.Flag("user", "Name of the first person. Default: your login name.").PlaceHolder("NAME").StringVar(&f.user)
	c.Flag("cert-file", "Your site's certificate, as PEM. Default: as before or, at first, a self-signed one.").
		PlaceHolder("FILE").StringVar(&f.certFile)
	c.Flag("key-file", "The key of --cert-file, as PEM.").PlaceHolder("FILE").StringVar(&f.keyFile)
	c.Flag("listen", "Where to listen. Default: as you chose before, or on every interface, at the port of the address or 9443.").
		PlaceHolder("IP:PORT").StringVar(&f.listen)
	examples(c, "console share", "console share mon1.corp.example --cert-file mon1.crt --key-file mon1.key")
	l.editsConsole(c, func(e *consoleEdit) error { return e.share(ctx, f) })
}

func (e *consoleEdit) share(ctx context.Context, f shareFlags) error {
	address, err := e.setAddress(ctx, f)
	if err != nil {
		return usageError{err}
	}
	e.Closed = false
	e.say("Address:      %s", e.URL)
	if e.hasChosenListen() {
		e.say("Listens on:   %s (--listen changes that)", e.Listen)
	}
	if err := e.addFirstPerson(f.user); err != nil {
		return err
	}
	certificate, err := e.setCertificate(address.Hostname(), f)
	if err != nil {
		return err
	}
	e.say("Certificate:  %s, valid until %s", e.In(e.folder()).CertFile, certificate.NotAfter.Format(time.DateOnly))
	e.say("Fingerprint:  %s", sharing.Fingerprint(certificate))
	e.say("")
	if e.CertFile == ownCertFile {
		e.say("Your browser will warn about this certificate. Go on if it shows this SHA-256 fingerprint.")
	}
	e.adviseOnNetwork(address)
	return nil
}

func (e *consoleEdit) setAddress(ctx context.Context, f shareFlags) (_ *url.URL, err error) {
	typed := cmp.Or(f.address, e.URL)
	if typed == "" {
		typed, err = sharing.MachineName(ctx)
		if err != nil {
			return nil, err
		}
	}
	address, listen, err := sharing.Address(typed)
	if err != nil {
		return nil, err
	}
	if e.hasChosenListen() { // a new name must not open more interfaces
		listen = e.Listen
	}
	e.URL = address.String()
	e.Listen = cmp.Or(f.listen, listen)
	return address, config.CheckListenAddress(e.Listen)
}

// hasChosenListen reports whether the console listens elsewhere than its address implies.
func (e *consoleEdit) hasChosenListen() bool {
	_, implied, err := sharing.Address(e.URL)
	return err == nil && e.Listen != implied
}

// addFirstPerson never replaces a password, so that share can be run again.
func (e *consoleEdit) addFirstPerson(name string) error {
	if len(e.People) == 0 {
		return e.newPassword(cmp.Or(name, loginName()))
	}
	_, listed := e.listedName(name)
	if name != "" && !listed {
		return e.newPassword(name)
	}
	e.say("People:       %s (passwords as before)", strings.Join(e.Names(), ", "))
	return nil
}

// loginName returns the name of the person who runs this command.
func loginName() string {
	name := cmp.Or(os.Getenv("SUDO_USER"), os.Getenv("USER"), os.Getenv("USERNAME"))
	if name == "root" || checkPersonName(name) != nil {
		return "admin"
	}
	return name
}

// setCertificate checks the site's certificate. Without one, it keeps its own for as long as that lasts.
func (e *consoleEdit) setCertificate(host string, f shareFlags) (*x509.Certificate, error) {
	if (f.certFile == "") != (f.keyFile == "") {
		return nil, usageError{errors.New("pass both --cert-file and --key-file")}
	}
	e.CertFile = cmp.Or(installation.Absolute(f.certFile), e.CertFile, ownCertFile)
	e.KeyFile = cmp.Or(installation.Absolute(f.keyFile), e.KeyFile, ownKeyFile)
	paths := e.In(e.folder())
	pair, err := config.LoadKeyPair(paths.CertFile, paths.KeyFile)
	if e.CertFile == ownCertFile {
		if err == nil && sharing.Lasts(pair.Leaf, host, time.Now()) {
			return pair.Leaf, nil
		}
		return e.newCertificate(host)
	}
	if err == nil {
		err = sharing.Check(pair.Leaf, host, time.Now())
	}
	if err != nil {
		return nil, fmt.Errorf("use certificate %s: %w; pass PEM files for %s with --cert-file and --key-file", paths.CertFile, err, host)
	}
	return pair.Leaf, nil
}

func (e *consoleEdit) newCertificate(host string) (*x509.Certificate, error) {
	certificate, key, err := sharing.NewCertificate(host, time.Now())
	if err != nil {
		return nil, err
	}
	e.KeyFile = ownKeyFile
	e.writePrivate(filepath.Join(e.folder(), ownKeyFile), key)
	e.files = append(e.files, output{path: filepath.Join(e.folder(), ownCertFile), content: certificate, force: true})
	pair, err := tls.X509KeyPair(certificate, key)
	return pair.Leaf, err
}

func (e *consoleEdit) adviseOnNetwork(address *url.URL) {
	host, port, _ := net.SplitHostPort(e.Listen) // setAddress has checked it
	if !installation.Reachable(e.URL) {
		e.say("Only this machine reaches %s, so messages get no links. For links, pass a name that other machines know.", address.Hostname())
	}
	if port != cmp.Or(address.Port(), "443") {
		e.say("Hypervigil listens on %s, with TLS. A proxy has to pass the requests for the address on to it.", e.Listen)
	}
	if !net.ParseIP(host).IsLoopback() {
		e.say("If this machine has a firewall, open TCP port %s, for example with:", port)
		e.say("  %s", firewallCommand(runtime.GOOS, port))
	}
}

func firewallCommand(goos, port string) string {
	if goos == "windows" {
		return "New-NetFirewallRule -DisplayName Hypervigil -Direction Inbound -Action Allow -Protocol TCP -LocalPort " + port
	}
	return "ufw allow " + port + "/tcp"
}
