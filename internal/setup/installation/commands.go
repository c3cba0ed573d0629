package installation

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// Needs says what a command must know about the installation.
type Needs struct {
	Config   bool // it reads hypervigil.yml
	Receiver bool // it asks the receiver
	Token    bool // only an approver may run it, if there are approvers
}

// Commands returns the needs of each command, by its full name. A test of package ctl compares them with the real flags.
func Commands() map[string]Needs {
	all := map[string]Needs{}
	add := func(needs Needs, names ...string) {
		for _, name := range names {
			all[name] = needs
		}
	}
	add(Needs{}, "checkup", "completion", "discover", "generate")
	add(Needs{Config: true}, "config check", "notify test", "token", "ledger move", "preflight budget", "preflight conformance",
		"generate all", "generate prometheus", "generate alertmanager", "generate rules", "generate permissions")
	add(Needs{Config: true, Receiver: true}, "preflight", "drill", "console share", "console password", "console remove", "console close")
	add(Needs{Receiver: true}, "status", "incidents", "explain", "evidence", "ack", "pause", "pauses", "silences", "report", "replay",
		"runbook", "leader", "leader show", "maintenance list", "audit export", "audit verify", "reload", "readings")
	add(Needs{Receiver: true, Token: true}, "allow", "approve", "reject", "takeover", "handback", "run", "resume", "retry", "silence",
		"unsilence", "maintenance start", "maintenance end", "leader hand-over")
	return all
}

// usualConfig is the path of hypervigil.yml in rules and runbooks.
const usualConfig = "/etc/hypervigil/hypervigil.yml"

var (
	commands = Commands()
	// commandStart matches the program ($1) and the name of a command ($2).
	commandStart = regexp.MustCompile(`\b(hypervigil(?:ctl)?) (` + strings.Join(longestFirst(commands), "|") + `)\b`)
	// configArgument matches the path that may follow "config check".
	configArgument = regexp.MustCompile(`^ (FILE|'[^']*'|\S*hypervigil\.yml)`)
)

// longestFirst lists the names so that "preflight budget" comes before "preflight".
func longestFirst(commands map[string]Needs) []string {
	return slices.SortedFunc(maps.Keys(commands), func(a, b string) int { return cmp.Or(len(b)-len(a), cmp.Compare(a, b)) })
}

// Fit returns a text whose commands work in this installation. It adds only the flags that a command lacks, so a text may be fitted twice.
// The flags follow the name of the command, because nothing in a sentence shows where the arguments end.
func (i Installation) Fit(text string) string {
	return i.FitEscaped(text, func(s string) string { return s })
}

// FitRunbook is Fit for a runbook. Runbooks name the program hypervigil, which a site with the separate programs may not have installed.
// Fit leaves that name alone, because a message uses it for what only hypervigil can do.
func (i Installation) FitRunbook(text string) string {
	if i.Program != "" {
		text = commandStart.ReplaceAllString(text, i.Program+" $2")
	}
	return i.Fit(text)
}

// FitEscaped is Fit for a text in a format such as HTML. escape converts each value that is inserted.
func (i Installation) FitEscaped(text string, escape func(string) string) string {
	if !strings.Contains(text, "hypervigil") {
		return text
	}
	quote := func(value string) string { return escape(display.Shell(value)) }
	var out strings.Builder
	for line := range strings.Lines(text) {
		out.WriteString(i.fitLine(line, quote))
	}
	return out.String()
}

func (i Installation) fitLine(line string, quote func(string) string) string {
	starts := commandsIn(line)
	if len(starts) == 0 {
		return i.withConfigPath(line, quote)
	}
	var out strings.Builder
	out.WriteString(i.withConfigPath(line[:starts[0][0]], quote))
	for n, at := range starts {
		end := len(line)
		if n+1 < len(starts) {
			end = starts[n+1][0]
		}
		program := line[at[2]:at[3]]
		name := line[at[4]:at[5]]
		rest := line[at[1]:end]
		if program == "hypervigilctl" {
			program = cmp.Or(i.Program, program)
		}
		out.WriteString(program + " " + name)
		for _, f := range i.missingFlags(name, rest) {
			out.WriteString(" " + f.name + " " + quote(f.value))
		}
		out.WriteString(i.withConfigPath(rest, quote))
	}
	return out.String()
}

// commandsIn returns the matches of commandStart. That expression is slow, and most lines of rules and pages have no command.
func commandsIn(line string) [][]int {
	if !strings.Contains(line, "hypervigil ") && !strings.Contains(line, "hypervigilctl ") {
		return nil
	}
	return commandStart.FindAllStringSubmatchIndex(line, -1)
}

// usualPath matches the paths that texts use for hypervigil.yml. It captures what shows that the path begins ($1) and ends ($2) there.
var usualPath = regexp.MustCompile("(^|[ =`])(?:" + regexp.QuoteMeta(usualConfig) + "|" + regexp.QuoteMeta(config.Here().File) +
	`)(\.?(?:[^\w.-]|$))`)

// withConfigPath replaces the usual path of hypervigil.yml.
func (i Installation) withConfigPath(text string, quote func(string) string) string {
	if i.Config == "" || !strings.Contains(text, "hypervigil.yml") {
		return text
	}
	return usualPath.ReplaceAllString(text, "${1}"+strings.ReplaceAll(quote(i.Config), "$", "$$")+"${2}")
}

type flag struct{ name, value string }

// missingFlags lists the flags that a command needs here, and that are not in the rest of its line.
func (i Installation) missingFlags(command, rest string) []flag {
	needs := commands[command]
	namesConfig := command == "config check" && configArgument.MatchString(rest)
	var list []flag
	if needs.Config && !namesConfig && i.Config != config.Here().File {
		list = append(list, flag{"--config", i.Config})
	}
	if needs.Receiver && i.Receiver != DefaultReceiver {
		list = append(list, flag{"--receiver.url", i.Receiver})
	}
	if needs.Receiver {
		list = append(list, flag{"--connection", i.Connection}, flag{"--http.config.file", i.HTTPConfig})
	}
	if needs.Token {
		list = append(list, flag{"--token-file", i.Token})
	}
	return slices.DeleteFunc(list, func(f flag) bool { return f.value == "" || strings.Contains(rest, " "+f.name) })
}

// quotedValue matches a value as display.Shell writes it.
const quotedValue = `(?:(?:'[^']*'|\\')+|"[^"]*"|[\w+=:./%-]*[\w/])`

var (
	// fittedFlag matches a flag that Fit may have added, and fittedPath a path that it may have replaced.
	fittedFlag = regexp.MustCompile(` --(?:config|receiver\.url|token-file) ` + quotedValue)
	fittedPath = regexp.MustCompile(`(--update|config check) (?:'[^']*'|"[^"]*"|/\S*\w)`)
)

// Neutral removes from a text what depends on the installation. The result is only for comparisons.
func Neutral(text string) string {
	text = fittedFlag.ReplaceAllString(text, "")
	text = fittedPath.ReplaceAllString(text, "$1")
	return strings.ReplaceAll(text, "hypervigilctl ", "hypervigil ")
}
