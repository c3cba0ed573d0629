package receiver

import (
	"context"
	"maps"

	"github.com/hypervigil/hypervigil/docs"
	"github.com/hypervigil/hypervigil/internal/alerting/alertmanager"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// installation returns what the receiver's links and commands depend on, except for the approvers.
func (o Options) installation() installation.Installation {
	site := installation.OfProcess(o.ConfigFile)
	if o.Standalone != nil {
		site.Program = "hypervigil"
	}
	site.Receiver = o.CommandURL
	site.Console = o.URL
	return site
}

// post sends the receiver's own alerts and notices to Alertmanager, with links and commands that work for their readers.
func (r *Receiver) post(ctx context.Context, list []alertmanager.Notice) error {
	site := r.options.installation().WithApprovers(r.configuration())
	site.Console = r.consoleURL()
	fitted := make([]alertmanager.Notice, len(list))
	for n, notice := range list {
		fitted[n] = fitNotice(notice, site)
	}
	return r.gateway.post(ctx, fitted)
}

// fitNotice returns a notice without links that only this machine can follow, with the way to its runbook, and with fitted commands.
func fitNotice(notice alertmanager.Notice, site installation.Installation) alertmanager.Notice {
	annotations := map[string]string{}
	maps.Copy(annotations, notice.Annotations)
	alert := notice.Labels["alertname"]
	if site.ConsoleFor(alert) == "" {
		notice.URL = ""
		delete(annotations, installation.ConsoleURL)
	}
	if description, ok := annotations["description"]; ok {
		annotations["description"] = site.Fit(description)
	}
	delete(annotations, installation.RunbookURL) // an alert that began before a restart has the earlier one
	delete(annotations, installation.RunbookCommand)
	if _, ok := docs.Runbook(alert); ok {
		name, value := site.Runbook(alert)
		annotations[name] = value
	}
	notice.Annotations = annotations
	return notice
}
