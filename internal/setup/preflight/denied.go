package preflight

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// Each right that an account needs to read has a finding of its own, with the command that gives it.

// rightsReader is a host or guest.
type rightsReader interface {
	Rights(ctx context.Context, namespace string) (wmi.Rights, error)
}

// noteFailureIn notes why a machine did not answer a question in a WMI namespace.
func (c *checks) noteFailureIn(ctx context.Context, m machine, w rightsReader, namespace string, err error, expiry time.Time) {
	if wmi.Reason(err) != dial.Permission {
		c.noteFailure(m, err, expiry)
		return
	}
	// Three rights can be missing: to use WinRM, to open the namespace, and to access the cluster. Any account that may open the namespace
	// can ask for its rights, so that question tells the last two apart.
	_, openErr := w.Rights(ctx, namespace)
	at := Location{Name: m.location, Detail: detail(err)}
	winRMErr, _ := errors.AsType[*wsman.Error](err)
	hasFault := winRMErr != nil && winRMErr.Fault != nil
	switch {
	case hasFault && winRMErr.Fault.Code == accessDenied:
		c.found.add(m.forAccount(m.noWinRM()), at, m.Name)
	case wmi.Reason(openErr) == dial.Permission:
		c.found.add(m.forAccount(m.noNamespace(namespace)), at, m.Name)
	case openErr == nil && namespace == wmi.NamespaceCluster:
		c.found.add(m.forAccount(m.noClusterAccess()), at, m.cluster.Name)
	default:
		c.noteFailure(m, err, expiry)
	}
}

// accessDenied is WinRM's own answer to an account that may not use it. The codes of WMI are others (diyan/pywinrm#336).
const accessDenied = 5

func (m machine) noWinRM() cause {
	c := m.lacksRight("may not use WinRM on a " + m.noun())
	if m.role == roleNode {
		c.fix = c.fix.Say(m.words().onOneHost)
	}
	return c
}

func (m machine) noNamespace(namespace string) cause {
	return m.lacksRight("may not read the WMI namespace " + namespace + " on a " + m.noun())
}

func (m machine) noServices() cause {
	return m.lacksRight("may not list the Windows services of a " + m.noun())
}

// lacksRight is the cause if the account lacks a right that permissions.ps1 gives. what continues the sentence "The account NAME".
func (m machine) lacksRight(what string) cause {
	return cause{Error, checkPermission, "The account " + m.credential.Username + " " + what + ".", notMonitored, m.permissions()}
}

// needsOperatorRights reports whether a fix should give the account the rights for recovery actions. The reader never gets them.
func (m machine) needsOperatorRights() bool {
	return m.operates && m.credential.Name != m.reader
}

// permissions is the command that gives the account what it needs on a machine. An account that runs actions needs more than a reader.
func (m machine) permissions(options ...string) finding.Fix {
	kind := m.words().scriptForGuest
	if m.role == roleNode {
		kind = m.words().scriptForHost
	}
	command := display.Docs + "windows/permissions.ps1 -Account " + display.PowerShell(m.credential.Username) + " " + kind
	if m.needsOperatorRights() {
		command += " -Operator"
	}
	return finding.Say(asAdmin).Run(strings.Join(append([]string{command}, options...), " "))
}

func (m machine) noClusterAccess() cause {
	access := " -ReadOnly"
	if m.needsOperatorRights() {
		access = " -Full"
	}
	return cause{
		Error, checkPermission, "The account " + m.credential.Username + " has no access to the cluster.", notMonitored,
		onNode("Grant-ClusterAccess -User " + display.PowerShell(m.credential.Username) + access),
	}
}

// noVMsVisible is the cause if Hyper-V shows no VM. It answers an account without permission with an empty list, not with an error.
func (m machine) noVMsVisible() cause {
	return cause{
		Error, checkPermission, "Hyper-V shows no VM to the account " + m.credential.Username + ".",
		"Hypervigil cannot see whether a VM runs and responds, and recovers none of them.",
		finding.Say("Add the account to Hyper-V Administrators. " + asAdmin).
			Run("Add-LocalGroupMember -SID S-1-5-32-578 -Member " + display.PowerShell(m.credential.Username)),
	}
}

const unknownState = "Hypervigil cannot see whether SQL Server was stopped or has crashed, and does not restart it."

// noService says why a guest does not show the service of an instance. Its registry lists the instances to accounts that may not read their
// services.
func (m machine) noService(instance string, installed []wmi.SQLServer, err error) cause {
	if err != nil {
		return cause{
			Error, checkPermission, "The machine shows no Windows service of this instance to the account " + m.credential.Username + ".",
			unknownState,
			finding.Say("The account lacks permissions, unless the instance has another name.").And(m.permissions()),
		}
	}
	var names []string
	for _, s := range installed {
		if strings.EqualFold(s.Instance, instance) {
			return cause{
				Error, checkPermission, "The account " + m.credential.Username + " may not read the Windows service of SQL Server.", unknownState,
				m.permissions(),
			}
		}
		names = append(names, s.Instance)
	}
	there := "It has no SQL Server."
	if len(names) > 0 {
		there = "It has " + shortList(names) + "."
	}
	return cause{
		Error, checkName, "The machine has no SQL Server instance with this name.", unknownState,
		finding.Configured("Correct the instance's name in hypervigil.yml.").And(finding.Say(there)),
	}
}

