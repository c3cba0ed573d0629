package preflight

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/servicecheck"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// checkService is the check of the Windows services other than SQL Server. Its findings say nothing about their VM or its SQL Servers.
const checkService = "service"

const serviceUnseen = "Hypervigil cannot see whether the service runs, and does not restart it."

// otherServices checks a guest's services other than SQL Server with one account.
func (c *checks) otherServices(ctx context.Context, m machine, g *wmi.Guest) {
	if len(m.otherServices) == 0 {
		return
	}
	var checking sync.WaitGroup
	defer checking.Wait()
	isReader := m.credential.Name == m.reader
	for _, s := range m.otherServices {
		location := Location{Name: m.location + "/" + s.Name}
		state, err := g.Service(ctx, s.Name)
		switch {
		case errors.Is(err, wmi.ErrNotFound):
			c.found.add(m.notShown(ctx, g, s.Name), location, m.Name)
			continue
		case wmi.Reason(err) == dial.Permission:
			c.found.add(m.mayNotRead(s.Name), Location{Name: location.Name, Detail: detail(err)}, m.Name)
			continue
		case err != nil:
			c.noteFailure(m, err, time.Time{})
			return
		case !isReader:
			continue // the remaining checks are for the reader account only
		}
		if state.State == wmi.ServiceRunning && s.Check != "" {
			checking.Go(func() { c.runServiceCheck(ctx, m, s, location) })
		} else {
			c.noteIfNotRunning(ctx, m, g, s.Name, state)
		}
		c.checkRecoveryReadable(ctx, m, g, s.Name)
	}
	if isReader {
		c.guestClusterNode(ctx, m, g)
	}
}

// noteIfNotRunning adds an error if a service has failed. If it does not run for another reason, it only counts as unchecked.
func (c *checks) noteIfNotRunning(ctx context.Context, m machine, g *wmi.Guest, service string, state wmi.Service) {
	location := Location{Name: m.location + "/" + service}
	stopCause := new(wmi.StopWatch).Cause(ctx, state, g) // may search the event logs of the guest
	switch {
	case stopCause == wmi.StopFailed:
		c.found.add(cause{
			Error, checkService, "A service does not run: it ended with an error, or its start failed.", "Its users cannot work.",
			finding.Say("See the System event log. Then start the service. " + asAdmin).
				Run("Start-Service -Name " + display.PowerShell(service)),
		}, location, m.Name)
	case state.State != wmi.ServiceRunning:
		c.found.skip(Unchecked{checkService, location.Name + ": the service is " + strings.ToLower(string(state.State)) +
			". Run preflight again when it runs."})
	}
}

