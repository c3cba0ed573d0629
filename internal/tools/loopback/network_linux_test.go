package main

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
)

const dialVariable = "HYPERVIGIL_LOOPBACK_DIAL"

// TestMain is also the command: it connects a UDP socket, which sends nothing, and ignores the result.
func TestMain(m *testing.M) {
	if address := os.Getenv(dialVariable); address != "" {
		_, _ = net.Dial("udp", address)
		return
	}
	m.Run()
}

func TestOnlyAnAttemptToLeaveLoopbackFails(t *testing.T) {
	for address, leaves := range map[string]bool{"127.0.0.1:53": false, "127.1.2.3:53": false, "192.0.2.1:53": true} {
		t.Run(address, func(t *testing.T) {
			command := exec.Command(os.Args[0])
			command.Env = append(os.Environ(), dialVariable+"="+address)
			err := runIsolated(command)
			if errors.Is(err, errNoNetwork) {
				t.Skip(err)
			}
			noticed := err != nil && strings.Contains(err.Error(), "tried to leave loopback")
			if noticed != leaves || !leaves && err != nil {
				t.Errorf("runIsolated = %v, want a failure: %t", err, leaves)
			}
		})
	}
}

func TestAFailureOfTheCommandIsKept(t *testing.T) {
	err := runIsolated(exec.Command("false"))
	if errors.Is(err, errNoNetwork) {
		t.Skip(err)
	}
	if _, failed := errors.AsType[*exec.ExitError](err); !failed {
		t.Errorf("runIsolated = %v, want the exit status", err)
	}
}
