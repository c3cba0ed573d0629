// Loopback runs a command in a network that has only loopback. It fails if the command fails, or has tried to reach another address.
// Only root on Linux can create such a network. For other users, the command runs in the machine's network.
//
//	loopback COMMAND [ARGUMENT...]
//	go test -exec loopback ./...
package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
)

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: loopback COMMAND [ARGUMENT...]")
		os.Exit(2)
	}
	command := exec.Command(os.Args[1], os.Args[2:]...)
	command.Stdin = os.Stdin
	command.Stdout = os.Stdout
	command.Stderr = os.Stderr
	err := runIsolated(command)
	if errors.Is(err, errNoNetwork) {
		err = command.Run()
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
}

// errNoNetwork means that the command has not run, because it cannot get a network of its own.
var errNoNetwork = errors.New("a network of its own needs root on Linux")
