package alertmanager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	hvconfig "github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/generate"
	"github.com/hypervigil/hypervigil/internal/standalone/delivery"
)

// Channels returns a channel for each entry of notify.people and notify.news. The destinations of an entry that can never send always fail,
// with the reason. A destination keeps its name unless an earlier one of the same name is removed.
func (f *Files) Channels() []delivery.Channel {
	var channels []delivery.Channel
	for _, e := range f.entries {
		channels = append(channels, e.Channel)
	}
	return channels
}

// CheckSettings returns the reasons why channels can never send, each with its line in cfg. It reads no file.
func (f *Files) CheckSettings(cfg *hvconfig.Config) error {
	return f.check(cfg, func(*entry) []problem { return nil })
}

// Check is CheckSettings, and also reads the files that the channels name.
func (f *Files) Check(cfg *hvconfig.Config) error {
	return f.check(cfg, func(e *entry) []problem {
		_, problems := readFiles(e.options)
		return slices.DeleteFunc(problems, func(p problem) bool { return e.hasProblem(p.field) })
	})
}

func (f *Files) check(cfg *hvconfig.Config, more func(*entry) []problem) error {
	var found []*hvconfig.Problem
	for _, e := range f.entries {
		for _, p := range slices.Concat(e.problems, more(e)) {
			found = append(found, cfg.NotifyProblem(below(e.Field(), p.field), p.message))
		}
	}
	slices.SortStableFunc(found, func(a, b *hvconfig.Problem) int { return a.Line - b.Line })
	var errs []error
	for _, p := range found {
		errs = append(errs, p)
	}
	return errors.Join(errs...)
}

// readFiles reads the files that the options of a channel name.
func readFiles(o options) (contents map[hvconfig.ChannelFile]hvconfig.Secret, problems []problem) {
	contents = map[hvconfig.ChannelFile]hvconfig.Secret{}
	for _, file := range hvconfig.ChannelFiles(o) {
		content, err := file.Read()
		if err != nil {
			problems = append(problems, problem{field: file.Field, message: err.Error()})
		}
		contents[file] = content
	}
	return contents, problems
}

// addEntries makes the channels of a receiver of alertmanager.yml, if it notifies operators. It then leaves in the receiver only what
// Alertmanager's parser accepts.
func (f *Files) addEntries(receiver options, s Source) {
	name, _ := receiver["name"].(string)
	if !notifiesOperators(name) {
		return
	}
	taken := names{}
	for _, k := range kinds {
		list, _ := receiver[k.list()].([]any)
		var accepted []any
		for i, item := range list {
			e := &entry{Channel: delivery.Channel{Receiver: name, Kind: k.name, Index: i}, kind: k}
			f.complete(e, item, s)
			for d := range e.Destinations {
				e.Destinations[d].Name = taken.distinct(e.Destinations[d].Name)
			}
			if len(e.problems) == 0 {
				accepted = append(accepted, withoutKeys(forAlertmanager(e.options)))
			}
			f.entries = append(f.entries, e)
		}
		receiver[k.list()] = accepted
	}
}

func notifiesOperators(receiver string) bool {
	return receiver == generate.PeopleReceiver || receiver == generate.NewsReceiver
}

// complete gives an entry its options, its problems and its destinations.
func (f *Files) complete(e *entry, item any, s Source) {
	given, isMapping := item.(options)
	e.options = given
	e.SendResolved = e.kind.sendsResolved
	if choice, isSet := given["send_resolved"].(bool); isSet {
		e.SendResolved = choice
	}
	if isMapping {
		checkOptions(e, f.templates)
	} else {
		e.report("", "must be a mapping (name: value), with a field such as %s", e.kind.required[0].oneOf[0])
	}
	if e.kind.name == mailKind {
		completeMail(e, f.templates, s.Accounts)
	} else {
		completeWeb(e, f.templates, s.Logger)
	}
	if len(e.problems) == 0 {
		return
	}
	if len(e.Destinations) == 0 {
		e.Destinations = []delivery.Destination{{Name: e.kind.title}}
	}
	for d := range e.Destinations {
		e.Destinations[d].Sender = deadSender(describeProblems(e, s.Origin))
	}
}

func describeProblems(e *entry, cfg *hvconfig.Config) string {
	var texts []string
	for _, p := range e.problems {
		texts = append(texts, cfg.NotifyProblem(below(e.Field(), p.field), p.message).Error())
	}
	return display.Line(strings.Join(texts, ". "))
}

// names counts the destinations of a receiver by their names.
type names map[string]int

// distinct returns the name, with a number if an earlier destination has it.
func (n names) distinct(name string) string {
	n[name]++
	if n[name] == 1 {
		return name
	}
	return fmt.Sprintf("%s (%d)", name, n[name])
}

// deadSender is the sender of an entry that can never send. Its text says why.
type deadSender string

var _ delivery.Sender = deadSender("")

func (s deadSender) Send(ctx context.Context, _ delivery.Message) *delivery.Failure {
	return s.Check(ctx)
}

func (s deadSender) Check(context.Context) *delivery.Failure {
	return &delivery.Failure{Answer: string(s), Remedy: "Correct the channel's settings, and run hypervigil reload."}
}
