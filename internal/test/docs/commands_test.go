package docs

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/test/support/ostest"
	"github.com/hypervigil/hypervigil/internal/ui/ctl"
)

// oneProgram has all commands.
var oneProgram = ctl.Program{Name: "hypervigil", Serves: true}

// TestTheListOfCommands generates the page from what --help shows. A flag that many commands share is described once.
func TestTheListOfCommands(t *testing.T) {
	t.Parallel()
	ostest.NeedLinux(t, "the default paths that the reference lists")
	topics := oneProgram.Topics(t.Context())
	commands := func(topic ctl.Topic) []*kingpin.CmdModel {
		return (&kingpin.CmdGroupModel{Commands: topic.Commands}).FlattenedCommands()
	}
	const many = 5
	uses := map[string]int{}
	for _, topic := range topics {
		for _, c := range commands(topic) {
			for _, f := range c.Flags {
				uses[flagRow(f)]++
			}
		}
	}
	const head = "| | |\n|---|---|\n"
	var b strings.Builder
	var group string
	var common []string
	for _, topic := range topics {
		if topic.Group != group {
			group = topic.Group
			fmt.Fprintf(&b, "## %s\n\n", group)
		}
		for _, c := range commands(topic) {
			help := strings.Replace(c.Help, " The exit status", "\n\nThe exit status", 1)
			fmt.Fprintf(&b, "### %s\n\n%s\n\n```sh\nhypervigil %s\n```\n\n", c.FullCommand, help, strings.ReplaceAll(c.HelpLong, "\n", "\nhypervigil "))
			var own string
			var shared []string
			for _, a := range c.Args {
				own += fmt.Sprintf("| `%s` | %s |\n", strings.ToUpper(a.Name), a.Help)
			}
			for _, f := range c.Flags {
				row := flagRow(f)
				if uses[row] < many {
					own += row
					continue
				}
				shared = append(shared, f.Name)
				if !slices.Contains(common, row) {
					common = append(common, row)
				}
			}
			if len(shared) > 0 {
				own += "| [common flags](#common-flags) | `--" + strings.Join(shared, "`, `--") + "` |\n"
			}
			if own != "" {
				b.WriteString(head + own + "\n")
			}
		}
	}
	b.WriteString("## Common flags\n\n" + head + strings.Join(common, ""))
	compareGenerated(t, "generated/commands.md", "commands", b.String())
}

func flagRow(f *kingpin.FlagModel) string {
	help := f.HelpWithEnvar()
	switch {
	case f.Required:
		help += " Required."
	case len(f.Default) > 0 && f.Default[0] != "" && !strings.Contains(help, "Default") && !strings.HasPrefix(help, "Your name"):
		help += " Default: `" + f.Default[0] + "`."
	case strings.HasPrefix(help, "Your name"): // whose default depends on who runs this test
		help += " Default: that of your account."
	}
	return fmt.Sprintf("| `--%s` | %s |\n", f.Name, help)
}

// TestEveryCommandIsUnderstood looks up each command and flag that a page shows of hypervigil or hypervigilctl.
func TestEveryCommandIsUnderstood(t *testing.T) {
	t.Parallel()
	var known []*kingpin.CmdModel
	for _, topic := range oneProgram.Topics(t.Context()) {
		for _, c := range topic.Commands {
			known = append(append(known, c), c.Commands...)
		}
	}
	n := 0
	for _, p := range pages(t) {
		page := read(t, p)
		var lines []string
		for _, b := range blocks(page) {
			lines = append(lines, strings.Split(strings.ReplaceAll(b.text, "\\\n", ""), "\n")...)
		}
		for _, m := range code.FindAllStringSubmatch(words(prose(page)), -1) {
			lines = append(lines, m[1])
		}
		for _, l := range lines {
			program, l, _ := strings.Cut(strings.TrimPrefix(strings.TrimSpace(l), "build/bin/"), " ")
			program = strings.TrimPrefix(program, "./")
			if program != "hypervigil" && program != "hypervigilctl" || l == "" || l[0] == '-' {
				continue
			}
			n++
			var command *kingpin.CmdModel
			for _, c := range known { // a subcommand or a part follows its command, so the longest name wins
				if strings.HasPrefix(l+" ", c.FullCommand+" ") || strings.HasPrefix("preflight "+l+" ", c.FullCommand+" ") && c.Name != "preflight" {
					command = c
				}
			}
			switch {
			case command == nil || len(command.Commands) > 0 && l != command.Name && !strings.Contains(l, command.Name+" -"):
				t.Errorf("%s: there is no command %q", p, l)
			case command.Name != "serve" && command.Name != "service": // these have a parser of their own
				for _, f := range flagged.FindAllString(l, -1) {
					if f != "--help" && f != "--output" && !slices.ContainsFunc(command.Flags, func(m *kingpin.FlagModel) bool { return "--"+m.Name == f }) {
						t.Errorf("%s: %s has no flag %s", p, command, f)
					}
				}
			}
		}
	}
	if n == 0 {
		t.Error("no page shows a command")
	}
}
