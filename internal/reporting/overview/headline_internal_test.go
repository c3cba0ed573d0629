package overview

import "testing"

func TestHowManyAreHealthy(t *testing.T) {
	t.Parallel()
	for want, healthy := range map[string]int{
		"0 of 5 SQL Servers are healthy": 0, "1 of 5 SQL Servers is healthy": 1, "4 of 5 SQL Servers are healthy": 4, "All 5 SQL Servers are healthy": 5,
	} {
		o := &Overview{SQLServers: Count{Total: 5, States: map[State]int{Healthy: healthy}}}
		if got := o.HowManyHealthy(); got != want {
			t.Errorf("%d healthy: %q, want %q", healthy, got, want)
		}
	}
}
