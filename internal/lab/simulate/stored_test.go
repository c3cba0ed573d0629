package simulate

import (
	"bytes"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.yaml.in/yaml/v3"
)

func decodeStored(t *testing.T, text []byte) []stored {
	t.Helper()
	var list []stored
	d := yaml.NewDecoder(bytes.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(&list); err != nil {
		t.Fatal(err)
	}
	return list
}

func TestSchedulesThatOnceFailed(t *testing.T) {
	if testing.Short() {
		t.Skip("it computes for long")
	}
	t.Parallel()
	text, err := os.ReadFile("testdata/failed.yml")
	if err != nil {
		t.Fatal(err)
	}
	b := bare(t)
	for _, entry := range decodeStored(t, text) {
		t.Run(entry.Name, func(t *testing.T) {
			s, err := entry.schedule()
			if err != nil {
				t.Fatal(err)
			}
			var history trace
			r := b.play(s, &history)
			if len(r.violations) > 0 {
				t.Fatalf("broken: %v in\n%s", r.violations, &history)
			}
			if entry.Reaches != "" && !r.reached[entry.Reaches] {
				t.Errorf("the story no longer reaches %q:\n%s", entry.Reaches, &history)
			}
		})
	}
}

// The report of a failure prints the entry for the file.
func TestAStoredScheduleIsTheSame(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		want := generateOn(layerOf(seed), seed)
		got, err := decodeStored(t, []byte(store("any", want).String()))[0].schedule()
		if err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("seed %d (-generated +stored):\n%s", seed, diff)
		}
	}
}
