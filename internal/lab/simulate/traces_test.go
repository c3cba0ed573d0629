//go:build traces

package simulate

import (
	"bufio"
	"crypto/sha256"
	"flag"
	"fmt"
	"os"
	"testing"
)

// internal/tools/traces copies this file into another commit. So it uses little of the package, and nothing of its other tests.

var (
	tracesFrom   = flag.Uint64("traces.from", 1, "first seed")
	tracesTo     = flag.Uint64("traces.to", 1, "last seed")
	tracesMutant = flag.String("traces.mutant", "", "guard to disable; all: each seed has another one")
	tracesFull   = flag.Bool("traces.full", false, "write the traces instead of their hashes")
	tracesOut    = flag.String("traces.out", "", "file to write")
)

// TestWriteTraces writes a line for each seed: the hash of what happened, and of what the judge said about it.
func TestWriteTraces(t *testing.T) {
	b, err := newBases()
	if err != nil {
		t.Fatal(err)
	}
	file, err := os.Create(*tracesOut)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	out := bufio.NewWriter(file)
	for seed := *tracesFrom; seed <= *tracesTo; seed++ {
		text := traceOf(t, b, seed)
		if *tracesFull {
			fmt.Fprint(out, text)
			continue
		}
		fmt.Fprintf(out, "%d %x\n", seed, sha256.Sum256([]byte(text)))
	}
	if err := out.Flush(); err != nil {
		t.Fatal(err)
	}
}

func traceOf(t *testing.T, b *bases, seed uint64) string {
	t.Helper()
	guard := *tracesMutant
	if guard == allMutants {
		list := mutants()
		guard = list[seed%uint64(len(list))].Guard
	}
	s := generateOn(layerOf(seed), seed)
	b.of(s) // the warm-up is shared, so it has no mutant
	if err := setMutant(guard); err != nil {
		t.Fatal(err)
	}
	var history trace
	r := b.play(s, &history)
	if err := setMutant(""); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%sbroken: %v\nreached: %v\ncounted: %v\n", &history, r.violations, r.reached, r.counts)
}
