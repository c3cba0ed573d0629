package conformance

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/lab/model"
	"github.com/hypervigil/hypervigil/internal/lab/wsmanserver"
	"github.com/hypervigil/hypervigil/internal/recovery/remedy"
	"github.com/hypervigil/hypervigil/internal/test/support/virtual"
)

func TestEachQuestionHasAnAssertion(t *testing.T) {
	t.Parallel()
	for _, q := range questions() {
		if !slices.ContainsFunc(Assertions(), func(a Assertion) bool { return a.Name == q.name }) {
			t.Errorf("no assertion %s answers %q", q.name, q.text)
		}
	}
}

func TestAnswers(t *testing.T) {
	t.Parallel()
	q := questions()[0]
	yes, blind := Outcome{Name: q.name, Result: Holds, Says: "yes"}, Outcome{Name: q.name, Result: Unseen, Says: "run a drill"}
	silent := Outcome{Name: q.name, Result: Fails, Says: "it cannot be read", Err: errors.New("timeout")}
	for want, outcomes := range map[string][]Outcome{
		"Answer: yes.":                                  {blind, yes, silent, yes},
		"Answer: yes; no.":                              {yes, {Name: q.name, Result: Fails, Says: "no"}},
		"Not seen: run a drill.":                        {blind, {Name: "other", Result: Holds, Says: "yes"}},
		"Not seen: it cannot be read.":                  {silent},
		"Not seen: the run ended before this question.": nil,
	} {
		if got := answers(outcomes)[0].Text(); got != q.text+" "+want {
			t.Errorf("answer = %q, want %q", got, want)
		}
	}
}

// answerOf checks one assertion, and returns what the report says about its question.
func answerOf(t *testing.T, c *Clusters, name string) string {
	t.Helper()
	all := Assertions()
	list := answers(c.check(t.Context(), all[slices.IndexFunc(all, func(a Assertion) bool { return a.Name == name })]))
	return list[slices.IndexFunc(list, func(a Answer) bool { return a.Name == name })].Text()
}

func TestBothAnswersAboutProcessors(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		for _, tt := range []struct {
			quirks     []model.Quirk
			dead, load string
		}{
			{nil, "Answer: they are idle.", "Answer: of the VM's."},
			{[]model.Quirk{model.DeadGuestSpins, model.LoadOfHost}, "without a heartbeat are busy.", "Answer: of the host's."},
		} {
			l, c := startLab(t, lab.Options{Spec: model.Default(model.Quick()).With(tt.quirks...)})
			s := open(t, c, Options{})
			if _, err := l.Inject(model.Request{Fault: model.GuestCrash, VM: "SQL01"}); err != nil {
				t.Fatal(err)
			}
			for name, want := range map[string]string{"blue_screen_idle": tt.dead, "processor_load": tt.load} {
				if got := answerOf(t, s, name); !strings.HasSuffix(got, want) {
					t.Errorf("%v: %s, want %q", tt.quirks, got, want)
				}
			}
		}
	})
}

func TestAnswersAboutALiveMigration(t *testing.T) {
	if testing.Short() {
		t.Skip("moves a VM")
	}
	for quirk, tt := range map[model.Quirk]struct {
		timeout time.Duration
		want    string
	}{
		model.GenericMoveError:  {2 * time.Minute, "Answer: the VM kept running"},
		model.ParametersIgnored: {2 * time.Minute, "Answer: the VM was saved"},
		model.ParametersStall:   {15 * time.Second, "Answer: the role stayed pending"},
	} {
		virtual.Run(t, string(quirk), func(t *testing.T) {
			l, c := startLab(t, lab.Options{Spec: model.Default(model.Quick()).With(quirk)})
			l.With(func(m *model.Model) { m.Spec.Profile.Failover = 5 * time.Second }) // so that a reading sees the saved VM
			s := open(t, c, Options{ChangeVM: "hv-lab/SQL01", Confirm: "hv-lab/SQL01", Timeout: tt.timeout})
			if got := answerOf(t, s, "live_migration"); !strings.Contains(got, tt.want) {
				t.Errorf("%s, want %q", got, tt.want)
			}
			atHome(t, l)
		})
	}
}

// TestFinalCheckOfASlowWindows reads what the command acts on last, as the receiver does.
func TestFinalCheckOfASlowWindows(t *testing.T) {
	virtual.Test(t, func(t *testing.T) {
		l, c := startLab(t, lab.Options{})
		s := open(t, c, Options{})
		at, err := s.locate(t.Context(), s.guests[0])
		if err != nil {
			t.Fatal(err)
		}
		l.Alter(lab.Alteration{WMI: func(a lab.Asked, rows []wsmanserver.Instance) ([]wsmanserver.Instance, error) {
			if time.Sleep(600 * time.Millisecond); a.Class == "mscluster_resourcegroup" {
				time.Sleep(time.Second)
			}
			return rows, nil
		}})
		snap, err := finalCheck{location: at}.read(t.Context(), remedy.Command{Method: remedy.ResetSystem})
		if err != nil {
			t.Fatal(err)
		}
		if view := snap.Views["HV1"]; !snap.Host.At.After(view.At.Add(time.Second)) {
			t.Errorf("the VM was read at %s, and the role at %s; want the VM read again after the slow role", snap.Host.At, view.At)
		}
	})
}
