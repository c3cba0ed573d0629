package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/test/support/proof"
)

// TestPackagesAreReproducible packs the same programs twice. The umask and the folders of a build must leave no trace.
func TestPackagesAreReproducible(t *testing.T) { // it changes the working directory and the umask
	proof.Need(t) // for nfpm
	t.Chdir("../../..")
	nfpm, err := exec.CommandContext(t.Context(), "internal/tools/ensure", "nfpm").Output()
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("NFPM", strings.TrimSpace(string(nfpm)))
	programs := t.TempDir()
	for _, p := range []string{"hypervigil", "hypervigil-exporter", "hypervigil-receiver", "hypervigilctl", "hypervigil-lab"} {
		if err := os.WriteFile(filepath.Join(programs, p), []byte(p), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	repository, err := tracked(t.Context())
	if err != nil {
		t.Skip("this is no clone of the repository: ", err)
	}
	files, err := contents(repository, programs, "linux")
	if err != nil {
		t.Fatal(err)
	}
	first := map[string][]byte{}
	for _, umask := range []int{0o022, 0o077} {
		r := &release{version: "0.1.0", time: time.Unix(1_760_000_000, 0), out: t.TempDir()}
		before := syscall.Umask(umask)
		err := r.pack(t.Context(), files, "linux", "amd64")
		syscall.Umask(before)
		if err != nil || len(r.files) != 3 {
			t.Fatalf("%d files, %v; want an archive and two packages", len(r.files), err)
		}
		for _, name := range r.files {
			b, err := os.ReadFile(filepath.Join(r.out, name))
			if err != nil {
				t.Fatal(err)
			}
			if first[name] == nil {
				first[name] = b
			} else if !bytes.Equal(first[name], b) {
				t.Errorf("%s differs in the second build", name)
			}
		}
	}
}
