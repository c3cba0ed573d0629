package preflight

import (
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/hypervigil/hypervigil/internal/clients"
	"github.com/hypervigil/hypervigil/internal/clients/auth/lockout"
	"github.com/hypervigil/hypervigil/internal/clients/dial"
	"github.com/hypervigil/hypervigil/internal/clients/sqlserver"
	"github.com/hypervigil/hypervigil/internal/clients/wmi"
	"github.com/hypervigil/hypervigil/internal/clients/wsman"
	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/finding"
)

// CheckClock is the check of the clocks, as findings name it.
const CheckClock = "clock"

// The other checks.
const (
	checkSecret      = "secret"
	checkName        = "name"
	checkConnection  = "connection"
	checkCertificate = "certificate"
	checkAccount     = "account"
	checkPermission  = "permission"
	checkCluster     = "cluster"
	checkRecovery    = "recovery"
	checkReadiness   = "readiness"
	checkAlerting    = "alerting"
)

// maxDetail bounds what is shown of an error, in bytes.
const maxDetail = 400

// detail is an error as a part of one line.
func detail(err error) string { return oneLine(lockout.Text(err)) }

const (
	notMonitored = "Hypervigil cannot monitor it, and cannot recover a SQL Server that depends on it."
	asAdmin      = "On each of them, as an administrator:"
	newListener  = "New-Item -Path WSMan:\\localhost\\Listener -Transport HTTPS -Address * -CertificateThumbPrint THUMBPRINT -Force"
	newFirewall  = "New-NetFirewallRule -DisplayName 'WinRM over HTTPS' -Direction Inbound -Protocol TCP -LocalPort "
	enableHTTP   = "Enable-PSRemoting -Force" // listener and firewall rule
)

var (
	// The rule of enableHTTP lets only the same subnet in on a public network (learn.microsoft.com, "Enable-PSRemoting").
	publicNetwork = finding.Say("If it answers only in its own subnet, Windows takes its network for a public one:").
			Run("Set-NetConnectionProfile -InterfaceAlias NAME -NetworkCategory Private")
	noFilter = finding.Say("If that changes nothing, a group policy may keep WinRM from listening. Then ListeningOn is empty here:").
			Run("winrm enumerate winrm/config/listener").
			Say(`In that case, set the IPv4 filter of the policy "Allow remote server management through WinRM" to *.`)
)

// anotherComputer is the cause if the address of a host or node is wrong.
func anotherComputer(noun string) cause {
	return cause{
		Error, checkName, "The address of a " + noun + " leads to another computer.",
		"Hypervigil would take one " + noun + " for another, and could act on the wrong one.",
		finding.Configured("Correct the " + noun + "'s name or addresses in hypervigil.yml, or its entry in DNS."),
	}
}

var (
	anotherNode = anotherComputer("node")
	wrongClock  = cause{
		Error, CheckClock, "The clock differs by more than 5 minutes from the clock of this machine.",
		"Kerberos refuses logins, and the times of events cannot be compared.",
		finding.Say(asAdmin).
			Run("w32tm /resync").
			Say("If all machines are listed, the clock of the one that runs Hypervigil is wrong. On Linux:").
			Run("chronyc makestep"),
	}
)

// diagnose says what a failed query to a host or guest means for the account that was used.
func (m machine) diagnose(err error, expiry time.Time) cause {
	return m.forAccount(m.cause(err, expiry))
}

// forAccount adjusts the impact of a cause to the account. If only the operator's account has the problem, monitoring still works.
func (m machine) forAccount(c cause) cause {
	ofOperator := m.credential.Name != m.reader
	aboutAccount := c.check == checkAccount || c.check == checkPermission
	if ofOperator && aboutAccount && c.impact == notMonitored {
		c.impact = "Hypervigil monitors it with another account, but cannot run recovery actions there."
	}
	return c
}

// winRMSetup is how an administrator makes WinRM reachable over HTTP or over HTTPS.
type winRMSetup struct {
	usualPort string
	listener  string // the command that creates it
	firewall  finding.Fix
}

func (m machine) winRMSetup(port string) winRMSetup {
	if strings.HasPrefix(m.cluster.WinRMURL(m.Addresses[0]), "http:") {
		return winRMSetup{usualPort: "5985", listener: enableHTTP, firewall: finding.Say(asAdmin).Run(enableHTTP).Then(publicNetwork)}
	}
	return winRMSetup{usualPort: "5986", listener: newListener, firewall: finding.Say(asAdmin).Run(newFirewall + port + " -Action Allow")}
}

