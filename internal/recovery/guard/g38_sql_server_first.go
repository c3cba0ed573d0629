package guard

import "time"

func sqlFirstGuard() Guard {
	return Guard{
		ID: "G38", Name: "SQL Server first", Check: sqlFirst, For: ForServices, OfFault: true, Again: true,
		ByHand: func(*Input) Verdict { return pass("an operator decided this, so nothing waits for SQL Server") },
		Hint:   "wait; Hypervigil checks the service again when that incident is over",
	}
}

// OtherIncident is an open incident about a SQL Server or a whole VM.
type OtherIncident struct {
	Incident string
	VM       string
	Since    time.Time
	// Handled says that Hypervigil may still send a command in it, and Acting that it is doing so.
	Handled, Acting bool
	// Deliberate says that the SQL Server was stopped on purpose, so that nobody is going to repair it.
	Deliberate bool
}

// explainsFor is how long after its beginning the fault of a SQL Server can explain a new fault of a service. A service that has worked for
// so long without that SQL Server does not need it. The rule vm:sql_server_failed:alert has the same time.
const explainsFor = time.Hour

// sqlFirst is G38. A service that needs a database seems to hang while that database does not answer, and nobody knows which database
// it needs. So a hang waits for every SQL Server of the cluster, unless that had failed long before. A crash only waits while
// Hypervigil works on the same VM.
func sqlFirst(in *Input) Verdict {
	for _, t := range in.OtherIncidents {
		failedLongBefore := in.StartsAt.Sub(t.Since) > explainsFor
		stoppedLongAgo := t.Deliberate && in.Now.Sub(t.Since) > explainsFor
		unrelated := failedLongBefore || stoppedLongAgo
		if unrelated && !t.Acting {
			continue
		}
		switch {
		case in.serverRuns():
			return hold("sql_server", in.retrySoon(), "%s may only be waiting for a database: %s has an open incident", in.Service, t.VM)
		case t.Handled && t.VM == in.Subject.VM.Name:
			return hold("same_vm", in.retrySoon(), "Hypervigil first handles another fault of %s", t.VM)
		}
	}
	return pass("no incident of a SQL Server has to be waited for")
}
