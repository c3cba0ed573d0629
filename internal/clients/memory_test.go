package clients

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/go-kit/log"

	"github.com/hypervigil/hypervigil/internal/config"
)

// TestAStartRemovesOldHashes: earlier releases wrote a hash of each password, with which somebody could test guesses.
func TestAStartRemovesOldHashes(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "ledger.db.accepted")
	if err := os.WriteFile(file, []byte(`{"reader CORP\\reader":{"salt":"c2FsdA==","key":"a2V5","accepted":true}}`), 0o644); err != nil { // to be closed
		t.Fatal(err)
	}
	c := &config.Config{Credentials: map[string]*config.Credential{
		"reader": {Name: "reader", Username: `CORP\reader`, PasswordFile: "secret", Scheme: config.NTLM},
	}}
	s := New(c, log.NewNopLogger())
	s.Recall(file)
	s.Remember()
	b, err := os.ReadFile(file)
	if err != nil || string(b) != "{}" {
		t.Errorf("%s, %v, want nothing", b, err)
	}
	if i, err := os.Stat(file); err != nil || runtime.GOOS != "windows" && i.Mode().Perm()&0o077 != 0 {
		t.Errorf("%v, %v, want a file for nobody else", i, err)
	}
}
