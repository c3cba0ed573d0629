package remedy

import (
	"fmt"
	"strconv"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// The methods of Win32_Service.
const (
	StartService Method = "Win32_Service.StartService"
	StopService  Method = "Win32_Service.StopService"
)

// ServiceTimeout bounds each step of a service restart (G24).
const ServiceTimeout = 90 * time.Second

// StopTimeout is how long a service that depends on SQL Server may take to stop before the hung process is terminated without
// it: users are waiting. SQL Server Agent gives its jobs 15 s to end (its shutdown time-out interval by default); if it takes
// longer, it is waiting for the hung server itself.
const StopTimeout = 20 * time.Second

// ServerStopTimeout is how long a healthy SQL Server may take to stop in an orderly way: it writes all changed pages of its
// databases to disk first.
const ServerStopTimeout = 5 * time.Minute

// serviceParts are the readings that show the effect of a service's methods.
func serviceParts() []evidence.Field {
	return []evidence.Field{evidence.FieldLogin, evidence.FieldService, evidence.FieldDependents, evidence.FieldProcess, evidence.FieldHost}
}

func startService() MethodSpec {
	return MethodSpec{
		Method: StartService, Target: Guest, Within: ServiceTimeout, Revives: true,
		Before: []evidence.Field{evidence.FieldService, evidence.FieldDependents}, After: serviceParts(),
		classify: classifyService, effect: started,
	}
}

func stopService() MethodSpec {
	return MethodSpec{
		Method: StopService, Target: Guest, Within: StopTimeout, Ends: true,
		Before: []evidence.Field{evidence.FieldService, evidence.FieldDependents, evidence.FieldLogin}, After: serviceParts(),
		classify: classifyService, effect: stopped,
	}
}

// lastingAnswers are the return values of Win32_Service's methods that another call would return again, even after a restart
// of the guest, because a setting or permission is wrong (learn.microsoft.com, "StartService method of the Win32_BaseService
// class"). %s is the service.
func lastingAnswers() map[wmi.ServiceCode]string {
	return map[wmi.ServiceCode]string{
		1:                            "%s does not support it",
		2:                            "the operator account may not control service %s",
		4:                            "service %s does not accept the request",
		9:                            "the program file of %s was not found",
		wmi.ServiceDependencyDeleted: "a service that %s depends on is missing",
		wmi.ServiceDependencyFailure: "a service that %s depends on cannot start",
		wmi.ServiceDisabled:          "%s is disabled",
		wmi.ServiceLogonFailure:      "the account of %s cannot log on",
		16:                           "%s is being removed from the system",
		18:                           "%s depends on itself through other services",
		19:                           "another service uses the name %s",
		20:                           "the name %s has characters that Windows does not allow",
		21:                           "the settings of service %s are not valid",
		22:                           "the account of %s does not exist or may not run services",
		24:                           "service %s was paused",
	}
}

// classifyService explains the return value of a method of Win32_Service. StopService uses the same numbers
// (learn.microsoft.com, "StopService method of the Win32_Service class").
func classifyService(cmd Command, r Result) (cause Cause, why string, ok bool) {
	code := wmi.ServiceCode(r.Code)
	if why, permanent := lastingAnswers()[code]; permanent {
		return Permanent, fmt.Sprintf(why+" (return value %d)", cmd.Service, r.Code), false
	}
	switch code {
	case wmi.ServiceSuccess:
		return "", "", true
	case wmi.ServiceAlreadyRunning:
		if cmd.Method == StartService {
			return "", "", true
		}
	case wmi.ServiceNotActive:
		if cmd.Method == StopService {
			return "", "", true // it was stopped already
		}
	case wmi.ServiceRequestTimeout:
		return Transient, fmt.Sprintf("%s did not answer the service control manager in time (return value %d)", cmd.Service, r.Code), false
	case wmi.ServiceDependentsRunning:
		return Transient, fmt.Sprintf("services that depend on %s are running (return value %d)", cmd.Service, r.Code), false
	case 17: // Windows could create no thread for it: the guest has run out of something
		return GuestBound, fmt.Sprintf("Windows did not %s (return value %d)", cmd.Describe(), r.Code), false
	default:
	}
	// Its state does not allow it now (5), the failure is unknown (8), the service database is locked (11), or the number is
	// unknown: no evidence against the guest.
	return Transient, fmt.Sprintf("Windows did not %s (return value %d)", cmd.Describe(), r.Code), false
}

// serviceOf finds the command's service in a snapshot: that of its instance (own), or one that depends on it.
func serviceOf(c Call, r *evidence.Snapshot) (s evidence.Reading[wmi.Service], own bool) {
	listedService := c.OfService && c.Service == c.Instance
	server := config.SQLServer{Instance: c.Instance}
	if listedService || c.Service == server.ServiceName() {
		return r.Service, true
	}
	s = evidence.Reading[wmi.Service]{At: r.Dependents.At, Failure: r.Dependents.Failure}
	for _, d := range r.Dependents.Value {
		if d.Name == c.Service {
			s.Value = d
		}
	}
	return s, false
}

// ServiceOf finds the service of a command in a snapshot.
func ServiceOf(cmd Command, r *evidence.Snapshot) evidence.Reading[wmi.Service] {
	s, _ := serviceOf(Call{Command: cmd}, r)
	return s
}

// EventsOf finds the events about the service of a command in a snapshot, newest first.
func EventsOf(cmd Command, r *evidence.Snapshot) []wmi.Event {
	if _, own := serviceOf(Call{Command: cmd}, r); own {
		return r.Events.Value
	}
	return r.DependentEvents[cmd.Service]
}

// started is the effect of StartService.
func started(c Call, r *evidence.Snapshot) Effect {
	s, own := serviceOf(c, r)
	works := "SQL Server accepts logins"
	try := "login"
	if c.OfService {
		works = c.Service + " works"
		try = "check"
	}
	if own && r.Login.Known() && r.Login.Value.Up {
		return Effect{Done: true, Detail: works}
	}
	if !s.Known() || s.Value.Name == "" {
		return Effect{Unreadable: true, Detail: c.Service + " cannot be read"}
	}
	switch s.Value.State {
	case wmi.ServiceStopped:
		// Right after StartService the service control manager may not have started it yet.
		if r.Started.Sub(c.Issued) < 2*time.Second {
			return Effect{Detail: c.Service + " is stopped"}
		}
		return Effect{
			Failed: c.Observed, Cause: stoppedCause(s.Value.ExitCode), NoLogon: s.Value.ExitCode == ExitLogonFailed,
			Detail: fmt.Sprintf("%s is stopped (exit code %d, service-specific %d)", c.Service, s.Value.ExitCode, s.Value.SpecificCode),
		}
	case wmi.ServiceRunning:
		switch {
		case !own:
			return Effect{Done: true, Detail: c.Service + " is running"}
		case !r.Login.Known(): // This is no recovery that takes too long: the health check waits until it can be read.
			return Effect{Done: true, Detail: "the service is running, but no " + try + " could be tried (" + string(r.Login.Failure) + ")"}
		}
		return Effect{Recovering: true, Detail: "the service is running, but a " + try + " " + describeLogin(r.Login)}
	case wmi.ServiceStartPending, wmi.ServiceStopPending, wmi.ServiceContinuePending, wmi.ServicePausePending,
		wmi.ServicePaused, wmi.ServiceUnknown:
	}
	return Effect{
		Recovering: s.Value.State == wmi.ServiceStartPending,
		Pending:    true,
		Detail:     fmt.Sprintf("service %s is in state %q", c.Service, s.Value.State),
	}
}

// stopped is the effect of StopService.
func stopped(c Call, r *evidence.Snapshot) Effect {
	s, _ := serviceOf(c, r)
	switch {
	case !s.Known() || s.Value.Name == "":
		return Effect{Unreadable: true, Detail: c.Service + " cannot be read"}
	case s.Value.State == wmi.ServiceStopped:
		return Effect{Done: true, Detail: c.Service + " is stopped"}
	}
	return Effect{Pending: s.Value.State != wmi.ServiceRunning, Detail: fmt.Sprintf("service %s is in state %q", c.Service, s.Value.State)}
}

// stoppedCause finds out by its exit code (winerror.h) why a service stopped again after its start.
func stoppedCause(code uint32) Cause {
	if _, permanent := winErrors()[strconv.FormatUint(uint64(code), 10)]; permanent {
		return Permanent
	}
	return GuestBound
}
