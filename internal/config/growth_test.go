package config

import (
	"fmt"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/test/support/growthtest"
)

// inventory returns a file with n VMs. In the last but one, end replaces the closing bracket.
func inventory(n int, end string) string {
	var b strings.Builder
	b.WriteString("credentials: {sql: {username: a, password_file: /x}}\nclusters:\n  - name: c\n    reader: sql\n" +
		"    nodes: [{name: h1, addresses: [h1]}]\n    virtual_machines:\n")
	for i := range n {
		bracket := "]"
		if i == n-2 {
			bracket = end
		}
		fmt.Fprintf(&b, "      - name: SQL%05d\n        sql_servers: [\n          {instance: MSSQLSERVER, address: 'sql%05d:1433', credential: sql}\n        %s\n", i, i, bracket)
	}
	return b.String()
}

func TestAFileCostsWhatItIsLong(t *testing.T) {
	for name, end := range map[string]string{"valid": "]", "a bracket is missing": ""} {
		t.Run(name, func(t *testing.T) {
			growthtest.Linear(t, 50, func(n int) func() {
				text := inventory(n, end)
				return func() {
					_, err := Parse("f.yml", []byte(text))
					location := fmt.Sprintf("f.yml:%d: invalid YAML", 6+4*(n-2)+2)
					if end == "" && (err == nil || !strings.HasPrefix(err.Error(), location)) || end != "" && err != nil {
						t.Fatalf("Parse = %v, want %q if the bracket is missing", err, location)
					}
				}
			})
		})
	}
}

// TestAliasesCostNoMoreThanTheirLimit: a shared list is decoded again for each alias.
func TestAliasesCostNoMoreThanTheirLimit(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	growthtest.Linear(t, 300, func(n int) func() {
		text := "clusters:\n  - name: c\n    virtual_machines:\n      - name: SQL1\n        sql_servers: &s\n" +
			strings.Repeat("          - {instance: I, address: a, credential: sql}\n", 1000) + strings.Repeat("      - {name: x, sql_servers: *s}\n", n)
		return func() {
			if _, err := Parse("f.yml", []byte(text)); err == nil || !strings.Contains(err.Error(), "with all aliases expanded") {
				t.Fatalf("Parse = %.200v, want too many values", err)
			}
		}
	})
}
