package rules

import (
	"slices"
	"testing"
	"time"
)

// accessStories are about one cause that locks Hypervigil out of several machines.
func accessStories() serial {
	const m, begin, end = time.Minute, 2 * time.Minute, 8 * time.Minute
	s := serial{step: 30 * time.Second}
	watch := []string{"HypervigilAccountRefused", "HypervigilMachinesUnreadable", "HypervigilCredentialRefused", "HypervigilWrongMachine"}
	story := func(name string, says own, fires ...alert) { s.add(name, watch, end+18*m, says, fires...) }
	server := func(vm string) []string { return []string{"cluster", "hv-cl1", "vm", vm, "sql_instance", "PAYROLL"} }
	fails := func(vm, credential, reason string, from, until time.Duration) own {
		account := []string{"login", "sql", "credential", credential, "username", "hypervigil"}
		return own{
			series("probe_failure_reason", append(server(vm), "collector", "availability", "reason", reason)...): between(from, until, 1, 0),
			series("hypervigil_exporter_account_info", slices.Concat(server(vm), account)...):                    is(1),
		}
	}
	single := func(name, vm, credential string, from, until time.Duration) alert {
		a := notice(name, "critical", from+90*time.Second, until, append(server(vm), "job", "story")...)
		a.credential = credential
		return a
	}
	const rejected, astray = "HypervigilCredentialRefused", "HypervigilWrongMachine"
	summed := func(name, vm string, until time.Duration, labels ...string) alert {
		return notice(name, "critical", begin+90*time.Second, until, append(server(vm), labels...)...).valued("2")
	}
	account := func(vm string, until time.Duration) alert {
		return summed("HypervigilAccountRefused", vm, until, "credential", "sql", "username", "hypervigil")
	}
	unreadable := func(vm string) alert {
		return summed("HypervigilMachinesUnreadable", vm, end+m+Keep(m), "cause", "WrongMachine")
	}
	later, limit := begin+s.step, end+10*m-s.step

	first := fails("SQL01", "sql", "auth", begin, end)
	firstAlert := single(rejected, "SQL01", "sql", begin, end)
	story("all accept the account", fails("SQL01", "sql", "auth", 0, 0))
	story("one machine rejects the account", first, firstAlert)
	story("a second one follows", together(first, fails("SQL02", "sql", "auth", later, end+m)),
		firstAlert, single(rejected, "SQL02", "sql", later, end+m), account("SQL01", end+m), account("SQL02", end+m))
	story("the second one has another account", together(first, fails("SQL02", "other", "auth", begin, end)),
		firstAlert, single(rejected, "SQL02", "other", begin, end))
	story("the second one never accepts the new password", together(first, fails("SQL02", "sql", "auth", begin, time.Hour)),
		firstAlert, single(rejected, "SQL02", "sql", begin, 0), account("SQL01", limit).inRange(), account("SQL02", limit).inRange())
	story("two machines reject it once", together(fails("SQL01", "sql", "auth", begin, begin+m), fails("SQL02", "sql", "auth", begin, begin+m)))

	moved := fails("SQL01", "sql", "wrong_machine", begin, end)
	movedAlert := single(astray, "SQL01", "", begin, end)
	story("one address leads to another machine", moved, movedAlert)
	story("two addresses do", together(moved, fails("SQL02", "sql", "wrong_machine", later, end+m)),
		movedAlert, single(astray, "SQL02", "", later, end+m), unreadable("SQL01"), unreadable("SQL02"))
	story("the second one does so once", together(moved, fails("SQL02", "sql", "wrong_machine", begin+2*m, begin+2*m+s.step)), movedAlert)
	return s
}

func TestOneCauseLocksOutOfSeveralMachines(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	accessStories().play(t)
}