const noRecovery = "Hypervigil does not know whether Windows restarts SQL Server itself, and does not restart one that hangs."

// noRegistry says why an account cannot read a key below HKEY_LOCAL_MACHINE. A method of WMI reads the key, so a fault of WinRM means
// that the account may not call the method.
func (m machine) noRegistry(key string, err error) cause {
	refused, ok := errors.AsType[*wsman.Error](err)
	if ok && refused.Fault != nil {
		c := m.lacksRight("may not execute methods in the WMI namespace " + wmi.NamespaceWindows +
			" on a " + m.noun() + ", which read the registry")
		c.impact = noRecovery
		return c
	}
	return cause{
		Error, checkPermission, "The account " + m.credential.Username + ` may not read the registry key HKLM\` + key + ".", noRecovery,
		finding.Say(asAdmin).
			Run("$key = " + display.PowerShell(`HKLM:\`+key)).
			Run("$rights = Get-Acl -Path $key").
			Run("$rights.AddAccessRule([Security.AccessControl.RegistryAccessRule]::new(" +
				display.PowerShell(m.credential.Username) + ", 'ReadKey', 'ContainerInherit', 'None', 'Allow'))").
			Run("Set-Acl -Path $key -AclObject $rights"),
	}
}

// grant is a permission of docs/sql/permissions.sql.
type grant struct {
	name   string // in a sentence
	test   string // is 1 if the login has it (learn.microsoft.com, "HAS_PERMS_BY_NAME")
	give   string // a statement without the login
	inMSDB bool   // it is given in the database msdb, where the login needs a user
	impact string
}

// grants lists the permissions. Only the first one matters for recovery.
func grants() []grant {
	server := func(name, impact string) grant {
		return grant{name: name, test: "HAS_PERMS_BY_NAME(NULL, NULL, N'" + name + "')", give: "GRANT " + name, impact: impact}
	}
	table := func(name, impact string) grant {
		return grant{
			name:   "SELECT on msdb.dbo." + name,
			test:   "HAS_PERMS_BY_NAME(N'msdb.dbo." + name + "', N'OBJECT', N'SELECT')",
			give:   "GRANT SELECT ON dbo." + name,
			inMSDB: true,
			impact: impact,
		}
	}
	const jobs = "Failed and overlong jobs are missing in the metrics."
	return []grant{
		server("VIEW SERVER STATE", "Hypervigil does not know what a hung SQL Server still does, and does not restart it by itself."),
		server("VIEW ANY DEFINITION", "Files, availability groups and offline databases are missing in the metrics."),
		server("CONNECT ANY DATABASE", "How full the files of databases are is missing in the metrics."),
		table("backupset", "The time of the last backups is missing in the metrics."),
		table("sysjobs", jobs), table("syscategories", jobs), table("sysjobservers", jobs), table("sysjobactivity", jobs),
	}
}

// noGrants says which permissions a login lacks.
func noGrants(login *config.Credential, missing []grant) cause {
	var names, impacts, statements []string
	name := "[" + strings.ReplaceAll(login.Username, "]", "]]") + "]"
	c := cause{severity: Warning, check: checkPermission}
	for _, g := range missing {
		names = append(names, g.name)
		neededForRecovery := g.name == grants()[0].name
		if neededForRecovery {
			c.severity = Error
		}
		repeatsImpact := len(impacts) > 0 && impacts[len(impacts)-1] == g.impact
		if !repeatsImpact {
			impacts = append(impacts, g.impact)
		}
		if g.inMSDB && !slices.Contains(statements, "USE msdb") {
			statements = append(statements, "USE msdb",
				"IF DATABASE_PRINCIPAL_ID(N'"+strings.ReplaceAll(login.Username, "'", "''")+"') IS NULL CREATE USER "+name+" FOR LOGIN "+name)
		}
		statements = append(statements, g.give+" TO "+name)
	}
	noun := " lacks the permission "
	if len(names) > 1 {
		noun = " lacks the permissions "
	}
	c.problem = "The login " + login.Username + noun + strings.Join(names, ", ") + "."
	c.impact = strings.Join(impacts, " ")
	c.fix = finding.Say("Run " + display.Docs + "sql/permissions.sql, which grants all permissions. To grant only what is missing, " +
		"run in SQL Server:").Run(statements...)
	return c
}
