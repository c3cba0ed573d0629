package permissions

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"unicode"

	"github.com/hypervigil/hypervigil/docs"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

const windowsHead = `# Gives Hypervigil's accounts their permissions on all machines that the end of this file lists.
# Run it once, as an administrator of these machines. Try -WhatIf first. In a workgroup, run it on each machine with -Here.
[CmdletBinding(SupportsShouldProcess)]
param([switch] $Here, [switch] $RemoteAdministrators)
$options = @{ Here = $Here; RemoteAdministrators = $RemoteAdministrators }
$problems = @()
$prepared = $false
$notListed = $null
$permissions = {
`

// A call that fails must not keep the later ones from running, so the script fails only at its end.
// With -Here, it is enough that one call lists this machine.
const (
	windowsTry = "try {\n%s$prepared = $true\n} catch [System.Collections.Generic.KeyNotFoundException] { $notListed = \"$_\" }\n" +
		"catch { $problems += \"$_\" }\n"
	windowsTail = "\nif ($problems) { throw ($problems -join ' ') }\nif ($notListed -and -not $prepared) { throw $notListed }\n"
)

// windowsScript is permissions.ps1 with a call for each group of machines that share their accounts.
func windowsScript(c *config.Config, own Accounts) (Script, error) {
	text := windowsHead + docs.WindowsPermissions + "}\n"
	for _, cl := range c.Clusters {
		text += "\n# " + display.Line(cl.Name) + "\n"
		for _, group := range machinesOf(cl) {
			call, err := windowsCall(c, group, own)
			if err != nil {
				return Script{}, fmt.Errorf("%s: %w", cl.Name, err)
			}
			text += fmt.Sprintf(windowsTry, call)
		}
	}
	text += windowsTail
	// Without a byte order mark, Windows PowerShell reads a file in the code page of the system ("about_Character_Encoding").
	if strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }) {
		text = "\ufeff" + text
	}
	return Script{Name: "hypervigil-permissions.ps1", Text: text}, nil
}

// machines are nodes and guests that one call of the script prepares. The accounts are names of credentials.
type machines struct {
	reader, nodeOperator, guestOperator string
	nodesParameter                      string
	nodes, guests, services             []string
}

var nodesParameters = config.ByLayer[string]{Cluster: "Nodes", Host: "Hosts", Windows: "Hosts"}

// machinesOf groups the machines of a cluster, so that no account gets rights where Hypervigil does not use it. The nodes come first.
func machinesOf(cl *config.Cluster) []*machines {
	hosts := &machines{nodesParameter: nodesParameters.For(cl.RunsOn)}
	for _, n := range cl.Nodes {
		hosts.reader = cl.Accounts(n).Reader
		hosts.nodeOperator = cl.Accounts(n).Operator
		hosts.nodes = appendNew(hosts.nodes, computer(n.Addresses, n.Name))
	}
	groups := []*machines{hosts}
	byAccounts := map[config.Accounts]*machines{}
	usual := cl.Accounts(config.Guest{})
	if usual.Reader == hosts.reader {
		hosts.guestOperator = usual.Operator
		byAccounts[usual] = hosts
	}
	for _, vm := range cl.VirtualMachines {
		if vm.Guest.Address == "" { // Hypervigil does not log in to it
			continue
		}
		accounts := cl.Accounts(vm.Guest)
		group := byAccounts[accounts]
		if group == nil {
			group = &machines{reader: accounts.Reader, guestOperator: accounts.Operator}
			byAccounts[accounts] = group
			groups = append(groups, group)
		}
		group.guests = appendNew(group.guests, computer([]string{vm.Guest.Address}, vm.Name))
		for _, s := range vm.Services {
			group.services = appendNew(group.services, s.Name)
		}
	}
	return slices.DeleteFunc(groups, func(m *machines) bool { return len(m.nodes)+len(m.guests) == 0 })
}

func windowsCall(c *config.Config, m *machines, own Accounts) (string, error) {
	reader, err := account(c, m.reader, own.Reader)
	if err != nil {
		return "", err
	}
	nodeOperator, errNodes := operator(c, m.nodeOperator, reader, own)
	guestOperator, errGuests := operator(c, m.guestOperator, reader, own)
	if err := errors.Join(errNodes, errGuests); err != nil {
		return "", err
	}
	return "& $permissions @options -Account " + display.PowerShell(reader) +
		parameter("OperatorAccount", appendNew(nil, nodeOperator)) + parameter("GuestOperatorAccount", appendNew(nil, guestOperator)) +
		parameter(m.nodesParameter, m.nodes) + parameter("Guests", m.guests) + parameter("ServiceName", m.services) + "\n", nil
}

// computer returns the first host name among the addresses, or else the machine's name. PowerShell remoting logs in with Kerberos, which
// takes no IP address ("about_Remote_Troubleshooting"). localhost would give the rights on whichever machine runs the script.
func computer(addresses []string, name string) string {
	for _, host := range addresses {
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		if net.ParseIP(strings.Trim(host, "[]")) == nil && !strings.EqualFold(host, "localhost") {
			return host
		}
	}
	return name
}

// parameter returns a parameter on a line of its own, or nothing if it has no values.
func parameter(name string, values []string) string {
	if len(values) == 0 {
		return ""
	}
	quoted := make([]string, len(values))
	for n, v := range values {
		quoted[n] = display.PowerShell(v)
	}
	return " `\n    -" + name + " " + strings.Join(quoted, ", ")
}
