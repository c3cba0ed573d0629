package discover

import (
	"os"
	"path/filepath"
	"testing"

	"go.yaml.in/yaml/v3"
)

// TestCredentialsKeepTheirFiles: a relative path counts from the folder of the credentials, whatever characters that folder has.
func TestCredentialsKeepTheirFiles(t *testing.T) {
	t.Parallel()
	folder := filepath.Join(t.TempDir(), `a #1\DBA's`)
	if err := os.MkdirAll(folder, 0o700); err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(folder, "credentials.yml")
	text := "credentials:\n  reader: {username: r, password_file: r.pass}\n  sql: {username: s, password_file: 'sub/s.pass'}\n" +
		"  operator: {username: o, password_file: \"o.pass\"}\n...\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c, err := ReadCredentials(file)
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := c.Cluster("hv1.corp.example", ""); err != nil {
		t.Errorf("after the marker of the document's end: %v", err)
	}
	var got struct {
		Credentials map[string]struct {
			File string `yaml:"password_file"`
		}
	}
	if err := yaml.Unmarshal(c.text, &got); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"reader": "r.pass", "sql": "sub/s.pass", "operator": "o.pass"} {
		if got := got.Credentials[name].File; got != filepath.Join(folder, want) {
			t.Errorf("password_file of %s = %q, want it in %q", name, got, folder)
		}
	}
}

// TestNamesDoNotReverseText: a name keeps its characters, but the file shows those that reverse the direction of text as escapes.
func TestNamesDoNotReverseText(t *testing.T) {
	t.Parallel()
	if got := scalar("a\u202eb"); got != `"a\u202eb"` {
		t.Errorf("scalar = %s", got)
	}
}
