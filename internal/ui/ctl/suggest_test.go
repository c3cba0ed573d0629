package ctl

import (
	"io"
	"strings"
	"testing"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// TestEachCommandHasItsNeedsListed: without that, a message would print the command without the flags of its installation.
func TestEachCommandHasItsNeedsListed(t *testing.T) {
	t.Parallel()
	listed := installation.Commands()
	line := Program{Name: "hypervigil"}.commandLine(t.Context(), &connection{}, io.Discard, io.Discard)
	var commands []*kingpin.CmdModel
	for _, topic := range line.topics {
		for _, top := range topic.Commands {
			commands = append(append(commands, top), top.Commands...)
		}
	}
	for _, command := range commands {
		if len(command.Commands) > 0 {
			continue
		}
		flags := map[string]bool{}
		for _, f := range command.Flags {
			flags[f.Name] = true
		}
		want := installation.Needs{Config: flags["config"], Receiver: flags["receiver.url"], Token: flags["token-file"]}
		switch command.FullCommand {
		case "ack": // anyone may send it
			want.Token = false
		case "generate prometheus", "generate alertmanager": // they write these values, and ask no receiver
			want = installation.Needs{Config: true}
		case "runbook", "replay": // their --config is optional
			want.Config = false
		}
		if got, ok := listed[command.FullCommand]; !ok || got != want {
			t.Errorf("installation.Commands() has %+v (listed: %v) for %q, want %+v", got, ok, command.FullCommand, want)
		}
	}
}

func TestRunbookCommand(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		line, want string
		code       int
	}{
		{"runbook SQLServerDown", "`hypervigil explain SQL01`", exitOK},
		{"runbook SQLServerDown --receiver.url https://ada:secret@hv:1", "`hypervigil explain --receiver.url https://hv:1 SQL01`", exitOK},
		{"runbook HypervigilVMUnknown --config /srv/h.yml", "hypervigil discover --update /srv/h.yml --write", exitOK},
		{"runbook SQLServerDwon", `runbook "SQLServerDwon" not found; did you mean SQLServerDown`, exitError},
		{"runbook ../README", `runbook "../README" not found`, exitError},
	} {
		var out strings.Builder
		code := Program{Name: "hypervigil", Serves: true}.Run(t.Context(), strings.Fields(test.line), &out, &out)
		if code != test.code || !strings.Contains(out.String(), test.want) {
			t.Errorf("%s: exit status %d, want %d and %q in:\n%s", test.line, code, test.code, test.want, &out)
		}
	}
}
