package permissions_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/permissions"
	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

const machines = `
    nodes:
      - {name: HV1, addresses: [10.0.0.1, "hv1.corp.example:5986"]}
      - {name: HV2, addresses: [10.0.0.2], spn: HTTP/hv2}
    virtual_machines:
      - name: SQL01
        guest: {address: sql01.corp.example}
        services: [{name: W3SVC}]
        sql_servers: [{instance: MSSQLSERVER, address: "sql01.corp.example:1433"SQL}]
      - name: SQL02
        sql_servers: [{instance: MSSQLSERVER, address: "sql02.corp.example:1433"SQL}]
receiver:
  webhook: {token_file: /token}
  alertmanagers: ["http://127.0.0.1:9093"]
`

func TestScripts(t *testing.T) {
	t.Parallel()
	const accounts = `
credentials:
  reader: {username: hv-reader@corp.example, password_file: /p, scheme: kerberos}
  operator: {username: 'CORP\o''neil', password_file: /p, scheme: ntlm}
  sql: {username: "mon]i'tor", password_file: /p}
clusters:
  - name: c
    reader: reader
    operator: operator
    guest_operator: reader`
	const own = "clusters:\n  - name: c"
	for name, c := range map[string]struct {
		head, sql  string
		own        permissions.Accounts
		want, lack []string
	}{
		"the reader gets no rights of an operator": {head: accounts, sql: ", credential: sql", want: []string{
			"-Account 'hv-reader@corp.example' `\n    -OperatorAccount 'CORP\\o''neil' `\n    -Nodes 'hv1.corp.example', 'HV2' `\n" +
				"    -Guests 'sql01.corp.example' `\n    -ServiceName 'W3SVC'\n",
			"IF SUSER_ID(N'mon]i''tor') IS NULL", "CREATE LOGIN [mon]]i'tor] WITH PASSWORD", "GRANT VIEW SERVER STATE TO [mon]]i'tor];",
			"--   MSSQLSERVER on SQL02 (sql02.corp.example:1433)",
		}, lack: []string{"-GuestOperatorAccount '", "TO hypervigil"}},
		"guests in another domain, and a file without guest_operator": {
			head: strings.Replace(accounts, "guest_operator: reader", "guest_reader: operator", 1), sql: ", credential: sql",
			want: []string{"-Nodes 'hv1.corp.example', 'HV2'\n$prepared = $true\n}", "& $permissions @options -Account 'CORP\\o''neil' `\n    -Guests 'sql01.corp.example'"},
		},
		"a Windows login has no password": {
			head: accounts, sql: ", credential: reader", lack: []string{"PASSWORD"},
			want: []string{`CREATE LOGIN [CORP\hv-reader] FROM WINDOWS WITH DEFAULT_DATABASE = master;`},
		},
		"services that log in as themselves": {
			head: own, own: permissions.Accounts{Reader: `CORP\a$`, Operator: `CORP\ä$`},
			want: []string{"\ufeff#", `-OperatorAccount 'CORP\ä$'`, `-GuestOperatorAccount 'CORP\ä$'`, `LOGIN [CORP\a$] FROM`, `LOGIN [CORP\ä$] FROM`},
		},
		"one service that only reads": {head: own, own: permissions.Accounts{Reader: `CORP\a$`}, lack: []string{"OperatorAccount '", "\ufeff"}},
		"an unknown account":          {head: own, want: []string{`c: credential "integrated" has no username: name the account with --account`}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg, err := config.Parse("f.yml", []byte(c.head+strings.ReplaceAll(machines, "SQL}", c.sql+"}")))
			if err != nil {
				t.Fatal(err)
			}
			scripts, err := permissions.Scripts(cfg, c.own)
			got := ""
			if err != nil {
				got = err.Error()
			}
			for _, s := range scripts {
				got += s.Text
			}
			for _, want := range c.want {
				if !strings.Contains(got, want) {
					t.Errorf("missing: %s\n%s", want, got[max(0, len(got)-2000):])
				}
			}
			for _, lack := range c.lack {
				if err != nil || strings.Contains(got, lack) {
					t.Errorf("%v, or the scripts contain %q", err, lack)
				}
			}
		})
	}
}

