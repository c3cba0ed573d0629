package model

import (
	"cmp"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/wmi"
)

// Service is a Windows service inside a guest.
type Service struct {
	Name, Display string
	Image         string
	State         wmi.ServiceState
	StartMode     string
	PID           uint32
	ExitCode      uint32
	Created       time.Time // of its process
	DependsOn     string
	NoLogon       bool    // its account's password is wrong: it cannot be started
	Server        *Server // of SQL Server's own service
	Stays         bool    // its process survives Terminate
	Clings        bool    // it cannot stop while the SQL Server that it depends on hangs
	Hung          bool    // it is a web server that accepts connections and answers nobody
	Errs          bool    // it is a web server that answers every request with an error, until it is restarted
	Greets        int     // of a web server with a login: its status while it is healthy, such as 401 or 302; 0 means 200
	Database      *Server // of a web server: its health page needs this SQL Server
	Sticks        bool    // it does not leave Stop Pending
	Aborts        bool    // its process ends during the start
	// TimesOut is what its start leaves behind that fails at each boot, one of Leavings; empty if that works.
	TimesOut string
	// Followed is how long after its crash the services that depend on it stop cleanly; 0: they keep running.
	Followed time.Duration
	// Recovery is what Windows does after failures.
	Recovery wmi.Recovery
	// Recovers is when Windows carries out a recovery action; zero if none is pending.
	Recovers time.Time
	failures int       // that count for the next recovery action
	failed   time.Time // the last time
	turn     int       // distinguishes a pending change from an older one
}

// The programs of services other than SQL Server.
const (
	sqlAgent  = "SQLAGENT.EXE"
	webServer = "inetinfo.exe"
)

// Web reports whether the service answers requests of its users over HTTPS.
func (s *Service) Web() bool { return s.Image == webServer }

// Status is the HTTP status of the health page of a web server that runs; 0 if it gives no answer.
func (s *Service) Status() int {
	switch {
	case s.Hung, s.Database != nil && s.Database.Hung:
		return 0
	case s.Errs:
		return 500 // Internal Server Error
	case s.Database != nil && !s.Database.Up:
		return 503 // Service Unavailable
	}
	return cmp.Or(s.Greets, 200)
}

// addService adds a service that runs.
func (m *Model) addService(v *VM, name, display, image, depends string) *Service {
	s := &Service{
		Name: name, Display: display, Image: image, State: wmi.ServiceRunning, StartMode: "Auto", PID: m.pid(),
		Created: v.Booted.Add(time.Minute), DependsOn: depends,
	}
	v.Services = append(v.Services, s)
	return s
}

// Service finds a service of the guest without regard to case; nil if there is none.
func (v *VM) Service(name string) *Service {
	for _, s := range v.Services {
		if strings.EqualFold(s.Name, name) {
			return s
		}
	}
	return nil
}

// Dependents lists the services that depend on one.
func (v *VM) Dependents(of string) []*Service {
	var list []*Service
	for _, s := range v.Services {
		if strings.EqualFold(s.DependsOn, of) {
			list = append(list, s)
		}
	}
	return list
}

// exitLogonFailed is ERROR_SERVICE_LOGON_FAILED.
const exitLogonFailed = 1069

// logsOn reports whether the account of a service can log on. Otherwise Windows writes events 7038 and 7000 (learn.microsoft.com, "Service
// Control Manager").
func (m *Model) logsOn(v *VM, s *Service) bool {
	if m.NoDomain != "" {
		m.lacksDomain(v, s)
		return false
	}
	if !s.NoLogon {
		return true
	}
	s.ExitCode = exitLogonFailed
	m.log(v, 7038, s.Name, "LAB\\sqlservice", "%%1326")
	m.log(v, 7000, s.Display, "%%1069")
	return false
}

// start starts a service. who is stored in the counters.
func (m *Model) start(v *VM, s *Service, who string) {
	s.turn++
	s.State, s.PID, s.Created, s.ExitCode, s.Hung, s.Errs = wmi.ServiceStartPending, m.pid(), m.now, 0, false, false
	if s.Server != nil {
		s.Server.Hung, s.Server.Failing, s.Server.Rejects = false, "", Rejection{}
		s.Server.Open, s.Server.RollingBack, s.Server.Backup, s.Server.Restore, s.Server.Frozen = time.Time{}, false, false, false, false
		v.Counts.ServiceStarts = append(v.Counts.ServiceStarts, Count{m.now, "start of " + s.Name, who})
	}
	m.inGuest(v, m.Spec.Profile.ServiceStart, same(&s.turn, func() {
		if v.Guest != GuestRunning {
			return
		}
		if s.Aborts {
			m.kill(v, s)
			return
		}
		s.State = wmi.ServiceRunning
		m.log(v, 7036, s.Display, "running")
		if s.Server != nil {
			s.Server.Started = m.now
			m.serve(s.Server, true)
			m.recover(v, s.Server)
		}
	}))
}

// stop stops a service cleanly.
func (m *Model) stop(v *VM, s *Service) {
	s.turn++
	s.State = wmi.ServiceStopPending
	if s.Server != nil {
		m.sqlError(v, s.Server, wmi.EventStopRequested, informational,
			"SQL Server is terminating in response to a 'stop' request from Service Control Manager.")
		s.Server.lose()
		m.serve(s.Server, false)
	}
	var end func()
	end = same(&s.turn, func() {
		switch {
		case v.Guest != GuestRunning:
		case v.Waits(s), s.Sticks:
			m.inGuest(v, m.Spec.Profile.ServiceStop, end)
		default:
			if s.Server != nil {
				s.Server.Hung = false // the port closes with the process
			}
			s.State, s.PID, s.ExitCode = wmi.ServiceStopped, 0, 0
			m.log(v, 7036, s.Display, "stopped")
		}
	})
	m.inGuest(v, m.Spec.Profile.ServiceStop, end)
}

// Waits reports whether the stop of a service waits for a SQL Server that hangs.
func (v *VM) Waits(s *Service) bool {
	if !s.Clings || s.State != wmi.ServiceStopPending {
		return false
	}
	on := v.Service(s.DependsOn)
	return on != nil && on.State == wmi.ServiceRunning && on.Server != nil && on.Server.Hung
}

// exitProcessAborted is ERROR_PROCESS_ABORTED, the exit code of a service whose process was killed.
const exitProcessAborted = 1067

// kill ends the process of a service, like a crash or TerminateProcess.
func (m *Model) kill(v *VM, s *Service) {
	s.turn++
	s.State, s.PID, s.ExitCode = wmi.ServiceStopped, 0, exitProcessAborted
	if s.Server != nil {
		s.Server.Hung = false
		s.Server.lose()
		m.serve(s.Server, false)
		m.follow(v, s)
	}
	m.failed(v, s)
}