// noConnection is the cause if the port of WinRM refuses or drops connections.
func (m machine) noConnection(reason dial.Reason) cause {
	_, port, _ := net.SplitHostPort(m.cluster.WinRMAddress(m.Addresses[0]))
	setup := m.winRMSetup(port)
	if port != setup.usualPort { // the commands below open only the usual port
		return cause{
			Error, checkConnection, "WinRM does not answer on port " + port + ", which is not its usual one.", notMonitored,
			finding.Configured("Remove the port from the address in hypervigil.yml: Hypervigil then uses " + setup.usualPort + ".").
				And(finding.Say("If WinRM has another port on purpose, this shows it:")).
				Run("winrm enumerate winrm/config/listener"),
		}
	}
	if reason == dial.Refused {
		return cause{
			Error, checkConnection, "WinRM does not listen on port " + port + ".", notMonitored,
			finding.Say(asAdmin).Run(setup.listener).Then(noFilter),
		}
	}
	return cause{
		Error, checkConnection,
		"WinRM does not answer on port " + port + ": the machine is off, or a firewall drops the connection.", notMonitored,
		setup.firewall,
	}
}

// noLogin is the cause if WinRM or the domain rejects the account.
func (m machine) noLogin(err error) cause {
	user := m.credential.Username
	if why, ok := kerberosCause(err, m.credential, notMonitored); ok {
		return why
	}
	if errors.Is(err, wsman.ErrNotOffered) {
		return m.notOffered()
	}
	if m.credential.Scheme == config.Basic && strings.ContainsAny(user, `\@`) {
		return cause{
			Error, checkAccount, "WinRM rejects " + user + ": the scheme basic works only for local accounts.", notMonitored,
			finding.Say("Set scheme: kerberos or ntlm for the credential " + m.credential.Name + "."),
		}
	}
	// Some versions answer an account that may not use WinRM like one with a wrong password (diyan/pywinrm#114).
	return cause{
		Error, checkAccount, "WinRM rejects the account " + user + " or its password.", notMonitored,
		m.secretFix().
			Say("If it is right, the account may lack the right to use WinRM. " + asAdmin).
			Run("Add-LocalGroupMember -SID S-1-5-32-580 -Member " + display.PowerShell(user)),
	}
}

// cause says what an error of WinRM means. expiry is the end of the machine's certificate, or zero.
func (m machine) cause(err error, expiry time.Time) cause {
	user := m.credential.Username
	switch reason := wmi.Reason(err); reason {
	case dial.DNS:
		return unresolved
	case dial.Refused, dial.Unreachable, dial.TCPTimeout:
		return m.noConnection(reason)
	case dial.TLS:
		return winRMCertificate.rejected(err, expiry)
	case dial.Auth:
		return m.noLogin(err)
	case dial.Permission:
		return cause{
			Error, checkPermission, "The account " + user + " may not read WMI on a " + m.noun() + ".",
			notMonitored,
			m.permissions(),
		}
	case dial.Namespace:
		return m.words().noNamespace
	case dial.NotRunning:
		if !m.layer.Has(config.LayerCluster) {
			break
		}
		return cause{
			Error, checkCluster, "The cluster service does not run on a node.",
			"The node cannot take over VMs, and Hypervigil cannot see the cluster from there.",
			onNode("Start-ClusterNode -Name " + namesPlaceholder),
		}
	case dial.ProviderHung, dial.QueryTimeout, dial.TLSTimeout, dial.LoginTimeout:
		return cause{
			Error, checkConnection, "WinRM accepts connections, but does not answer in time.",
			notMonitored,
			finding.Say(asAdmin).Run("Restart-Service -Name Winmgmt -Force"),
		}
	case dial.WrongMachine:
		return cause{
			Error, checkConnection, "Another machine answers at the address of a " + m.words().host + " or VM.", notMonitored,
			finding.Say("Correct its entry in DNS.").
				And(finding.Configured("Or correct the address in hypervigil.yml" + m.words().addressRule + ".")),
		}
	case dial.Answered, dial.Protocol, dial.Other:
	}
	winRMErr, ok := errors.AsType[*wsman.Error](err)
	hasFault := ok && winRMErr.Fault != nil
	if hasFault && winRMErr.Refused() {
		return cause{
			Error, checkConnection, "WinRM refuses further requests of the account " + user + ", because too many are open.", notMonitored,
			finding.Say("Give Hypervigil an account that no other program uses. To end the open requests of all programs:").
				Run("Restart-Service -Name WinRM"),
		}
	}
	return cause{
		Error, checkConnection, "WinRM gives no usable answer.",
		notMonitored,
		finding.Say("See the error. The address must be that of WinRM on Windows. To test it from another Windows machine:").
			Run("Test-WSMan -ComputerName NAME"),
	}
}

