package ctl

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// hintTimeout is for the names that completion asks the receiver for. Nobody who presses Tab wants to wait.
const hintTimeout = time.Second

// completions are the scripts for each shell. They pass the words up to the cursor to --completion-bash, which prints one candidate a line.
var completions = map[string]string{
	"bash": `_hypervigilctl() {
    local name
    COMPREPLY=()
    while IFS= read -r name || [[ $name ]]; do # compgen -W would run a command in a name
        [[ $name == "${COMP_WORDS[COMP_CWORD]}"* ]] || continue
        printf -v name %q "$name"
        COMPREPLY+=("$name")
    done < <("${COMP_WORDS[0]}" --completion-bash "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _hypervigilctl hypervigilctl
`,
	"zsh": `#compdef hypervigilctl
_hypervigilctl() {
    local -a candidates
    candidates=("${(@f)$("${words[1]}" --completion-bash "${(@)words[2,$CURRENT]}" 2>/dev/null)}")
    compadd -a candidates || _files
}
compdef _hypervigilctl hypervigilctl
`,
	"powershell": `Register-ArgumentCompleter -Native -CommandName hypervigilctl, hypervigilctl.exe -ScriptBlock {
    param($wordToComplete, $commandAst, $cursorPosition)
    $words = @($commandAst.CommandElements | Select-Object -Skip 1 | ForEach-Object { $_.ToString() })
    & $commandAst.CommandElements[0].ToString() --completion-bash @words 2>$null |
        Where-Object { $_ -like "$wordToComplete*" } |
        ForEach-Object {
            $text = if ($_ -match '^[\w./:=-]+$') { $_ } else { "'" + ($_ -replace "(['\u2018\u2019\u201A\u201B])", '$1$1') + "'" }
            [System.Management.Automation.CompletionResult]::new($text, $_, 'ParameterValue', $_)
        }
}
`,
}

// addCompletion adds "completion".
func addCompletion(app *kingpin.Application, commands map[string]func() error, stdout io.Writer) {
	c := app.Command("completion", "Print a script that completes commands, flags, VMs and incidents in your shell. Load it in the shell's "+
		"profile: source <(hypervigilctl completion bash), the same with zsh, or in PowerShell: "+
		"hypervigilctl completion powershell | Out-String | Invoke-Expression.")
	shell := c.Arg("shell", "bash, zsh or powershell.").Required().Enum("bash", "zsh", "powershell")
	examples(c, "completion bash")
	commands[c.FullCommand()] = func() error {
		_, err := io.WriteString(stdout, completions[*shell])
		return err
	}
}

// hints asks the receiver for names. Without an answer there are none.
func (c *connection) hints(ctx context.Context, names func(overview.Overview) []string) []string {
	a, err := c.client()
	if err != nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, hintTimeout)
	defer cancel()
	var o overview.Overview
	if _, err := a.get(ctx, &o, "overview"); err != nil {
		return nil
	}
	return c.asTyped(names(o))
}

// asTyped returns the names that begin with the typed word whatever the case, with its spelling: shells compare exactly.
func (c *connection) asTyped(names []string) []string {
	for n, name := range names {
		if len(name) >= len(c.typed) && strings.EqualFold(name[:len(c.typed)], c.typed) {
			names[n] = c.typed + name[len(c.typed):]
		}
	}
	return names
}

func (c *connection) vmHints(ctx context.Context) kingpin.HintAction {
	return func() []string {
		return c.hints(ctx, func(o overview.Overview) []string {
			var names []string
			for _, vm := range vmsOf(o) {
				names = append(names, vm.Name)
			}
			return append(names, incidentsOf(o)...)
		})
	}
}

func (c *connection) incidentHints(ctx context.Context) kingpin.HintAction {
	return func() []string { return c.hints(ctx, incidentsOf) }
}

func (c *connection) pauseHints(ctx context.Context) kingpin.HintAction {
	return func() []string {
		return c.hints(ctx, func(o overview.Overview) []string {
			var ids []string
			for _, p := range o.Pauses {
				ids = append(ids, p.ID)
			}
			return ids
		})
	}
}

// incidentsOf are the short names of the incidents in an overview.
func incidentsOf(o overview.Overview) []string {
	return slices.Sorted(maps.Values(shortNames(o)))
}
