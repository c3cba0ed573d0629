package ctl

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// pluginStatus is the exit status of a Nagios plugin ("Monitoring Plugins Development Guidelines"). As an error, it says that the plugin's
// line is printed already.
type pluginStatus int

const (
	pluginOK pluginStatus = iota
	pluginWarning
	pluginCritical
	pluginUnknown
)

func (s pluginStatus) Error() string { return [...]string{"OK", "WARNING", "CRITICAL", "UNKNOWN"}[s] }

// wantsNagios reports whether a command line has --output nagios. It searches the arguments itself, because the parser stops at the first
// error and may not reach the flag. Such an error must exit as UNKNOWN: our exit status for it would mean "critical" to Nagios.
func wantsNagios(args []string) bool {
	line := " " + strings.Join(args, " ") + " "
	spellings := []string{" --output nagios ", " --output=nagios ", " -o nagios ", " -onagios "}
	return slices.ContainsFunc(spellings, func(flag string) bool { return strings.Contains(line, flag) })
}

// maxPluginText keeps the line within the 1,024 bytes that NRPE 2 transports.
const maxPluginText = 800

// print writes the one line of a plugin, and returns the status. A bar separates the text from the performance data.
func (s pluginStatus) print(w io.Writer, text, data string) pluginStatus {
	oneLine := strings.Join(strings.Fields(text), " ")
	text = display.Line(strings.ReplaceAll(oneLine, "|", "/"))
	line := "HYPERVIGIL " + s.Error() + " - " + display.Cut(text, maxPluginText)
	if data != "" {
		line += " | " + data
	}
	if _, err := fmt.Fprintln(w, line); err != nil {
		return pluginUnknown
	}
	return s
}

// nagiosStatus is "status --output nagios". A receiver that does not answer is critical, because nothing is recovered without it.
func nagiosStatus(ctx context.Context, w io.Writer, a *api) pluginStatus {
	var o overview.Overview
	if _, err := a.get(ctx, &o, "overview"); err != nil {
		return pluginCritical.print(w, err.Error(), "")
	}
	text := dotted(o.Headline.Title)
	if len(o.Causes) > 0 {
		text += " " + dotted(o.Causes[0].Title)
	}
	if o.Headline.Text != "" && pluginStatusOf(o) != pluginOK {
		text += " " + dotted(o.Headline.Text)
	}
	text = withoutRepeats(text)
	for _, f := range o.Hypervigil.ChannelFaults {
		if !f.InHeadline {
			text += " " + dotted(f.Title()) + " " + f.Text()
		}
	}
	performanceData := fmt.Sprintf("%s %s open_faults=%d;;;0",
		healthyCount("sql_servers_healthy", o.SQLServers), healthyCount("services_healthy", o.Services), len(o.Causes)+o.MoreCauses)
	return pluginStatusOf(o).print(w, text, performanceData)
}

// withoutRepeats leaves out each sentence that the text has had already. A headline's title and its text can both name the first cause.
func withoutRepeats(text string) string {
	var sentences []string
	for sentence := range strings.SplitAfterSeq(text+" ", ". ") {
		if !slices.Contains(sentences, sentence) {
			sentences = append(sentences, sentence)
		}
	}
	return strings.TrimSpace(strings.Join(sentences, ""))
}

// healthyCount formats one item of performance data, as label=value;warning;critical;minimum;maximum. It sets no thresholds.
func healthyCount(label string, c overview.Count) string {
	return fmt.Sprintf("%s=%d;;;0;%d", label, c.States[overview.Healthy], c.Total)
}

func pluginStatusOf(o overview.Overview) pluginStatus {
	if o.Headline.NeedsOperator {
		return pluginCritical
	}
	calm := []overview.State{overview.Healthy, overview.Healed, overview.Done, overview.Stopped}
	if o.AllHealthy() && slices.Contains(calm, o.Headline.State) && !o.Hypervigil.Starting {
		return pluginOK
	}
	return pluginWarning
}
