package ctl

import (
	"context"
	"io"
	"os"

	"github.com/alecthomas/kingpin/v2"
	"github.com/prometheus/common/version"
)

// The groups of the first screen of --help.
const (
	startHere = "Start here"
	onCall    = "On call"
	setUp     = "Set up"
	advanced  = "Advanced"
)

// Topic is one line of the first screen of --help: commands that belong together.
type Topic struct {
	Group, Summary string
	// Commands are the top-level commands. Each command that can be run has its examples in HelpLong, one a line, without the program's name.
	Commands []*kingpin.CmdModel
}

// commandLine has all commands of a program, and what they share.
type commandLine struct {
	program Program
	app     *kingpin.Application
	topics  []Topic
	run     map[string]func() error // by full name

	typed          map[string]string // the flags on the command line
	configFile     string            // the hypervigil.yml that the command reads
	receiver       *connection
	format         *format
	stdin          io.Reader
	stdout, stderr io.Writer
}

// commandLine defines the commands. A new one is a file with a method that adds it and its examples, and one line in the list below.
func (p Program) commandLine(ctx context.Context, receiver *connection, stdout, stderr io.Writer) *commandLine {
	app := kingpin.New(p.Name, p.Help).Version(version.Print(p.Name)).UsageWriter(stdout).ErrorWriter(stderr)
	app.HelpFlag.Short('h')
	l := &commandLine{
		program:  p,
		app:      app,
		run:      map[string]func() error{},
		receiver: receiver,
		format:   newFormat(app),
		stdin:    os.Stdin,
	}
	l.stdout = suggesting{stdout, l.installation}
	l.stderr = suggesting{stderr, l.installation}
	l.topic(startHere, "Find what is wrong, before any setup", func() { l.addCheckup(ctx) })
	l.topic(startHere, "Monitor and recover", l.addServe)
	l.topic(startHere, "Check the setup, after each change", func() { l.addPreflight(ctx) })
	l.topic(onCall, "Show whether anything needs you", func() {
		l.addStatus(ctx)
		l.addReadings(ctx)
	})
	l.topic(onCall, "Show what happened, and why", func() { l.addIncidents(ctx) })
	l.topic(onCall, "Show what to do about an alert", l.addRunbook)
	l.topic(onCall, "Respond to an incident", func() { l.addResponses(ctx) })
	l.topic(onCall, "Act in Hypervigil's place", func() { l.addManualControl(ctx) })
	l.topic(onCall, "Do planned work: no action, no page", func() { l.addMaintenance(ctx) })
	l.topic(onCall, "Stop automatic recovery for a time", func() { l.addPauses(ctx) })
	l.topic(onCall, "Mute alerts for a time", func() { l.addSilences(ctx) })
	l.topic(onCall, "Review a month's outages and actions", func() { l.addReport(ctx) })
	l.topic(setUp, "Write or update hypervigil.yml", func() { l.addDiscover(ctx) })
	l.topic(setUp, "Check hypervigil.yml, and apply it", func() {
		l.addConfig()
		l.addReload(ctx)
	})
	l.topic(setUp, "Write permission scripts, Prometheus' files", l.addGenerate)
	l.topic(setUp, "Share the console, and add approvers", func() {
		l.addConsole(ctx)
		l.addToken()
	})
	l.topic(setUp, "Send a test message", func() { l.addNotify(ctx) })
	l.topic(setUp, "Complete commands with the Tab key", l.addCompletion)
	l.topic(advanced, "Measure a recovery on your machines", func() { l.addDrill(ctx) })
	l.topic(advanced, "Try another policy on past events", func() { l.addReplay(ctx) })
	l.topic(advanced, "Export or verify the audit log", func() { l.addAudit(ctx) })
	l.topic(advanced, "Separate programs: show or change leader", func() { l.addLeader(ctx) })
	l.topic(advanced, "Separate programs: move ledger to etcd", func() { l.addLedger(ctx) })
	l.addEarlierNames(ctx)
	return l
}

// topic calls add, and lists the commands that it adds in one line of --help.
func (l *commandLine) topic(group, summary string, add func()) {
	before := 0
	for _, t := range l.topics {
		before += len(t.Commands)
	}
	add()
	if added := l.app.Model().Commands[before:]; len(added) > 0 {
		l.topics = append(l.topics, Topic{Group: group, Summary: summary, Commands: added})
	}
}

// withReceiver registers the function that runs a command. That function gets a client of the receiver.
func (l *commandLine) withReceiver(cmd *kingpin.CmdClause, do func(*api) error) {
	l.run[cmd.FullCommand()] = func() error {
		a, err := l.receiver.client()
		if err != nil {
			return err
		}
		return do(a)
	}
}

// asOperator is like withReceiver, but the client also sends the operator's token. It is for commands that require one of
// receiver.approvers, or that record which approver ran them. It also adds the flags for the connection and the token.
func (l *commandLine) asOperator(cmd *kingpin.CmdClause, do func(*api) error) {
	l.receiver.flags(cmd)
	tokenFile := cmd.Flag("token-file", "File with your personal token (see receiver.approvers). Default: approval_token_file in the "+
		"connection file. Not needed if you authenticate with a client certificate.").String()
	l.run[cmd.FullCommand()] = func() error {
		token, err := l.receiver.token(*tokenFile)
		if err != nil {
			return err
		}
		a, err := l.receiver.client()
		if err != nil {
			return err
		}
		if token != "" {
			a.header.Set(approvalHeader, token)
		}
		return do(a)
	}
}

// Topics lists the program's commands as --help does.
func (p Program) Topics(ctx context.Context) []Topic {
	return p.commandLine(ctx, &connection{}, io.Discard, io.Discard).topics
}
