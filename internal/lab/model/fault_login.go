package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
)

// The faults of new logins. Open connections go on.
const (
	LoginRejected = "login-rejected"
	LoginSlow     = "login-slow"
)

// FaultsOfLogins returns the faults that only a real client meets. The random simulation has none, so they are not in Faults.
func FaultsOfLogins() []Fault {
	return []Fault{
		{LoginRejected, OfInstance, failure, rejectLogins, "SQL Server rejects every login until a restart; the component is the error number"},
		{LoginSlow, OfInstance, condition, slowLogins, "every login succeeds, but takes long; the component is the duration"},
	}
}

// Rejection is the error with which SQL Server answers a login.
type Rejection struct {
	Number int32
	Text   string
}

// rejections has the beginnings of the texts in learn.microsoft.com, "Database Engine events and errors".
var rejections = map[int]string{
	701:   "There is insufficient system memory in resource pool 'internal' to run this query.",
	17142: "SQL Server service has been paused. No new connections will be allowed.",
	17187: "SQL Server is not ready to accept new client connections.",
	17189: "SQL Server failed to spawn a thread to process a new login or connection.",
	17809: "Could not connect because the maximum number of user connections has already been reached.",
	18401: "Login failed. Reason: Server is in script upgrade mode. Only administrator can connect at this time.",
	18461: "Login failed. Reason: Server is in single user mode. Only one administrator can connect at this time.",
}

func rejectLogins(_ *Model, t *target) (func(), error) {
	t.Component = cmp.Or(t.Component, "17809")
	number, err := strconv.Atoi(t.Component)
	if err != nil || rejections[number] == "" {
		return nil, fmt.Errorf("component %q is no error of a login; use one of %v", t.Component, slices.Sorted(maps.Keys(rejections)))
	}
	t.server.Rejects = Rejection{Number: int32(number), Text: rejections[number]}
	return func() { t.server.Rejects = Rejection{} }, nil
}

func slowLogins(_ *Model, t *target) (func(), error) {
	t.Component = cmp.Or(t.Component, "1.5s")
	takes, err := time.ParseDuration(t.Component)
	if err != nil || takes <= 0 {
		return nil, fmt.Errorf("component %q is no duration of a login; use one like 1.5s", t.Component)
	}
	t.server.LoginTakes = takes
	return func() { t.server.LoginTakes = 0 }, nil
}
