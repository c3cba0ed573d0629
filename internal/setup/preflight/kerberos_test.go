package preflight_test

import (
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/lab"
	"github.com/hypervigil/hypervigil/internal/test/support/kdctest"
)

// TestKerberos asks a real KDC. Each error has its own cause and fix.
func TestKerberos(t *testing.T) {
	realm := kdctest.Start(t)
	o := lab.Options{Scheme: config.Kerberos, Kerberos: &lab.Kerberos{
		Realm: realm.Name, ConfigFile: realm.Config, Services: realm.Keytab(lab.ServiceWinRM, lab.ServiceSQL),
		Accounts: realm.Keytab(lab.Accounts()...),
	}}
	for name, tt := range map[string]misconfiguration{
		"healthy": {},
		"wrong password": {
			change: func(c *config.Config) {
				c.Credentials["winrm-reader"].KeytabFile = ""
				secret(t, "winrm-reader")(c)
			},
			want: []string{"error account: The domain rejects the password or key of hv-reader@CORP.EXAMPLE. | hv-lab/HV1, hv-lab/HV2," +
				"*Correct the password in"},
		},
		"unknown account": {
			change: func(c *config.Config) {
				c.Credentials["winrm-operator"].KeytabFile, c.Credentials["winrm-operator"].Username = "", "nobody@"+realm.Name
				secret(t, "winrm-operator")(c)
			},
			want: []string{"error account: The domain has no account nobody@CORP.EXAMPLE. |*Get-ADUser -Identity 'nobody'"},
		},
		"unknown service name of a node": {
			change: func(c *config.Config) { c.Clusters[0].Nodes[0].SPN = "HTTP/hv1" },
			want:   []string{"error name: Active Directory does not know the service principal name (SPN)*| hv-lab/HV1 |"},
		},
		"unknown service name of a SQL Server": {
			change: vm(func(v *config.VirtualMachine) { v.SQLServers[0].SPN = "MSSQLSvc/sql01:1433" }),
			want:   []string{"error name: Active Directory does not know the service principal name (SPN)*| hv-lab/SQL01/MSSQLSERVER |*setspn -S"},
		},
	} {
		t.Run(name, func(t *testing.T) { tt.checkIn(t, realm, o) })
	}
}

// TestOwnAccount checks a configuration without credentials.
func TestOwnAccount(t *testing.T) {
	realm := kdctest.Start(t)
	o := lab.Options{Scheme: config.Integrated, Kerberos: &lab.Kerberos{
		Realm: realm.Name, ConfigFile: realm.Config, Services: realm.Keytab(lab.ServiceWinRM, lab.ServiceSQL),
	}}
	misconfiguration{want: []string{
		"error account: There is no login that Hypervigil could use. | credential integrated |*Log in:\nkinit -c " + realm.Cache() + " ACCOUNT@REALM",
	}}.checkIn(t, realm, o)
	realm.Add(lab.Administrator, "secret")
	realm.Login(lab.Administrator, "secret", "1h")
	misconfiguration{}.checkIn(t, realm, o)
}

// checkIn is check with a new lab in a realm.
func (m misconfiguration) checkIn(t *testing.T, realm *kdctest.Realm, o lab.Options) {
	t.Helper()
	realm.InVirtualTime(t, func(t *testing.T) { m.check(t, startAs(t, o)) })
}
