package main

import (
	"strings"
	"testing"
)

func TestReport(t *testing.T) {
	const events = `{"Action":"build-output","Output":"x.go:1: undefined: y\n"}
no JSON
{"Action":"output","Package":"a","Test":"TestGood","Output":"a log\n"}
{"Action":"output","Package":"b","Test":"TestBad","Output":"=== RUN TestBad\n"}
{"Action":"output","Package":"b","Test":"TestBad","Output":"got 1, want 2\n"}
{"Action":"pass","Package":"a","Test":"TestGood","Elapsed":1.5}
{"Action":"skip","Package":"a","Test":"TestSlow"}
{"Action":"fail","Package":"b","Test":"TestBad"}
{"Action":"output","Package":"b","Test":"TestHangs","Output":"panic: test timed out\n"}
{"Action":"output","Package":"a","Output":"PASS\n"}
{"Action":"output","Package":"a","Output":"ok a\n"}
{"Action":"pass","Package":"a"}
{"Action":"output","Package":"b","Output":"FAIL b\n"}
{"Action":"fail","Package":"b"}`
	var out, results, failures strings.Builder
	if err := report(strings.NewReader(events), &out, &results, &failures); err != nil {
		t.Fatal(err)
	}
	if want := "x.go:1: undefined: y\nno JSON\ngot 1, want 2\nok a\npanic: test timed out\nFAIL b\n"; out.String() != want {
		t.Errorf("it prints %q, want %q", &out, want)
	}
	if want := "TestBad:\ngot 1, want 2\n"; failures.String() != want {
		t.Errorf("the failures are %q, want %q", &failures, want)
	}
	if want := "pass a TestGood 1.5\nskip a TestSlow 0\nfail b TestBad 0\n"; results.String() != want {
		t.Errorf("the results are %q, want %q", &results, want)
	}
}