// notOffered is the cause if WinRM does not offer the account's scheme. By default, Windows offers Kerberos and NTLM, and not Basic
// (learn.microsoft.com, "Installation and configuration for Windows Remote Management").
func (m machine) notOffered() cause {
	c := cause{
		Error, checkAccount, "WinRM does not offer the scheme " + string(m.credential.Scheme) + ".", notMonitored,
		finding.Say(asAdmin).Run(`Set-Item WSMan:\localhost\Service\Auth\Negotiate $true`),
	}
	if m.credential.Scheme == config.Basic {
		c.fix = finding.Say("Set scheme: kerberos or ntlm for the credential " + m.credential.Name +
			". Windows disables basic by default.")
	}
	return c
}

var unresolved = cause{
	Error, checkName, "The name cannot be resolved.", notMonitored,
	finding.Say("Correct the DNS settings of the machine that runs Hypervigil.").
		And(finding.Configured("Or correct the address in hypervigil.yml.")),
}

// secretFix says where the account's secret is.
func (m machine) secretFix() finding.Fix { return secretFix(m.credential) }

func secretFix(c *config.Credential) finding.Fix {
	text, command := clients.SecretFix(c)
	switch {
	case command != "":
		return finding.Say(text).Run(command)
	case c.PasswordFile != "" || c.PasswordEnv != "":
		text += " Until it changes, it is not sent again for 49 minutes, so that the account is not locked."
	}
	return finding.Say(text)
}

// certificateOf names the owner of a certificate, and says how to renew it.
type certificateOf struct {
	owner string
	renew finding.Fix
}

var (
	winRMCertificate = certificateOf{
		"WinRM",
		finding.Say("Install a new certificate, and give WinRM its thumbprint. " + asAdmin).
			Run("Set-WSManInstance winrm/config/Listener -SelectorSet @{Address='*';Transport='HTTPS'} -ValueSet " +
				"@{CertificateThumbprint='THUMBPRINT'}"),
	}
	sqlCertificate = certificateOf{
		"SQL Server",
		finding.Say("Choose a new certificate in SQL Server Configuration Manager (Protocols, Certificate), and restart SQL Server."),
	}
)

// anyCertificate is the way out for a SQL Server without a certificate of a CA.
var anyCertificate = finding.Configured("Or accept any certificate: set tls.verify: false in hypervigil.yml (" + display.Docs +
	"reference/configuration.md says what that risks).")

// selfSignedFix says what to do if SQL Server created the certificate itself, which not every error shows. It is nil for other owners.
func (o certificateOf) selfSignedFix() finding.Fix {
	if o.owner != sqlCertificate.owner {
		return nil
	}
	return finding.Say("If SQL Server created the certificate itself, install one of your CA.").And(anyCertificate)
}

func (o certificateOf) expiresSoon() cause {
	return cause{
		Warning, checkCertificate, "The certificate of " + o.owner + " ends within 30 days.",
		"Hypervigil rejects it from then on, and is blind.",
		o.renew,
	}
}

// rejected says why a certificate was not accepted. The driver of SQL Server turns the errors of crypto/x509 and crypto/tls into text, so
// only the text shows these causes.
func (o certificateOf) rejected(err error, expiry time.Time) cause {
	text := err.Error()
	has := func(parts ...string) bool {
		return slices.ContainsFunc(parts, func(p string) bool { return strings.Contains(text, p) })
	}
	var mismatch sqlserver.EncryptMismatch
	if login, ok := errors.AsType[*sqlserver.Error](err); ok {
		mismatch = login.Mismatch
	}
	expired := !expiry.IsZero() && expiry.Before(time.Now())
	c := cause{Error, checkCertificate, "", notMonitored, o.renew}
	switch {
	case mismatch == sqlserver.StrictOnly:
		c.problem = "SQL Server has Force Strict Encryption."
		c.fix = finding.Say("Set encrypt: strict for the instance in hypervigil.yml.")
	case mismatch == sqlserver.TooOldForStrict:
		c.problem = "SQL Server is too old for encrypt: strict."
		c.fix = finding.Say("Set encrypt: mandatory for the instance in hypervigil.yml.")
	case expired || has("has expired"):
		c.problem = "The certificate of " + o.owner + " has expired."
	case o.owner == sqlCertificate.owner && has("not valid for any names"): // learn.microsoft.com, "Certificate requirements for SQL Server"
		c.problem = "SQL Server has no certificate. It created one itself, which nobody can verify."
		c.fix = o.renew.And(anyCertificate)
	case has("unsupported protocol version", "protocol version not supported"):
		c.problem = o.owner + " does not offer TLS 1.2."
		c.fix = finding.Say("Enable TLS 1.2 in Windows. SQL Server 2014 and older also need the update of KB3135244.")
	case forAnotherName(text):
		c.problem = "The certificate of " + o.owner + " is for another name than the address."
		c.fix = finding.Say("Renew it.").
			And(finding.Configured("Or use a name from it as the address in hypervigil.yml, or set tls.server_name.")).
			And(o.renew).
			And(o.selfSignedFix())
	case has("unknown authority"):
		c.problem = "The certificate of " + o.owner + " is not from a trusted CA."
		c.fix = finding.Say("Name the certificate of your CA with --ca-file of a command.").
			And(finding.Configured("In hypervigil.yml, it is tls.ca_file.")).And(o.selfSignedFix())
	default:
		c.problem = "There is no TLS connection to " + o.owner + "."
	}
	return c
}

