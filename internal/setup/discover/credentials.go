package discover

import (
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/clients/auth/kerberos"
	"github.com/hypervigil/hypervigil/internal/config"
)

// Credentials is a file with the section credentials, and kerberos if it is needed: the beginning of a configuration.
type Credentials struct {
	Roles       Roles
	users       []string
	scheme      config.Scheme // the reader's, as servers see it
	guestScheme config.Scheme // the same for the reader of guests
	text        []byte
	file        string
}

// maxFile bounds a file of the configuration.
const maxFile = 16 << 20

// ReadCredentials reads and checks the file. Without a file, everything is read as the account that this program runs as.
func ReadCredentials(file string) (*Credentials, error) {
	if file == "" {
		account, err := kerberos.IntegratedAccount(config.DefaultKerberosConfig)
		if err != nil {
			return nil, err
		}
		const own = config.IntegratedAccount
		return &Credentials{
			Roles:       Roles{Reader: own, Operator: own, GuestOperator: own, SQL: own},
			users:       []string{account},
			scheme:      config.Integrated.Protocol(),
			guestScheme: config.Integrated.Protocol(),
			file:        "configuration",
		}, nil
	}
	text, err := config.ReadText(file, maxFile)
	if err != nil {
		return nil, fmt.Errorf("read credentials: %w", err)
	}
	var sections struct {
		Credentials map[string]*config.Credential `yaml:"credentials"`
		Kerberos    config.Realms                 `yaml:"kerberos"`
	}
	if err := config.Decode(file, text, &sections, nil); err != nil {
		return nil, err
	}
	roles, err := ChooseRoles(sections.Credentials)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	if text, err = withAbsolutePaths(file, text); err != nil {
		return nil, err
	}
	text = endOfDocument.ReplaceAll(text, nil)
	c := &Credentials{Roles: roles, scheme: sections.Credentials[roles.Reader].Scheme.Protocol(), text: text, file: file}
	c.guestScheme = sections.Credentials[roles.readerOfGuests()].Scheme.Protocol()
	for _, name := range slices.Sorted(maps.Keys(sections.Credentials)) {
		c.users = append(c.users, sections.Credentials[name].Username)
	}
	return c, nil
}

// Accounts lists the names of the accounts.
func (c *Credentials) Accounts() []string { return c.users }

// endOfDocument matches YAML's marker for the end of a document. It is removed, because more sections will follow the credentials.
var endOfDocument = regexp.MustCompile(`(?m)^\.\.\.([ \t].*)?\r?$`)

// withAbsolutePaths makes the paths in the text absolute: the configuration may be written into another folder.
func withAbsolutePaths(file string, text []byte) ([]byte, error) {
	folder, err := filepath.Abs(filepath.Dir(file))
	if err != nil {
		return nil, fmt.Errorf("find the folder of the credentials: %w", err)
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, err // it was read a moment ago
	}
	p := newPage(text, &doc)
	for _, value := range relativePaths(&doc) {
		full := filepath.Join(folder, value.Value)
		if !p.replace(value, value.Value, escapeFor(value.Style, full)) {
			err = fmt.Errorf("%s:%d: write the path %s as an absolute one", file, value.Line, value.Value)
		}
	}
	return p.bytes(), err
}

// escapeFor returns text as it must be written in a YAML value of this style, whose quotes stay in place.
func escapeFor(style yaml.Style, text string) string {
	switch {
	case style&yaml.SingleQuotedStyle != 0:
		return strings.ReplaceAll(text, "'", "''")
	case style&yaml.DoubleQuotedStyle != 0:
		return strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text)
	case style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0:
		return text
	}
	return scalar(text)
}

// relativePaths finds the values of all fields such as password_file that are relative paths.
func relativePaths(doc *yaml.Node) []*yaml.Node {
	var values []*yaml.Node
	walk(doc, func(n *yaml.Node) {
		if n.Kind != yaml.MappingNode {
			return
		}
		for i := 0; i+1 < len(n.Content); i += 2 {
			key := n.Content[i]
			value := n.Content[i+1]
			if strings.HasSuffix(key.Value, "_file") && value.Value != "" && !filepath.IsAbs(value.Value) {
				values = append(values, value)
			}
		}
	})
	return values
}

// readsWith reports whether hosts or guests are read with a scheme.
func (c *Credentials) readsWith(s config.Scheme) bool { return c.scheme == s || c.guestScheme == s }

// winrm is how the machines are reached. Windows is installed with HTTP and encrypted messages. HTTPS is used if the reader's scheme
// cannot encrypt messages, or if an administrator has set up certificates.
func (c *Credentials) winrm(caFile string) config.WinRM {
	if caFile != "" || c.readsWith(config.Basic) || c.readsWith(config.Certificate) {
		return config.HTTPS
	}
	return config.HTTP
}

// Cluster is a configuration with one cluster of one node, which is enough to read the rest from it.
func (c *Credentials) Cluster(node, caFile string) (*config.Config, *config.Cluster, error) {
	if _, err := netip.ParseAddr(hostOf(node)); err == nil && c.readsWith(config.Kerberos) {
		return nil, nil, fmt.Errorf("%s: Kerberos knows machines by name; use the machine's full name, or the scheme ntlm", node)
	}
	entry := fmt.Sprintf("\nclusters: [{name: new, reader: %s, winrm: %s, nodes: [{name: node, addresses: [%s]}]",
		scalar(c.Roles.Reader), c.winrm(caFile), scalar(node))
	if c.Roles.GuestReader != "" {
		entry += ", guest_reader: " + scalar(c.Roles.GuestReader)
	}
	if caFile != "" {
		entry += ", tls: {ca_file: " + scalar(caFile) + "}"
	}
	parsed, err := config.Parse(c.file, append(append([]byte(nil), c.text...), entry+"}]\n"...))
	if err != nil {
		return nil, nil, err
	}
	return parsed, parsed.Clusters[0], nil
}
