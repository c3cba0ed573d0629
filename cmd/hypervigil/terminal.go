package main

import (
	"os"
	"slices"
	"strings"

	"golang.org/x/term"

	"github.com/hypervigil/hypervigil/internal/platform/logging"
)

// divertedLog returns the log for an operator at a terminal. It is nil for a service, a pipe, and with a flag of the log.
func divertedLog(args []string) *logging.Diverted {
	wantsLog := slices.ContainsFunc(args, func(arg string) bool { return strings.HasPrefix(arg, "--log.") })
	if wantsLog || !isTerminal(os.Stdout) || !isTerminal(os.Stderr) {
		return nil
	}
	return &logging.Diverted{}
}

func isTerminal(f *os.File) bool { return term.IsTerminal(int(f.Fd())) }