// checkRecoveryReadable adds a finding if the account may not read the recovery actions of a service from the registry.
func (c *checks) checkRecoveryReadable(ctx context.Context, m machine, g *wmi.Guest, service string) {
	_, err := g.Recovery(ctx, service)
	if wmi.Reason(err) != dial.Permission {
		return
	}
	why := m.noRegistry(`SYSTEM\CurrentControlSet\Services\`+service, err)
	why.check = checkService
	why.impact = "Hypervigil does not know whether Windows restarts the service itself."
	c.found.add(why, Location{Name: m.location + "/" + service, Detail: detail(err)}, m.Name)
}

// guestClusterNode notes for each service if its guest is a node of a failover cluster, or if the account may not read that.
func (c *checks) guestClusterNode(ctx context.Context, m machine, g *wmi.Guest) {
	isNode, err := g.ClusterNode(ctx)
	for _, s := range m.otherServices {
		location := Location{Name: m.location + "/" + s.Name}
		switch {
		case isNode:
			c.found.add(guestCluster, location, m.Name)
		case wmi.Reason(err) == dial.Permission:
			why := m.lacksRight("may not read whether a " + m.noun() + " is a node of a failover cluster")
			why.check = checkService
			why.impact = "Hypervigil must know that before it restarts a service."
			c.found.add(why, location, m.Name)
		}
	}
}

var guestCluster = cause{
	Warning, checkService, "The machine of a service is a node of a failover cluster.",
	"That cluster may start and stop the service itself, so Hypervigil only reports its faults.",
	finding.Say("Nothing to do if a report is enough.").
		And(finding.Configured("Otherwise make the service a resource of that cluster, and remove it from hypervigil.yml.")),
}

// mayNotRead is the cause if an account lacks the rights for a service.
func (m machine) mayNotRead(service string) cause {
	c := m.lacksRight("may not read the Windows service " + service)
	c.check = checkService
	c.impact = serviceUnseen
	c.fix = m.permissions("-ServiceName", display.PowerShell(service))
	return c
}

// notShown says why a guest does not show a service. Its registry also lists those that the account may not read.
func (m machine) notShown(ctx context.Context, g *wmi.Guest, service string) cause {
	isWantedName := func(name string) bool { return strings.EqualFold(name, service) }
	installed, err := g.ServiceNames(ctx)
	if err != nil {
		c := m.mayNotRead(service)
		c.problem = "The machine shows no Windows service " + service + " to the account " + m.credential.Username + "."
		c.fix = finding.Say("The account lacks permissions, unless the service has another name.").And(c.fix)
		return c
	}
	if slices.ContainsFunc(installed, isWantedName) {
		return m.mayNotRead(service)
	}
	suggestions := display.Nearest(service, installed)
	titles, _ := g.DisplayNames(ctx) // after an error there are only fewer suggestions
	for _, t := range titles {
		// "SQL Server Agent" is the beginning of "SQL Server Agent (MSSQLSERVER)".
		if title, _, _ := strings.Cut(t.Display, " ("); isWantedName(t.Display) || isWantedName(title) {
			// A match of the display name is the best suggestion, so it comes first.
			others := slices.DeleteFunc(suggestions, func(name string) bool { return name == t.Service })
			suggestions = append([]string{t.Service}, others...)
		}
	}
	fix := finding.Configured("Correct its name in hypervigil.yml.").
		And(finding.Say("Use the column Name, not DisplayName, of this list on the machine:")).
		Run("Get-Service")
	if len(suggestions) > 0 {
		fix = finding.Configured("Correct its name in hypervigil.yml.").
			And(finding.Say("Did you mean " + oneLine(strings.Join(suggestions[:min(len(suggestions), 3)], " or ")) + "?"))
	}
	return cause{Error, checkService, "The machine has no Windows service " + service + ".", serviceUnseen, fix}
}

// runServiceCheck runs the check of a service that runs.
func (c *checks) runServiceCheck(ctx context.Context, m machine, s *config.Service, at Location) {
	trust, err := (config.TLS{CAFile: m.cluster.TLS.CAFile}).Client()
	if err != nil {
		return // WinRM has the same finding
	}
	timeout := c.config.CheckTimeout(s)
	checkCtx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	switch r := servicecheck.Try(checkCtx, c.clients.Names(), trust, *s); {
	case r.Up:
	case ctx.Err() != nil:
		c.found.skip(Unchecked{checkService, at.Name + ": no time was left for its check, because the machine answers slowly."})
	default:
		at.Detail = oneLine(r.Detail)
		c.found.add(checkCause(r, s, timeout), at, m.Name)
	}
}

// checkCause says what a failed check means.
func checkCause(r servicecheck.Result, s *config.Service, timeout time.Duration) cause {
	const (
		blind = "Hypervigil cannot see whether the service works, and notices only a crash."
		hangs = "Hypervigil takes this for a hang, and proposes or starts a restart if the policy allows it."
	)
	c := cause{Error, checkService, "", hangs, finding.Configured("If the service works, correct its check in hypervigil.yml.")}
	switch {
	case r.Reason == dial.DNS:
		c.problem = "The name in the check of a service cannot be resolved."
		c.impact = blind
		c.fix = unresolved.fix
	case r.Reason == dial.TLS:
		why := certificateOf{"a service", finding.Say("Give the service a new certificate.")}.
			rejected(errors.New(r.Detail), time.Time{})
		c.problem = why.problem
		c.impact = blind
		c.fix = why.fix
		if forAnotherName(r.Detail) { // tls.server_name is for WinRM and SQL Server
			c.fix = finding.Say("Use a name from the certificate in the check, or give the service a certificate with this name.")
		}
	case r.Status/100 == 5:
		c.problem = "A service runs, but its check returns a server error."
	case r.Status != 0:
		c.problem = "The check of a service returns a status other than 2xx."
		c.impact = "Hypervigil reports the service as failed, but does not restart it."
		c.fix = finding.Say(fmt.Sprintf("If this is the normal answer, as from a site with a login, add accept_status: [%d] to the service in "+
			"hypervigil.yml. Otherwise correct its check.", r.Status))
	case r.Reason == dial.QueryTimeout:
		c.problem = "A service accepts the connection of its check, but does not answer within " + display.Duration(timeout) + "."
		c.fix = finding.Configured("If the service works and is only slow, give it a longer timeout in hypervigil.yml, such as timeout: 10s.")
	case r.Reason == dial.Protocol:
		c.problem = "A service does not answer its check with HTTP."
	default:
		c.problem = "A service runs, but its check gets no connection."
		endpoint := s.Endpoint()
		port := endpoint[strings.LastIndex(endpoint, ":")+1:]
		c.fix = c.fix.And(finding.Say("Or open the port. " + asAdmin)).Run("New-NetFirewallRule -DisplayName " + display.PowerShell(s.Name) +
			" -Direction Inbound -Protocol TCP -LocalPort " + port + " -Action Allow")
	}
	return c
}
