// Tally runs "go test", and prints a line for each package and the output of each test that failed. It appends a line for each test to a
// file: the result, the package, the name and the seconds. The first lines of each failure also go to FILE.failures. It fails if "go test"
// fails.
//
//	tally FILE [ARGUMENTS OF GO TEST]
package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: tally FILE [ARGUMENTS OF GO TEST]")
		os.Exit(2)
	}
	if err := run(os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintln(os.Stderr, "go test:", err)
		os.Exit(1)
	}
}

func run(file string, args []string) error {
	results, err := os.OpenFile(file, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer results.Close()
	failures, err := os.OpenFile(file+".failures", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer failures.Close()
	test := exec.Command("go", append([]string{"test", "-json"}, args...)...)
	test.Stderr = os.Stderr
	events, err := test.StdoutPipe()
	if err != nil {
		return err
	}
	if err := test.Start(); err != nil {
		return err
	}
	return errors.Join(report(events, os.Stdout, results, failures), test.Wait())
}

// event is a line of "go test -json" (go doc cmd/test2json). Without Test, it is about the package.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64
}

// firstLines is how much of a failure is repeated. Its cause is usually there, and long logs follow.
const firstLines = 15

// report reads the events to their end.
func report(events io.Reader, out, results, failures io.Writer) error {
	running := map[string]map[string][]string{} // the output so far, by package and test
	lines := bufio.NewReader(events)
	for {
		line, err := lines.ReadBytes('\n')
		if len(line) == 0 && err == io.EOF {
			return nil
		} else if len(line) == 0 {
			return err
		}
		var e event
		if json.Unmarshal(line, &e) != nil {
			e = event{Action: "build-output", Output: string(line)}
		}
		if running[e.Package] == nil {
			running[e.Package] = map[string][]string{}
		}
		tests := running[e.Package]
		switch e.Action {
		case "build-output":
			fmt.Fprint(out, e.Output)
		case "output":
			if !strings.HasPrefix(e.Output, "=== ") {
				tests[e.Test] = append(tests[e.Test], e.Output)
			}
		case "pass", "fail", "skip":
			fmt.Fprint(out, strings.Join(shown(e, tests), ""))
			if own := tests[e.Test]; e.Action == "fail" && e.Test != "" {
				fmt.Fprintf(failures, "%s:\n%s", e.Test, strings.Join(own[:min(len(own), firstLines)], ""))
			}
			delete(tests, e.Test)
			if e.Test != "" {
				fmt.Fprintln(results, e.Action, e.Package, e.Test, e.Elapsed)
			}
		}
	}
}

// shown returns the output that a reader needs at the end of a test or a package.
func shown(e event, tests map[string][]string) []string {
	own := tests[e.Test]
	switch {
	case e.Action == "fail" && e.Test == "":
		// After a panic or a time-out, the cause is in the output of a test that never ended.
		var all []string
		for _, name := range slices.Backward(slices.Sorted(maps.Keys(tests))) {
			all = append(all, tests[name]...)
		}
		return all
	case e.Action == "fail":
		return own
	case e.Action == "pass" && e.Test == "":
		return own[max(0, len(own)-1):] // ok, and the seconds
	}
	return nil
}
