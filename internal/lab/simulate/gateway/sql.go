package gateway

import (
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/recovery/evidence"
)

// Barred is the reason why a login fails on the monitoring side (account or certificate), which says nothing about SQL
// Server; Answered if none does.
func (f *Fake) Barred(vm, instance string) dial.Reason {
	s := f.Leads(vm).Server(instance)
	switch {
	case f.Is(BlindSQL, vm), s != nil && s.Up && s.Refuses:
		return dial.Auth
	case s != nil && s.Up && s.Expired:
		return dial.TLS
	}
	return dial.Answered
}

// LoginTakes is how long a login takes during SlowLogin.
const LoginTakes = 3 * time.Second

// loginTakes is how long it takes to log in and, after another login, to list the databases.
func (f *Fake) loginTakes(vm string, databases bool) time.Duration {
	switch {
	case !f.Is(SlowLogin, vm):
		return 0
	case databases:
		return 2 * LoginTakes
	}
	return LoginTakes
}

// login logs in to an instance within a time.
func (f *Fake) login(vm, instance string, databases bool, within time.Duration, at time.Time) evidence.Reading[evidence.Login] {
	if why := f.Barred(vm, instance); why != dial.Answered {
		return evidence.Reading[evidence.Login]{At: at, Failure: why, Detail: "the monitoring account cannot log in"}
	}
	if why := f.Refusal(vm, instance); why != dial.Answered {
		return evidence.Reading[evidence.Login]{At: at, Value: evidence.Login{Reason: why}}
	}
	if f.loginTakes(vm, false) > within {
		return evidence.Reading[evidence.Login]{At: at, Value: evidence.Login{Reason: dial.LoginTimeout}}
	}
	databases = databases && f.loginTakes(vm, true) <= within
	v := f.Leads(vm)
	l := evidence.Login{Up: true, ServerName: serverName(v.Name, instance), MachineName: v.Name, StartTime: v.Server(instance).Started}
	l.Clustered = f.Controlled[v.Name].Clustered
	l.Hadr = f.Controlled[v.Name].Hadr || len(f.Model.GroupsOf(v.Name, instance)) > 0
	if databases {
		s := v.Server(instance)
		l.Databases = f.databasesOf(s)
		if s.Recovering {
			l.Recovery = map[string]evidence.Recovery{"sales": {Percent: int64(100 * s.Recovered(at)), Reads: int64(1e6 * s.Recovered(at))}}
		}
	}
	return evidence.Reading[evidence.Login]{At: at, Value: l}
}

// databasesOf are the states of an instance's databases.
func (f *Fake) databasesOf(s *model.Server) map[string]string {
	state := ""
	switch {
	case s.Suspect:
		state = "SUSPECT"
	case s.Recovering:
		state = "RECOVERING"
	default:
		return f.databases
	}
	list := databaseStates()
	list["sales"] = state
	return list
}

// databaseStates are the same for every instance, as in internal/lab. Offline databases are not listed.
func databaseStates() map[string]string {
	return map[string]string{"master": "ONLINE", "tempdb": "ONLINE", "sales": "ONLINE"}
}

func serverName(vm, instance string) string {
	if instance == "MSSQLSERVER" {
		return vm
	}
	return vm + `\` + instance
}
