package discover

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// Service is a Windows service other than SQL Server that users may need.
type Service struct {
	Name string
	// Problem says why it is not proposed; nil if it runs and starts automatically.
	Problem *Problem
}

// kind is a product that runs as a Windows service.
type kind struct {
	name *regexp.Regexp
	text string
	// companion is true if the product comes with SQL Server. Of any other service, only an administrator knows whether users need it.
	companion bool
}

// kinds are the services that discover proposes. A guest runs about a hundred others, of which most belong to Windows or to agents. The
// names of the companions are from learn.microsoft.com, "Configure Windows service accounts and permissions".
var kinds = func() []kind {
	named := func(pattern string) *regexp.Regexp { return regexp.MustCompile(`^(?i:` + pattern + `)$`) }
	const instance, version = `\$[\p{L}\p{N}_$#]{1,16}`, `[\w.-]{0,40}`
	return []kind{
		{name: named(`SQLSERVERAGENT|SQLAgent` + instance), text: agentText, companion: true},
		{
			name: named(`SQLServerReportingServices|PowerBIReportServer|ReportServer(` + instance + `)?`),
			text: "Reporting Services", companion: true,
		},
		{name: named(`MSSQLServerOLAPService|MSOLAP` + instance), text: "Analysis Services", companion: true},
		{name: named(`MsDtsServer\d{3}`), text: "Integration Services", companion: true},
		{name: named(`W3SVC`), text: "IIS"},
		{name: named(`ftpsvc`), text: "FTP server of IIS"},
		{name: named(`MSMQ`), text: "Message Queuing"},
		{name: named(`WsusService`), text: "Windows Server Update Services"},
		{name: named(`Apache\d` + version + `|Tomcat\d{1,2}|nginx`), text: "web server"},
		{name: named(`MySQL\d{0,3}|MariaDB|postgresql` + version + `|MongoDB`), text: "database server"},
		{name: named(`RabbitMQ`), text: "message broker"},
	}
}()

const agentText = "SQL Server Agent"

// kindOf finds the product of a service; false if it is none that discover proposes.
func kindOf(name string) (kind, bool) {
	n := slices.IndexFunc(kinds, func(k kind) bool { return k.name.MatchString(name) })
	if n < 0 {
		return kind{}, false
	}
	return kinds[n], true
}

// readServices reads the names of all services of a guest, and finds those that users may need. If the registry cannot be read, there are
// none: the SQL Servers are still known.
func readServices(ctx context.Context, g verifiedGuest) (installed []string, found []Service) {
	installed, _ = g.ServiceNames(ctx)
	var names []string
	for _, name := range installed {
		if _, ok := kindOf(name); ok && !hasName(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return installed, nil
	}
	slices.Sort(names)
	states, err := g.Services(ctx, names)
	clusterProblem := guestClusterProblem(ctx, g)
	for _, name := range names {
		n := slices.IndexFunc(states, func(s wmi.Service) bool { return strings.EqualFold(s.Name, name) })
		if n < 0 {
			found = append(found, Service{Name: name, Problem: cmp.Or(clusterProblem, unreadServiceProblem(err, g.address))})
			continue
		}
		inUse := states[n].State == wmi.ServiceRunning && states[n].StartMode == "Auto"
		if inUse {
			found = append(found, Service{Name: name, Problem: clusterProblem})
		}
	}
	return installed, found
}

// unreadServiceProblem says why the state of an installed service is unknown. err is that of the query. If it is nil, the service was
// missing from the answer, which is taken for a missing permission.
func unreadServiceProblem(err error, address string) *Problem {
	if err != nil && wmi.Reason(err) != dial.Permission {
		return problemOf(err, "Guest", address)
	}
	return asAdministrator("the reader's account may not read these services",
		display.Docs+"windows/permissions.ps1 -Account ACCOUNT -Role Guest -ServiceName NAME")
}

// guestClusterProblem says why Hypervigil must leave the services of a guest to a cluster of guests; nil if the guest is no node of one.
func guestClusterProblem(ctx context.Context, g verifiedGuest) *Problem {
	switch node, err := g.ClusterNode(ctx); {
	case err != nil:
		return problemOf(err, "Guest", g.address)
	case node:
		return because("their machines are nodes of a failover cluster, which may start and stop these services itself", "")
	}
	return nil
}

// hasName reports whether a list has a name. Windows ignores their case.
func hasName(names []string, name string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return strings.EqualFold(n, name) })
}

// proposal is a service as a line of the file.
type proposal struct {
	name, text string
	monitored  bool // otherwise the line is a comment
}

// line writes the entry.
func (p proposal) line(indent string) string {
	if !p.monitored {
		indent += "# "
	}
	return fmt.Sprintf("%s- {name: %s}   # %s\n", indent, scalar(p.name), p.text)
}

// anyMonitored reports whether any service is more than a comment.
func anyMonitored(list []proposal) bool {
	return slices.ContainsFunc(list, func(p proposal) bool { return p.monitored })
}

// propose lists the services of a VM, those that are monitored first. instances are its monitored SQL Servers, and listed the services
// that the file has already. What cannot be monitored is added to e.left.
func (e *entries) propose(vm VM, instances, listed []string) []proposal {
	var agents []string
	for _, instance := range instances {
		agents = append(agents, (&config.SQLServer{Instance: instance}).AgentServiceName())
	}
	var companions, suggestions []proposal
	for _, s := range vm.Services {
		k, known := kindOf(s.Name)
		// Starting an Agent also starts its SQL Server, so an Agent is only monitored together with its SQL Server.
		agentWithoutServer := k.text == agentText && !hasName(agents, s.Name)
		switch {
		case !known, hasName(listed, s.Name): // nothing to propose
		case hasName(instances, s.Name): // a VM's instances and services need different names
		case s.Problem != nil:
			e.leaveOutService(vm.Name, s.Name, s.Problem)
		case k.companion && !agentWithoutServer:
			companions = append(companions, proposal{name: s.Name, text: k.text, monitored: true})
		case k.companion:
			e.leaveOutService(vm.Name, s.Name, because("the SQL Servers of these Agents are not monitored", ""))
		default:
			text := k.text + "; with check: URL or tcp://host:port, a hang is noticed too"
			suggestions = append(suggestions, proposal{name: s.Name, text: text})
		}
	}
	return append(companions, suggestions...)
}

// servicesField writes the field services of a VM; empty if there is nothing to propose.
func servicesField(indent string, list []proposal) string {
	if len(list) == 0 {
		return ""
	}
	text := indent + "services:\n"
	for _, p := range list {
		text += p.line(indent + "  ")
	}
	return text
}