func TestAMachineOutOfReachStopsNoOther(t *testing.T) {
	t.Parallel()
	pwsh := external.Need(t, "pwsh")
	const head = `
credentials:
  host: {username: 'CORP\reader', password_file: /p, scheme: ntlm}
  guest: {username: 'SQL01\reader', password_file: /p, scheme: ntlm}
clusters:
  - name: c
    reader: host
    guest_reader: guest`
	cfg, err := config.Parse("f.yml", []byte(head+strings.ReplaceAll(machines, "SQL}", ", credential: guest}")))
	if err != nil {
		t.Fatal(err)
	}
	scripts, err := permissions.Scripts(cfg, permissions.Accounts{})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	for _, s := range scripts {
		if err := os.WriteFile(filepath.Join(dir, s.Name), []byte(s.Text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const run = `function Invoke-Command($ComputerName) { if ($ComputerName -eq 'HV2') { throw 'no answer' }; "prepared $ComputerName" }
try { ./hypervigil-permissions.ps1 } catch { "failed: $_" }`
	c := exec.CommandContext(t.Context(), pwsh, "-NoProfile", "-NonInteractive", "-Command", run)
	c.Env = append(os.Environ(), "HOME="+t.TempDir(), "POWERSHELL_TELEMETRY_OPTOUT=1")
	c.Dir = dir
	out, err := c.CombinedOutput()
	for _, want := range []string{"prepared sql01.corp.example", "failed: Not prepared: HV2."} {
		if !strings.Contains(string(out), want) {
			t.Errorf("missing: %s (%v)\n%s", want, err, out)
		}
	}
}

// TestAWorkgroup runs the script on a standalone host with a SQL Server of its own, with stand-ins for Windows.
func TestAWorkgroup(t *testing.T) {
	t.Parallel()
	pwsh := external.Need(t, "pwsh")
	cfg, err := config.Parse("f.yml", []byte(`
credentials:
  r: {username: reader, password_file: /p, scheme: ntlm}
  o: {username: '.\operator', password_file: /p, scheme: ntlm}
clusters:
  - name: branch
    runs_on: host
    reader: r
    operator: o
    guest_operator: o
    nodes: [{name: HV1, addresses: [hv1.example]}]
    virtual_machines:
      - {name: HV1, runs_on: other, guest: {address: hv1.example}, sql_servers: [{instance: A, address: hv1.example, credential: r}]}
  - name: plant
    runs_on: other
    reader: r
    virtual_machines: [{name: MES, guest: {address: mes01}, sql_servers: [{instance: A, address: mes01, credential: r}]}]
`))
	if err != nil {
		t.Fatal(err)
	}
	scripts, err := permissions.Scripts(cfg, permissions.Accounts{})
	if err != nil || len(scripts) != 3 || !strings.Contains(scripts[2].Text, `LOGIN [MES01\reader] FROM WINDOWS`) {
		t.Fatalf("%v, want a login for each computer: %v", err, scripts)
	}
	const run = `$env:COMPUTERNAME = 'HV1'
function Get-Service {}
function Get-LocalUser { 'local' }
function Get-ItemProperty {}
function New-ItemProperty { Write-Host 'policy set' }
function sc.exe { $global:LASTEXITCODE = 0; 'D:' }
function Add-LocalGroupMember($SID, $Member) { "$Member joins $SID" }
function Invoke-CimMethod($Namespace) { Write-Host $Namespace; @{ SDDL = 'D:' } }
./all.ps1 -Here; ./all.ps1 -Here -RemoteAdministrators -WhatIf; 'allowed'; ./all.ps1 -Here -RemoteAdministrators
$env:COMPUTERNAME = 'PC7'; try { ./all.ps1 -Here } catch { "failed: $_" }; 'end'`
	const sid = "([System.Security.Principal.NTAccount] $Account).Translate([System.Security.Principal.SecurityIdentifier]).Value"
	c := exec.CommandContext(t.Context(), pwsh, "-NoProfile", "-NonInteractive", "-Command", run)
	c.Env = append(os.Environ(), "HOME="+t.TempDir(), "POWERSHELL_TELEMETRY_OPTOUT=1")
	c.Dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(c.Dir, "all.ps1"), []byte(strings.Replace(scripts[0].Text, sid, "$Account", 1)), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := c.CombinedOutput()
	before, after, _ := strings.Cut(string(out), "allowed")
	for _, want := range []string{"reader joins S-1-5-32-578", `HV1\operator joins S-1-5-32-544`, "mes01: skipped", "is a local account"} {
		if !strings.Contains(before, want) {
			t.Errorf("missing: %s", want)
		}
	}
	if !strings.Contains(after, "failed: Nothing was prepared: no listed machine is named PC7.") {
		t.Error("the script succeeds on a machine that it does not list")
	}
	unwanted := regexp.MustCompile(`(?i)cluster|node|policy set|reader joins S-1-5-32-544`)
	if t.Failed() || err != nil || unwanted.MatchString(before) || strings.Count(after, "policy set") != 1 {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestLocalhostIsNotEveryMachine(t *testing.T) {
	t.Parallel()
	cfg, err := config.Parse("f.yml", []byte(`
credentials: {r: {username: reader, password_file: /p, scheme: ntlm}}
clusters:
  - name: plant
    runs_on: other
    reader: r
    virtual_machines: [{name: MES01, guest: {address: localhost}, sql_servers: [{instance: A, address: localhost, credential: r}]}]
`))
	if err != nil {
		t.Fatal(err)
	}
	scripts, err := permissions.Scripts(cfg, permissions.Accounts{})
	if err != nil || !strings.Contains(scripts[0].Text, "-Guests 'MES01'") || !strings.Contains(scripts[1].Text, `[MES01\reader]`) {
		t.Errorf("%v, want the name MES01 in both scripts: %v", err, scripts)
	}
}
