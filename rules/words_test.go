package rules

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// innerWord is a word for a part that the one program does not show, or the name of a metric.
	innerWord = regexp.MustCompile(`(?i)\b(jobs?|collectors?|scrap(e|es|ed|ing)|exporters?|receivers?|probes?|(mssql|wsfc|hyperv)_\w+)\b`)
	// innerProgram is a program that runs inside the one program.
	innerProgram = regexp.MustCompile(`Prometheus|Alertmanager`)
	// innerLabel prints a label whose value is such a word.
	innerLabel = regexp.MustCompile(`\{\{ \$labels\.(job|collector|guard) \}\}`)
	action     = regexp.MustCompile(`\{\{.*?\}\}`)
	// lastCommand is a command at the end of a description. What it takes from a label is in quotes.
	lastCommand = regexp.MustCompile(`: hypervigilctl( [-a-z./]+| '[^']+')+(\{\{ (else|end) \}\}|$)`)
)

// TestMessagesUseTheReadersWords: a user of the one program has no exporter, no receiver and no scrape jobs.
func TestMessagesUseTheReadersWords(t *testing.T) {
	t.Parallel()
	templates := rulesOfAlerts(t)
	for key, text := range annotations() {
		name, severity, _ := strings.Cut(key, " ")
		if strings.HasSuffix(key, " runbook_url") {
			continue
		}
		if n := slices.IndexFunc(OldNames(), func(o OldName) bool { return o.Old == name }); n >= 0 && strings.HasPrefix(severity, "warning") {
			name = OldNames()[n].New
		}
		if strings.Contains(templates[name], "/* separate programs: ") {
			continue
		}
		shown := action.ReplaceAllString(text, " ")
		for _, word := range innerWord.FindAllString(shown, -1) {
			ofSQLServerAgent := strings.HasPrefix(word, "job") && Describe(name).Subject == AboutSQLServer
			if !ofSQLServerAgent {
				t.Errorf("%s has the word %q: %s", key, word, text)
			}
		}
		// Watchdog goes to no operator.
		if name != "Watchdog" && innerProgram.MatchString(shown) {
			t.Errorf("%s names a program that its reader may not have: %s", key, text)
		}
		if label := innerLabel.FindString(text); label != "" {
			t.Errorf("%s shows %s", key, label)
		}
		if strings.Count(text, "hypervigilctl") != len(lastCommand.FindAllString(text, -1)) {
			t.Errorf("%s has a command that does not end the text after a colon, or has a name without quotes: %s", key, text)
		}
	}
}

// nextCommand is a command of ours, of PowerShell or of SQL Server at the end of a description.
var nextCommand = regexp.MustCompile(`: (hypervigilctl|[A-Z][a-z]+-[A-Z]\w+|SELECT|EXEC|DBCC)\b`)

// TestAnUrgentMessageHasACommand: its reader may have only a phone and a terminal.
func TestAnUrgentMessageHasACommand(t *testing.T) {
	t.Parallel()
	// These are about a program that fails. The way to its log depends on the installation, and the runbook has each way.
	beginsWithALog := []string{
		"HypervigilExporterDown", "HypervigilReceiverDown", "HypervigilNoLeader", "HypervigilProbesLost",
		"HypervigilNotificationsDropped", "HypervigilAlertmanagerFailing", "HypervigilServiceUnknown",
	}
	for key, text := range annotations() {
		name, _, _ := strings.Cut(key, " ")
		urgent := strings.HasSuffix(key, " description") && strings.HasPrefix(text, "Act now")
		if urgent && nextCommand.MatchString(text) == slices.Contains(beginsWithALog, name) {
			t.Errorf("%s needs a command, or has one and is listed as an exception: %s", key, text)
		}
	}
}
