package config

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
)

const splitMain = `credentials: {reader: {username: r, password_file: /r}}
cluster_files: [clusters/*.yml]
`

func clusterYAML(name, host string) string {
	return "name: " + name + "\nreader: reader\ntls: {ca_file: ca.pem}\nnodes: [{name: N1, addresses: [" + host + "]}]\n"
}

func loadSplit(t *testing.T, files map[string]string) (folder string, c *Config, err error) {
	t.Helper()
	folder = filepath.Join(t.TempDir(), "[x]") // a name that a pattern would interpret
	for name, text := range files {
		file := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c, err = Load(filepath.Join(folder, "hypervigil.yml"))
	return folder, c, err
}

func wide(text string) string {
	b := []byte{0xff, 0xfe}
	for _, u := range utf16.Encode([]rune(text)) {
		b = append(b, byte(u), byte(u>>8))
	}
	return string(b)
}

func TestClusterFiles(t *testing.T) {
	t.Parallel()
	folder, c, err := loadSplit(t, map[string]string{
		"hypervigil.yml":           splitMain + "clusters:\n  - {name: main, reader: reader, nodes: [{name: N1, addresses: [m1]}]}\n",
		"clusters/b.yml":           "clusters:\n  - {name: b1, reader: reader, nodes: [{name: N1, addresses: [b1]}]}\n  - {name: b2, reader: reader, nodes: [{name: N1, addresses: [b2]}]}\n",
		"clusters/a.yml":           wide(clusterYAML("a", "a1")),
		"clusters/c.yml":           "\xef\xbb\xbf" + strings.ReplaceAll(clusterYAML("c", "c1"), "\n", "\r\n"),
		"clusters/.#c.yml":         "an editor's lock",
		"clusters/old.yml.bak":     "a backup",
		"clusters/sub.yml/file.md": "a folder",
	})
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, cl := range c.Clusters {
		names = append(names, cl.Name)
	}
	if want := []string{"main", "a", "b1", "b2", "c"}; !slices.Equal(names, want) {
		t.Errorf("clusters = %q, want %q", names, want)
	}
	if got, want := c.Cluster("a").TLS.CAFile, filepath.Join(folder, "ca.pem"); got != want {
		t.Errorf("ca_file of a cluster file = %s, want %s, relative to the main file", got, want)
	}
	if got := c.Cluster("a").Mode; got != Act {
		t.Errorf("mode = %q, want the default", got)
	}
}

func TestClusterFileErrors(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name  string
		files map[string]string
		want  []string
	}{
		{"the same cluster in two files", map[string]string{
			"hypervigil.yml": splitMain, "clusters/a.yml": clusterYAML("hv", "a1"), "clusters/b.yml": "# copied\n" + clusterYAML("HV", "a1"),
		}, []string{
			`DIR/clusters/b.yml:2: name: "HV" is already used by DIR/clusters/a.yml:1; use another name (case does not matter)`,
			`DIR/clusters/b.yml:5: nodes[0].addresses[0]: "a1" is already used by nodes[0].addresses[0] in DIR/clusters/a.yml:4`,
		}},
		{"a cluster of the main file in another one", map[string]string{
			"hypervigil.yml": splitMain + "clusters:\n  - {name: hv, reader: reader, nodes: [{name: N1, addresses: [m1]}]}\n", "clusters/a.yml": clusterYAML("hv", "a1"),
		}, []string{
			`DIR/clusters/a.yml:1: name: "hv" is already used by clusters[0] in DIR/hypervigil.yml:4; use another name (case does not matter)`,
		}},
		{"errors in several files", map[string]string{
			"hypervigil.yml": splitMain + "receivers: {}\n",
			"clusters/a.yml": clusterYAML("a", "a1") + "credentials: {}\n",
			"clusters/b.yml": "clusters:\n  - name: b\n    reader: writer\n    nodes: [{name: N1, addresses: [b1]}]\n",
		}, []string{
			`DIR/hypervigil.yml:3: receivers: unknown field; use credentials, kerberos, clusters, cluster_files, exporter, receiver, standalone, notify, history or found_path`,
			`DIR/clusters/a.yml:5: credentials: unknown field; use name, runs_on, reader, operator, guest_reader, guest_operator, mode, winrm, tls, nodes, virtual_machines, other_vms or discovery`,
			`DIR/clusters/b.yml:3: clusters[0].reader: unknown credential "writer"; use reader`,
		}},
		{"files that cannot be decoded, without their consequences", map[string]string{
			"hypervigil.yml": splitMain + "receiver: {webhook: {token_file: /t}, alertmanagers: ['http://a'], never_touch: [b/DC01]}\n",
			"clusters/a.yml": wide("name: a\n\treader: reader\n"), "clusters/b.yml": "", "clusters/c.yml": "- name: c\n",
		}, []string{`DIR/clusters/a.yml:2: indented with a tab; use spaces`, `DIR/clusters/b.yml: the file is empty`, `DIR/clusters/c.yml:1: must be a mapping (name: value), not a list`}},
		{"a pattern that matches nothing", map[string]string{"hypervigil.yml": splitMain, "clusters/a.yaml": clusterYAML("a", "a1")}, []string{
			`DIR/hypervigil.yml:2: cluster_files[0]: no file matches DIR/clusters/*.yml`,
		}},
		{"no such folder", map[string]string{"hypervigil.yml": splitMain}, []string{
			`DIR/hypervigil.yml:2: cluster_files[0]: open DIR/clusters: ` + ostest.NoFile() +
				`; only the file name can contain wildcards, as in clusters/*.yml`,
		}},
		{"not a pattern", map[string]string{"hypervigil.yml": "cluster_files: ['[a']\n"}, []string{
			`DIR/hypervigil.yml:1: cluster_files[0]: DIR/[a is not a valid pattern; use for example clusters/*.yml`,
		}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			folder, _, err := loadSplit(t, tc.files)
			if err == nil {
				t.Fatal("Load() accepted it")
			}
			got := filepath.ToSlash(strings.ReplaceAll(err.Error(), folder, "DIR"))
			if diff := cmp.Diff(tc.want, strings.Split(got, "\n")); diff != "" {
				t.Errorf("problems (-want +got):\n%s", diff)
			}
		})
	}
}

func TestParseReadsNoClusterFiles(t *testing.T) {
	t.Parallel()
	_, err := Parse("f.yml", []byte(splitMain))
	if err == nil || !strings.Contains(err.Error(), "f.yml:2: cluster_files: not supported by this command") {
		t.Errorf("Parse() = %v, want cluster_files rejected", err)
	}
}
