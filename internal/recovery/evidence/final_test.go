package evidence

import (
	"slices"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
)

func TestAgain(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	began := time.Date(2026, 12, 1, 8, 0, 0, 0, time.UTC)
	for name, tc := range map[string]struct {
		host, view, login time.Duration // what each took
		change            func(*Snapshot)
		want              []Field
	}{
		"a quick Windows needs one turn":           {host: 5 * ms, view: 9 * ms, login: 300 * ms},
		"the VM is read after a slower view":       {host: 5 * ms, view: 900 * ms, login: 300 * ms, want: []Field{FieldHost}},
		"a view that would get too old goes along": {host: 3000 * ms, view: 2000 * ms, login: 4000 * ms, want: []Field{FieldViews, FieldHost}},
		"an old login is tried again":              {host: 3000 * ms, view: 3000 * ms, login: 300 * ms, want: []Field{FieldLogin}},
		"a login that worked is never replaced": {
			host: 3000 * ms, view: 3000 * ms, login: 10 * ms, change: func(s *Snapshot) { s.Login.Value.Up = true },
		},
		"a VM that cannot be read ends the check": {
			host: 5 * ms, view: 900 * ms, change: func(s *Snapshot) { s.Host.Failure = dial.Permission },
		},
		"a silent node is not asked again": {
			host: 3000 * ms, view: 2000 * ms, login: 4000 * ms, want: []Field{FieldHost},
			change: func(s *Snapshot) {
				s.Views["HV1"] = Reading[wmi.View]{At: began, Took: time.Second, Failure: dial.TCPTimeout}
			},
		},
	} {
		r := &Snapshot{
			Host: Reading[wmi.VirtualMachine]{At: began, Took: tc.host}, Login: Reading[Login]{At: began, Took: tc.login},
			Views: map[string]Reading[wmi.View]{"HV1": {At: began, Took: tc.view}},
		}
		if tc.change != nil {
			tc.change(r)
		}
		next, ok := Query{Last: FieldHost, OthersFor: 5 * time.Second}.Again(r, began.Add(max(tc.host, tc.view, tc.login)))
		if !slices.Equal(next.Fields, tc.want) || ok != (tc.want != nil) {
			t.Errorf("%s: Again = %v, %t, want %v", name, next.Fields, ok, tc.want)
		}
	}
}

func TestUpdateKeepsWhatWasNotReadAgain(t *testing.T) {
	t.Parallel()
	first := time.Date(2026, 12, 1, 8, 0, 0, 0, time.UTC)
	second := first.Add(time.Second)
	r := Snapshot{Started: first, Host: Reading[wmi.VirtualMachine]{At: first}, Views: map[string]Reading[wmi.View]{"HV1": {At: first}, "HV2": {At: first}}}
	r.Update(Query{Fields: []Field{FieldViews}}, Snapshot{Started: second, Finished: second, Views: map[string]Reading[wmi.View]{
		"HV1": {At: second, Failure: dial.Other}, "HV2": {At: second},
	}})
	got := []time.Time{r.Started, r.Host.At, r.Views["HV1"].At, r.Views["HV2"].At, r.Finished}
	if want := []time.Time{first, first, first, second, second}; !slices.Equal(got, want) {
		t.Errorf("times after Update = %v, want %v", got, want)
	}
}

func TestUpdateKeepsALoginToAnotherInstance(t *testing.T) {
	t.Parallel()
	up := Reading[Login]{Value: Login{Up: true}}
	r := Snapshot{Siblings: map[string]Reading[Login]{"A": up, "B": {}}}
	r.Update(Query{Fields: []Field{FieldSiblings}}, Snapshot{Siblings: map[string]Reading[Login]{"A": {}, "B": up}})
	if !r.Siblings["A"].Value.Up || !r.Siblings["B"].Value.Up {
		t.Errorf("logins after Update = %+v, want both up", r.Siblings)
	}
}

// No later turn replaces that login, so its age would hold the command for ever.
func TestALoginToAnotherInstanceIsNeverTooOld(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 12, 1, 8, 0, 0, 0, time.UTC)
	r := Snapshot{
		Host:     Reading[wmi.VirtualMachine]{At: began},
		Siblings: map[string]Reading[Login]{"A": {At: began, Value: Login{Up: true}}, "B": {At: began}},
	}
	_, others, _ := r.Split(FieldHost, "")
	if len(others) != 1 || others[0].Node != "B" {
		t.Errorf("the final check rests on %+v, want only the failed login to B", others)
	}
}
