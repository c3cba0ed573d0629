package ctl

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"

	"github.com/alecthomas/kingpin/v2"
	promconfig "github.com/prometheus/common/config"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/platform/textfile"
)

// connection is how to reach the receiver: by flags, else by environment variables, else by the connection file.
type connection struct {
	file, url, httpConfig string

	typed string // the last word of the command line, for completion

	hasApprovers atomic.Bool // set by the responses of the receiver
}

// connectionFile is the content of the connection file.
type connectionFile struct {
	URL               string                      `yaml:"url"`
	ApprovalTokenFile string                      `yaml:"approval_token_file"`
	HTTP              promconfig.HTTPClientConfig `yaml:"http"`

	path string
}

// maxConnectionFile limits the size of the connection file.
const maxConnectionFile = 1 << 20

// flags adds the flags of a command that talks to the receiver.
func (c *connection) flags(cmd *kingpin.CmdClause) *kingpin.CmdClause {
	cmd.Flag("receiver.url", "URL of Hypervigil's console. With the separate programs, list all receivers, separated by commas. "+
		"Default: url in the connection file, or "+defaultReceiver+".").
		Envar("HYPERVIGIL_RECEIVER_URL").StringVar(&c.url)
	cmd.Flag("http.config.file", "File with HTTP client settings in Prometheus' format, if the console needs TLS or a password. "+
		"Default: http in the connection file.").StringVar(&c.httpConfig)
	cmd.Flag("connection", "Connection file: YAML with url, approval_token_file (your personal token) and http (HTTP client settings). "+
		"Default: hypervigil/connection.yml in your configuration folder (~/.config, or %AppData% on Windows), if it exists.").
		Envar("HYPERVIGIL_CONNECTION").StringVar(&c.file)
	return cmd
}

// defaultConnection is the path of the connection file in the user's configuration folder; empty if there is no such folder.
func defaultConnection() string {
	dir, err := os.UserConfigDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "hypervigil", "connection.yml")
}

// isOutOfReach reports whether a file is missing, or in a folder that this user cannot enter. A monitoring agent can have the HOME of root,
// or /dev/null.
func isOutOfReach(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOTDIR)
}

// read reads the connection file. Only the default one may be missing.
func (c *connection) read() (file connectionFile, err error) {
	file.HTTP = promconfig.DefaultHTTPClientConfig
	file.path = cmp.Or(c.file, defaultConnection())
	if c.file == "" && isOutOfReach(file.path) {
		return file, nil
	}
	text, err := config.ReadText(file.path, maxConnectionFile)
	if err != nil {
		return file, fmt.Errorf("read connection file: %w", err)
	}
	if err := textfile.Check(file.path, text); err != nil {
		return file, fmt.Errorf("read connection file: %w", err)
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&file); err != nil && !errors.Is(err, io.EOF) { // an empty file changes nothing
		if t, ok := errors.AsType[*yaml.TypeError](err); ok { // its text names our Go type
			err = display.YAMLError(errors.New(strings.Join(t.Errors, "\n")))
		}
		return file, fmt.Errorf("connection file %s: %w; it may have url, approval_token_file and http", file.path, err)
	}
	if err := file.HTTP.Validate(); err != nil {
		return file, fmt.Errorf("connection file %s: http: %w", file.path, err)
	}
	if err := file.checkPrivate(); err != nil {
		return file, err
	}
	dir := filepath.Dir(file.path)
	file.HTTP.SetDirectory(dir)
	file.ApprovalTokenFile = promconfig.JoinDir(dir, file.ApprovalTokenFile)
	return file, nil
}

// checkPrivate rejects a file that contains a secret and that others can read. It accepts every file on Windows, where the mode does not
// show the permissions and the folder is the user's own.
func (f *connectionFile) checkPrivate() error {
	settings, err := yaml.Marshal(f.HTTP) // writes "<secret>" in the place of each secret
	if err != nil {
		return err
	}
	address, err := url.Parse(f.URL)
	inURL := err == nil && address.User != nil
	hasSecret := inURL || bytes.Contains(settings, []byte("<secret>"))
	if !hasSecret || runtime.GOOS == "windows" {
		return nil
	}
	info, err := os.Stat(f.path)
	if err != nil {
		return err
	}
	if mode := info.Mode().Perm(); mode&0o077 != 0 {
		return fmt.Errorf("connection file %s contains a secret, but others can read it (mode %#o); run: chmod 600 %[1]s, "+
			"or put the secret into a file of its own (password_file)", f.path, mode)
	}
	return nil
}

// settings returns the content of the connection file, overridden by the flags. urlSource names the flag or the file that set the URL,
// for error messages.
func (c *connection) settings() (f connectionFile, urlSource string, err error) {
	f, err = c.read()
	if err != nil {
		return f, "", err
	}
	if c.httpConfig != "" {
		// This first reading only checks the syntax, so that an error names the line and the cause.
		if _, err := readYAML(c.httpConfig); err != nil {
			return f, "", fmt.Errorf("read --http.config.file %s: %w", c.httpConfig, err)
		}
		settings, _, err := promconfig.LoadHTTPConfigFile(c.httpConfig)
		if err != nil {
			return f, "", fmt.Errorf("read --http.config.file %s: %w", c.httpConfig, display.YAMLError(err))
		}
		f.HTTP = *settings
	}
	urlSource = "--receiver.url"
	if c.url == "" && f.URL != "" {
		urlSource = "url in " + f.path
	}
	f.URL = cmp.Or(c.url, f.URL, defaultReceiver)
	return f, urlSource, nil
}

// client returns a client of the receiver. If several receivers are configured, it chooses the leader.
func (c *connection) client() (*api, error) {
	f, urlSource, err := c.settings()
	if err != nil {
		return nil, err
	}
	var all []*api
	for address := range strings.SplitSeq(f.URL, ",") {
		a, err := newAPI(urlSource, strings.TrimSpace(address), f.HTTP)
		if err != nil {
			return nil, err
		}
		all = append(all, a)
	}
	a := leading(all)
	a.hasApprovers = &c.hasApprovers
	a.hasToken = f.ApprovalTokenFile != ""
	return a, nil
}

// token reads the operator's personal token from a file, or from the one that the connection file names. It is empty if there is none,
// because a client certificate can identify an operator as well.
func (c *connection) token(file string) (string, error) {
	source := "--token-file"
	if file == "" {
		f, err := c.read()
		if err != nil {
			return "", err
		}
		if f.ApprovalTokenFile == "" {
			return "", nil
		}
		file = f.ApprovalTokenFile
		source = "approval_token_file of " + f.path
	}
	s, err := (&config.Approver{TokenFile: file}).Token()
	if err != nil {
		return "", fmt.Errorf("read %s: %w", source, errors.Unwrap(err)) // without the approver's name, which is empty here
	}
	return s.Reveal(), nil
}
