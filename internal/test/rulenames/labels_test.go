package rulenames

import (
	"flag"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/test/support/rulestest"
	"github.com/hypervigil/hypervigil/rules"
)

const root = "../../.."

var update = flag.Bool("update", false, "rewrite rules/labels.txt")

type labelledRule struct {
	Record, Alert, Expr string
	Labels, Annotations map[string]string
}

// labelFinder finds the labels that the result of an expression can have. In doubt it lists a label, so that no silence is refused wrongly.
type labelFinder struct {
	t        *testing.T
	rules    []labelledRule
	exported rulestest.Vocabulary
	recorded map[string][]string
}

func (f *labelFinder) ofRule(r labelledRule) []string {
	expr, err := parser.NewParser(parser.Options{}).ParseExpr(r.Expr)
	if err != nil {
		f.t.Fatalf("%s%s: %v", r.Record, r.Alert, err)
	}
	return slices.AppendSeq(f.of(expr), maps.Keys(r.Labels))
}

// of returns a list that the caller may change.
func (f *labelFinder) of(expr parser.Expr) []string {
	switch e := expr.(type) {
	case *parser.NumberLiteral, *parser.StringLiteral:
		return nil
	case *parser.ParenExpr:
		return f.of(e.Expr)
	case *parser.UnaryExpr:
		return f.of(e.Expr)
	case *parser.SubqueryExpr:
		return f.of(e.Expr)
	case *parser.MatrixSelector:
		return f.of(e.VectorSelector)
	case *parser.VectorSelector:
		return f.ofSelector(e)
	case *parser.AggregateExpr:
		return f.ofAggregation(e)
	case *parser.BinaryExpr:
		return f.ofBinary(e)
	case *parser.Call:
		return f.ofCall(e)
	}
	f.t.Fatalf("the labels of %s are not known; add %T to labelFinder", expr, expr)
	return nil
}

// ownJob matches the scrape jobs of the monitoring itself, whose targets are no machines of the inventory.
var ownJob = regexp.MustCompile(`^(hypervigil_(exporter|receiver)|prometheus|alertmanager)$`)

func (f *labelFinder) ofSelector(e *parser.VectorSelector) []string {
	found := f.ofMetric(e.Name)
	for _, m := range e.LabelMatchers {
		switch {
		case m.Type != labels.MatchEqual:
		case m.Value == "":
			found = without(found, m.Name)
		case e.Name == "up" && m.Name == "job" && ownJob.MatchString(m.Value):
			found = without(found, rules.SubjectLabels()...)
		}
	}
	return found
}

func (f *labelFinder) ofMetric(name string) []string {
	if !strings.Contains(name, ":") {
		return slices.AppendSeq([]string{"job", "instance"}, maps.Keys(f.exported[name]))
	}
	if _, known := f.recorded[name]; !known {
		f.recorded[name] = nil // a rule may read its own earlier result
		for _, r := range f.rules {
			if r.Record == name {
				f.recorded[name] = append(f.ofRule(r), f.recorded[name]...)
			}
		}
	}
	return slices.Clone(f.recorded[name])
}

func (f *labelFinder) ofAggregation(e *parser.AggregateExpr) []string {
	switch {
	case e.Op == parser.TOPK || e.Op == parser.BOTTOMK:
		return f.of(e.Expr)
	case e.Without:
		return without(f.of(e.Expr), e.Grouping...)
	}
	return slices.Clone(e.Grouping)
}

func (f *labelFinder) ofBinary(e *parser.BinaryExpr) []string {
	left, right := f.of(e.LHS), f.of(e.RHS)
	matching := e.VectorMatching
	switch {
	case e.Op == parser.LOR, matching == nil: // without a matching, one side is a number
		return append(left, right...)
	case e.Op.IsSetOperator():
		return left
	case matching.Card == parser.CardManyToOne:
		return append(left, matching.Include...)
	case matching.Card == parser.CardOneToMany:
		return append(right, matching.Include...)
	case matching.On:
		return slices.Clone(matching.MatchingLabels)
	}
	return without(left, matching.MatchingLabels...)
}

func (f *labelFinder) ofCall(e *parser.Call) []string {
	var found []string
	switch e.Func.Name {
	case "scalar":
	case "label_replace", "label_join":
		found = append(f.of(e.Args[0]), e.Args[1].(*parser.StringLiteral).Val)
	case "absent", "absent_over_time":
		for _, m := range slices.Concat(parser.ExtractSelectors(e)...) {
			found = append(found, m.Name)
		}
	default:
		for _, argument := range e.Args {
			found = append(found, f.of(argument)...)
		}
	}
	return found
}

func without(list []string, names ...string) []string {
	return slices.DeleteFunc(list, func(name string) bool { return slices.Contains(names, name) })
}

var (
	templateAction = regexp.MustCompile(`\{\{.*?\}\}`)
	usedLabel      = regexp.MustCompile(`\$labels\.(\w+)`)
)

// shownIn lists the labels that a summary shows. It leaves out those that only select the series of a query.
func shownIn(summary string) []string {
	var names []string
	for _, action := range templateAction.FindAllString(summary, -1) {
		if strings.Contains(action, "query") {
			continue
		}
		for _, used := range usedLabel.FindAllStringSubmatch(action, -1) {
			names = append(names, used[1])
		}
	}
	return names
}

// ofAlert returns what Description.Labels has to be. An alert can have several rules.
func (f *labelFinder) ofAlert(name string) []string {
	var possible []string
	wanted := rules.SubjectLabels()
	for _, r := range f.rules {
		if r.Alert != name {
			continue
		}
		possible = append(possible, f.ofRule(r)...)
		for _, shown := range shownIn(r.Annotations["summary"]) {
			if !slices.Contains(wanted, shown) {
				wanted = append(wanted, shown)
			}
		}
	}
	return slices.DeleteFunc(wanted, func(label string) bool { return !slices.Contains(possible, label) })
}

func TestTheLabelsAreThoseOfTheExpressions(t *testing.T) {
	t.Parallel()
	text, err := rules.Generate(rules.Standard)
	if err != nil {
		t.Fatal(err)
	}
	var set struct {
		Groups []struct{ Rules []labelledRule }
	}
	if err := yaml.Unmarshal(text, &set); err != nil {
		t.Fatal(err)
	}
	f := &labelFinder{t: t, exported: rulestest.Load(t, root), recorded: map[string][]string{}}
	for _, g := range set.Groups {
		f.rules = append(f.rules, g.Rules...)
	}
	want := "# The labels that tell the alerts of each rule apart. Written by make generate.\n"
	for _, name := range rules.Names(func(d rules.Description) bool { return !d.FromReceiver }) {
		want += strings.Join(append([]string{name + ":"}, f.ofAlert(name)...), " ") + "\n"
	}
	const file = root + "/rules/labels.txt"
	if *update {
		if err := os.WriteFile(file, []byte(want), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("rules/labels.txt is not what the expressions give; run make generate (-want +got):\n%s", diff)
	}
}
