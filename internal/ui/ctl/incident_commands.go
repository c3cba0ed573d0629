package ctl

import (
	"context"
	"errors"
)

// incidentHelp describes how an incident is named on the command line.
const incidentHelp = "Incident: its ID, or any part of the ID that no other incident has."

// addIncidents adds the commands that show incidents.
func (l *commandLine) addIncidents(ctx context.Context) {
	l.addIncidentList(ctx)
	l.addExplain(ctx)
	l.addEvidence(ctx)
}

func (l *commandLine) addIncidentList(ctx context.Context) {
	list := l.receiver.flags(l.app.Command("incidents", "List all incidents, the open ones first, "+
		"or show one with its commands and its timeline."))
	l.format.flag(list)
	id := list.Arg("id", incidentHelp).HintAction(l.receiver.incidentHints(ctx)).String()
	watch := list.Flag("watch", "Keep running: update the list in place on a terminal, and print each change as a line otherwise.").
		Bool()
	examples(list, "incidents", "incidents --watch")
	l.withReceiver(list, func(a *api) error {
		switch {
		case *watch && (*id != "" || l.format.json):
			return errors.New("--watch shows the open incidents as text; leave out the ID and the format")
		case *watch:
			return a.watch(ctx, l.stdout, watchEvery)
		case *id == "":
			return a.list(ctx, l.stdout, l.format.json)
		}
		return a.show(ctx, l.stdout, *id, l.format.json, writeIncident)
	})
}

func (l *commandLine) addExplain(ctx context.Context) {
	explain := l.receiver.flags(l.app.Command("explain", "Show what is wrong, what Hypervigil does about it and why, and what you can do. "+
		"For a VM, show its firing alerts and open incidents, and whether Hypervigil could recover it now."))
	l.format.flag(explain)
	which := explain.Arg("id", "Machine, host, cluster or group, by its name. Or an incident: "+
		"its ID, or any part of the ID that no other incident has.").
		HintAction(l.receiver.vmHints(ctx)).Required().String()
	all := explain.Flag("all", "List the safety checks that passed as well.").Bool()
	examples(explain, "explain SQL01", "explain HV2")
	l.withReceiver(explain, func(a *api) error {
		return a.explain(ctx, l.stdout, *which, l.format.json, detail(*all))
	})
}

func (l *commandLine) addEvidence(ctx context.Context) {
	evidence := l.receiver.flags(l.app.Command("evidence", "Show the diagnostics that were saved before Hypervigil restarted a running "+
		"SQL Server or VM: SQL Server's health, waits and open transactions, the host's virtual disks, and event logs."))
	l.format.flag(evidence)
	id := evidence.Arg("id", incidentHelp).HintAction(l.receiver.incidentHints(ctx)).Required().String()
	examples(evidence, "evidence INCIDENT")
	l.withReceiver(evidence, func(a *api) error {
		return a.evidence(ctx, l.stdout, *id, l.format.json)
	})
}

// addResponses adds the commands by which an operator responds to an incident.
func (l *commandLine) addResponses(ctx context.Context) {
	l.addAck(ctx)
	l.addAllow(ctx)
	l.addApprove(ctx)
	l.addRetry(ctx)
}

func (l *commandLine) addAck(ctx context.Context) {
	ack := l.app.Command("ack", "Acknowledge an incident, so that others see that you work on it. Hypervigil continues. After a failed "+
		"action, this also allows automatic recovery of the VM or the service again, unless you pass --note.")
	examples(ack, `ack INCIDENT --note "I am on it"`)
	id := ack.Arg("id", incidentHelp).HintAction(l.receiver.incidentHints(ctx)).Required().String()
	by := ack.Flag("by", "Your name.").Default(userName()).String()
	note := ack.Flag("note", "Note for your colleagues, which explain and the console show.").String()
	l.asOperator(ack, func(a *api) error {
		if *by == "" {
			return errors.New("pass your name with --by; the environment variable USER is not set")
		}
		return a.ack(ctx, l.stdout, *id, *by, *note)
	})
}

func (l *commandLine) addAllow(ctx context.Context) {
	allow := l.app.Command("allow", "Allow automatic recovery of a VM or a service again after a failed action. Check it first.")
	examples(allow, "allow INCIDENT")
	id := allow.Arg("id", incidentHelp).HintAction(l.receiver.incidentHints(ctx)).Required().String()
	by := allow.Flag("by", "Your name.").Default(userName()).String()
	l.asOperator(allow, func(a *api) error {
		if *by == "" {
			return errors.New("pass your name with --by; the environment variable USER is not set")
		}
		return a.allow(ctx, l.stdout, *id, *by)
	})
}

func (l *commandLine) addApprove(ctx context.Context) {
	approve := l.app.Command("approve", "Approve a proposed recovery action once. Hypervigil repeats all safety checks before it acts.")
	examples(approve, "approve INCIDENT --plan 3f9a61c2")
	id := approve.Arg("id", incidentHelp).HintAction(l.receiver.incidentHints(ctx)).Required().String()
	plan := approve.Flag("plan", "Hash of the plan, or its first 8 or more digits, as shown by explain. Only this plan is approved.").
		Required().String()
	l.asOperator(approve, func(a *api) error { return a.approve(ctx, l.stdout, *id, *plan) })
}
