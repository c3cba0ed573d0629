package remedy

import (
	"fmt"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// TerminateProcess ends one process, identified by its number and its creation date.
const TerminateProcess Method = "Win32_Process.Terminate"

func terminateProcess() MethodSpec {
	return MethodSpec{
		Method: TerminateProcess, Target: Guest, Within: ServiceTimeout, Ends: true,
		// only a login shows that the hang is over and that a working SQL Server would be terminated
		Before: []evidence.Field{evidence.FieldService, evidence.FieldProcess, evidence.FieldLogin}, After: serviceParts(),
		classify: classifyTerminate, effect: terminated,
	}
}

// classifyTerminate explains the return value of Terminate: 2 access denied, 3 insufficient privilege, 8 unknown failure, 9 path
// not found, 21 invalid parameter; higher ones are others (learn.microsoft.com, "Terminate method of the Win32_Process
// class").
func classifyTerminate(cmd Command, r Result) (cause Cause, why string, ok bool) {
	switch r.Code {
	case 2:
		// Access is also denied to a process that was terminated and cannot exit (learn.microsoft.com, "TerminateProcess
		// function").
		return Permanent, "the operator account may not terminate the process, or the process was terminated before and cannot exit " +
			"(return value 2)", false
	case 3:
		return Permanent, "the operator account may not terminate the process (return value 3)", false
	case 9:
		return Transient, "Windows did not find the process (return value 9)", false
	case 21:
		return Permanent, "Windows rejected the parameters (return value 21)", false
	}
	// An unknown failure is no evidence against the guest, whose reset would end every other SQL Server in it as well.
	return Transient, fmt.Sprintf("Windows did not %s (return value %d)", cmd.Describe(), r.Code), false
}

// terminated is the effect of Terminate.
func terminated(c Call, r *evidence.Snapshot) Effect {
	service := r.Service.Value
	serviceLeftProcess := service.ProcessID != c.PID && service.State != wmi.ServiceStopPending
	switch {
	case !r.Process.Known() || !r.Service.Known():
		return Effect{Unreadable: true, Detail: "cannot read the process or its service"}
	case r.Process.Value.ID == c.PID && r.Process.Value.Created.IsZero():
		return Effect{Unreadable: true, Detail: fmt.Sprintf("cannot read whether process %d is still the same (CreationDate is missing)", c.PID)}
	case r.Process.Value.ID == c.PID && r.Process.Value.Created.Equal(c.Created):
		// Windows reports it as terminated, but it stays while one of its threads waits in a driver (learn.microsoft.com,
		// "TerminateProcess function": "The terminated process cannot exit until all pending I/O has been completed or
		// canceled"). Only the driver, or a restart of the guest, ends that.
		return Effect{
			Cause:  GuestBound,
			Detail: fmt.Sprintf("process %d is still there: Windows cannot end it while a driver holds one of its threads", c.PID),
		}
	case service.State == wmi.ServiceStopped, serviceLeftProcess:
		return Effect{Done: true, Detail: fmt.Sprintf("process %d has ended, service %s is in state %q", c.PID, service.Name, service.State)}
	}
	return Effect{
		Pending: true,
		Detail:  fmt.Sprintf("process %d has ended, service %s is still in state %q", c.PID, service.Name, service.State),
	}
}