// forAnotherName reports whether an error of crypto/x509 is about the name in a certificate.
func forAnotherName(err string) bool {
	return slices.ContainsFunc([]string{"certificate is valid for", "not valid for any names", "doesn't contain any IP SANs"},
		func(part string) bool { return strings.Contains(err, part) })
}

const notListening = "Nothing listens on the port of SQL Server."

// serviceFailed is the cause if Windows reports a stopped service. The port may be silent then, because Windows Firewall drops connections
// to closed ports.
func serviceFailed(service string) cause {
	return cause{
		Error, checkConnection, "SQL Server does not run: its service ended with an error, or its start failed.", "Hypervigil cannot monitor it.",
		finding.Say("See its error log. Then start it. " + asAdmin).
			Run("Start-Service -Name " + display.PowerShell(service)),
	}
}

// stoppedWithoutEvidence is a SQL Server that is stopped without evidence of why.
func stoppedWithoutEvidence(service string) cause {
	return cause{
		Error, checkConnection, "SQL Server does not run, and nothing shows that it was stopped on purpose.", "Hypervigil cannot monitor it.",
		finding.Say("If the machine has just booted, wait. Otherwise see its System event log, and start it unless " +
			"somebody works on it. " + asAdmin).
			Run("Start-Service -Name " + display.PowerShell(service)),
	}
}

// sqlCause says what a failed login to SQL Server means.
func sqlCause(err *sqlserver.Error, login *config.Credential, expiry time.Time) cause {
	const impact = "Hypervigil cannot monitor this SQL Server, and does not recover it."
	if err.Unlocated && err.Reason != dial.DNS {
		return cause{
			Error, checkConnection, "Nobody reports the port of a named instance.", impact,
			finding.Configured("Give the instance a fixed port, and add it to its address in hypervigil.yml.").
				And(finding.Say("Otherwise, start SQL Server Browser. " + asAdmin)).
				Run("Set-Service -Name SQLBrowser -StartupType Automatic -Status Running").
				Say("Allow connections to it:").
				Run("New-NetFirewallRule -DisplayName 'SQL Server Browser' -Direction Inbound -Protocol UDP -LocalPort " +
					"1434 -Action Allow"),
		}
	}
	switch err.Reason {
	case dial.DNS:
		c := unresolved
		c.impact = impact
		return c
	case dial.Refused:
		return cause{
			Error, checkConnection, notListening, impact,
			finding.Say("Start SQL Server, or enable TCP/IP for it in SQL Server Configuration Manager.").
				And(finding.Configured("Or correct the port in hypervigil.yml.")),
		}
	case dial.Unreachable, dial.TCPTimeout:
		return cause{
			Error, checkConnection, "SQL Server does not answer: its machine is off, or a firewall drops the connection.", impact,
			finding.Say(asAdmin).
				Run("New-NetFirewallRule -DisplayName 'SQL Server' -Direction Inbound -Protocol TCP -LocalPort PORT -Action Allow"),
		}
	case dial.TLS:
		return sqlCertificate.rejected(err, expiry)
	case dial.Auth:
		if login.Scheme == config.Integrated {
			return cause{
				Error, checkAccount, "SQL Server does not let " + login.Username + " in.", impact,
				finding.Say("Create a login for this account with " + display.Docs + "sql/permissions.sql."),
			}
		}
		return cause{
			Error, checkAccount, "SQL Server rejects the login " + login.Username + " or its password.",
			impact,
			finding.Say("If the login does not exist, create it with " + display.Docs +
				"sql/permissions.sql. If it exists, its password is wrong.").
				And(secretFix(login)),
		}
	case dial.Permission:
		return noGrants(login, grants()[:1]) // only VIEW SERVER STATE
	case dial.Answered, dial.TLSTimeout, dial.LoginTimeout, dial.QueryTimeout, dial.Namespace, dial.ProviderHung, dial.NotRunning,
		dial.Protocol, dial.WrongMachine, dial.Other:
	}
	return cause{
		Error, checkConnection, "SQL Server accepts no login.", impact,
		finding.Say("See the error, and SQL Server's error log."),
	}
}
