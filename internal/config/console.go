package config

import (
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/url"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// maxConsoleFile limits the size of console.yml.
const maxConsoleFile = 1 << 20

// Console is console.yml: where other machines reach the console of the program hypervigil, and who may sign in. It is a file of its own,
// so that commands can write it, and an earlier release can still read hypervigil.yml.
type Console struct {
	URL      string `yaml:"url"`
	Listen   string `yaml:"listen"`
	Closed   bool   `yaml:"closed,omitempty"`
	CertFile string `yaml:"cert_file"`
	KeyFile  string `yaml:"key_file"`
	// People has the PasswordHash of each person, by name.
	People map[string]string `yaml:"people,omitempty"`
}

// ConsoleFile returns the path of console.yml for a hypervigil.yml.
func ConsoleFile(configFile string) string {
	return filepath.Join(filepath.Dir(configFile), "console.yml")
}

// ReadConsole reads and checks console.yml. The result is nil if there is no such file. Its paths are as the file has them.
func ReadConsole(path string) (*Console, error) {
	text, err := ReadText(path, maxConsoleFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the console's settings: %w", err)
	}
	c := &Console{}
	err = Decode(path, text, c, c.check)
	if err != nil {
		return nil, fmt.Errorf("%w\nCorrect the file, or delete it and run: hypervigil console share", err)
	}
	return c, nil
}

func (c *Console) check(report Report) {
	if err := CheckConsoleURL(c.URL); err != nil {
		report("url", "%v", err)
	}
	if err := CheckListenAddress(c.Listen); err != nil {
		report("listen", "%v", err)
	}
	if c.CertFile == "" || c.KeyFile == "" {
		report("cert_file", "set cert_file and key_file; the console is never shared without TLS")
	}
	if len(c.People) == 0 && !c.Closed {
		report("people", "is empty; the console is never shared without a sign-in")
	}
	seen := map[string]bool{}
	for _, name := range c.Names() {
		hash := c.People[name]
		sum, err := hex.DecodeString(hash)
		isHash := err == nil && len(sum) == sha256.Size
		if !isHash || seen[hash] {
			report(join("people", name), "must be the hash of a password that only this person has")
		}
		seen[hash] = true
	}
}

var (
	consoleHost = regexp.MustCompile(`^\w[\w-]*(\.[\w-]+)*$`)
	consolePath = regexp.MustCompile(`^(/\w[\w.-]*)*$`)
)

// CheckConsoleURL checks the address of a shared console. The error does not repeat an address that may contain a password.
func CheckConsoleURL(address string) error {
	const use = "use https://NAME:PORT, or https://NAME/PATH behind a proxy"
	u, err := url.Parse(address)
	if err != nil || strings.ContainsAny(address, "@?#%") {
		return errors.New("the address is no plain URL; " + use)
	}
	ip := net.ParseIP(u.Hostname())
	namesMachine := ip != nil || consoleHost.MatchString(u.Hostname())
	switch {
	case u.Scheme != "https":
		return fmt.Errorf("%q would send passwords without TLS; %s", address, use)
	case !namesMachine || ip.IsUnspecified():
		return fmt.Errorf("%q names no machine; %s", address, use)
	case u.Port() != "" && !isPortNumber(u.Port()):
		return fmt.Errorf("%q has an invalid port; use 1 to 65535", address)
	case !consolePath.MatchString(u.Path):
		return fmt.Errorf("%q has an invalid path; use one like /hypervigil", address)
	}
	return nil
}

// CheckListenAddress checks the address on which a shared console listens.
func CheckListenAddress(address string) error {
	host, port, err := net.SplitHostPort(address)
	validHost := host == "" || net.ParseIP(host) != nil
	if err != nil || !validHost || !isPortNumber(port) {
		return fmt.Errorf("%q is no address to listen on; use :PORT or IP:PORT", address)
	}
	return nil
}

func isPortNumber(text string) bool {
	port, err := strconv.ParseUint(text, 10, 16)
	return err == nil && port > 0
}

// In returns a copy whose paths are resolved in a folder.
func (c *Console) In(folder string) *Console {
	resolved := *c
	resolvePaths(reflect.ValueOf(&resolved).Elem(), folder)
	return &resolved
}

// IsOpen reports whether other machines should reach the console. c may be nil.
func (c *Console) IsOpen() bool { return c != nil && !c.Closed }

// Names lists the people who may sign in.
func (c *Console) Names() []string { return slices.Sorted(maps.Keys(c.People)) }

// PasswordHash returns what console.yml keeps of a password. A fast hash is enough, because each password is 100 random bits. A slow one
// would let a stranger take processor time from recovery.
func PasswordHash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// PersonWith returns who has a password; empty if nobody has. c may be nil.
func (c *Console) PersonWith(password string) (person string) {
	if c == nil || password == "" {
		return ""
	}
	sent := []byte(PasswordHash(password))
	for name, hash := range c.People {
		if subtle.ConstantTimeCompare(sent, []byte(hash)) == 1 {
			person = name
		}
	}
	return person
}

// readConsole adds console.yml. Its errors do not fail Load: most commands may not read the file, and recovery must start without it.
func (c *Config) readConsole(configFile string) {
	c.console, c.consoleErr = ReadConsole(ConsoleFile(configFile))
	if c.console == nil {
		return
	}
	c.console = c.console.In(filepath.Dir(configFile))
	c.SignIns = c.console.Names()
	if c.console.Closed {
		return
	}
	stampFiles(reflect.ValueOf(c.console), c.files)
	pair, err := LoadKeyPair(c.console.CertFile, c.console.KeyFile)
	if err != nil {
		c.consoleErr = fmt.Errorf("read the console's certificate %s: %w", c.console.CertFile, err)
		return
	}
	c.consoleExpiry = pair.Leaf.NotAfter
}

// Console returns console.yml; nil if that is missing or not valid.
func (c *Config) Console() *Console { return c.console }

// CheckConsole returns why console.yml or its certificate cannot be used.
func (c *Config) CheckConsole() error { return c.consoleErr }

// ConsoleExpiry returns when the certificate of the shared console expires; zero if the console is not shared.
func (c *Config) ConsoleExpiry() time.Time { return c.consoleExpiry }

// ConsoleURL returns the address of the shared console, or else unshared. It has no trailing slash.
func (c *Config) ConsoleURL(unshared string) string {
	if c.console.IsOpen() {
		return c.console.URL
	}
	return strings.TrimSuffix(unshared, "/")
}

// ApproverNames lists who may approve: receiver.approvers, and the people of console.yml.
func (c *Config) ApproverNames() (names []string) {
	for _, a := range c.Receiver.Approvers {
		names = append(names, a.Name)
	}
	for _, name := range c.SignIns {
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
