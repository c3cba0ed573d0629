//go:build !linux

package main

import "os/exec"

func runIsolated(*exec.Cmd) error { return errNoNetwork }
