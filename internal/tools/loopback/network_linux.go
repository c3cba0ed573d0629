package main

import (
	"errors"
	"fmt"
	"os/exec"
	"runtime"
	"syscall"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// runIsolated moves its goroutine into a new network for good. A network belongs to a thread, and to the processes that the thread starts.
func runIsolated(command *exec.Cmd) error {
	runtime.LockOSThread()
	if unix.Unshare(unix.CLONE_NEWNET) != nil {
		return errNoNetwork
	}
	if err := startLoopback(); err != nil {
		return fmt.Errorf("start the interface lo: %w", err)
	}
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	failure := command.Run()
	return errors.Join(failure, checkNothingLeft())
}

func startLoopback() error {
	socket, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket)
	request, err := unix.NewIfreq("lo")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_UP)
	return unix.IoctlIfreq(socket, unix.SIOCSIFFLAGS, request)
}

// checkNothingLeft reads how often Linux has found no route in this thread's network.
func checkNothingLeft() error {
	thread, err := procfs.NewProc(unix.Gettid())
	if err != nil {
		return err
	}
	v4, err := thread.Snmp()
	if err != nil {
		return err
	}
	v6, err := thread.Snmp6()
	if err != nil {
		return err
	}
	attempts := *v4.Ip.OutNoRoutes
	if v6.Ip6.OutNoRoutes != nil { // Linux may run without IPv6
		attempts += *v6.Ip6.OutNoRoutes
	}
	if attempts > 0 {
		return fmt.Errorf("it tried to leave loopback (OutNoRoutes is %.0f); strace -f -e trace=connect,sendto shows the addresses", attempts)
	}
	return nil
}
