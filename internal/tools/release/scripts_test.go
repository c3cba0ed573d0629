package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/permissions"
	"github.com/hypervigil/hypervigil/internal/test/support/external"
)

// powershell runs a script with stand-ins for what only Windows has, and returns what it called. before is PowerShell that defines the
// stand-ins. Each program of the archive, icacls.exe and sc.exe only note their arguments.
func powershell(t *testing.T, dir, before, script string) (calls string, err error) {
	t.Helper()
	if runtime.GOOS == "windows" {
		t.Skip("the stand-ins are scripts of a POSIX shell")
	}
	pwsh := external.Need(t, "pwsh")
	if err := os.WriteFile(filepath.Join(dir, "run.ps1"), []byte(before+"\n"+script+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := exec.CommandContext(t.Context(), pwsh, "-NoProfile", "-NonInteractive", "-File", filepath.Join(dir, "run.ps1"))
	c.Env = append(
		os.Environ(), "PATH="+dir+string(filepath.ListSeparator)+os.Getenv("PATH"), "HOME="+dir, "CALLS="+filepath.Join(dir, "calls"),
		"ProgramData="+filepath.Join(dir, "data"), "ProgramFiles="+filepath.Join(dir, "files"), "POWERSHELL_TELEMETRY_OPTOUT=1", "NO_COLOR=1",
	)
	out, err := c.CombinedOutput()
	t.Logf("%s", out)
	noted, _ := os.ReadFile(filepath.Join(dir, "calls")) // missing if nothing was called
	return strings.ReplaceAll(strings.ReplaceAll(string(noted), `\`, "/"), dir+"/", ""), err
}

// noting writes a program that notes its name and arguments. It fails if the file fail names it, and --config.check fails without the ledger's
// folder, as that of the receiver does.
func noting(t *testing.T, path string) {
	t.Helper()
	const text = `#!/bin/sh
name=$(basename "$0" .exe)
printf '%s\n' "$name $*" >>"$CALLS"
[ "$1" != --config.check ] || [ -d "$ProgramData/Hypervigil/ledger" ] || exit 1
! grep -qsxF "$name $1 $2" "$(dirname "$CALLS")/fail"
`
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil { // it is run
		t.Fatal(err)
	}
}

// constrained lets the scripts that follow run as under application control.
const constrained = "$ExecutionContext.SessionState.LanguageMode = 'ConstrainedLanguage'\n"

const windows = `
function Get-Service { param($Name, $ErrorAction) if (Test-Path "$env:ProgramFiles/Hypervigil/$Name.exe") { @{ Status = 'Running' } } }
function Get-CimInstance { param($ClassName, $Filter) @{ StartName = 'NT SERVICE\' + $Filter.Split("'")[1] } }
function Wait-Process { param($Name, $Timeout, $ErrorAction) }
`

// TestTheOrderOfTheInstallation installs on a new server, updates from the folder of the installed programs, and fails in the middle of an
// update. The receiver's check needs the folder of its ledger, and only the receiver may read the operators' passwords.
func TestTheOrderOfTheInstallation(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	noting(t, filepath.Join(dir, "icacls.exe"))
	for _, name := range []string{"hypervigil", "hypervigil-exporter", "hypervigil-receiver", "hypervigilctl"} {
		noting(t, filepath.Join(dir, "archive", name+".exe"))
	}
	script, err := os.ReadFile("../../../docs/windows/install.ps1")
	if err != nil {
		t.Fatal(err)
	}
	if err := os.MkdirAll(filepath.Join(dir, "data", "Hypervigil"), 0o700); err != nil {
		t.Fatal(err)
	}
	for path, text := range map[string]string{"archive/install.ps1": string(script), "data/Hypervigil/hypervigil.yml": ""} {
		if err := os.WriteFile(filepath.Join(dir, path), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const check = `hypervigil-exporter --config.check --config.file=data/Hypervigil/hypervigil.yml
hypervigil-receiver --config.check --config.file=data/Hypervigil/hypervigil.yml
icacls data/Hypervigil /inheritance:r /grant:r *S-1-5-32-544:(OI)(CI)F
`
	got, err := powershell(t, dir, windows, constrained+"& '"+dir+"/archive/install.ps1'")
	if err != nil {
		t.Fatal(err)
	}
	const rights = `icacls data/Hypervigil /grant:r NT SERVICE/hypervigil-receiver:(OI)(CI)RX
icacls data/Hypervigil/ledger /grant:r NT SERVICE/hypervigil-receiver:(OI)(CI)M
icacls data/Hypervigil/receiver /grant:r NT SERVICE/hypervigil-receiver:(OI)(CI)RX
hypervigil-receiver service start
`
	const install = "hypervigil-receiver service install --config.file=data/Hypervigil/hypervigil.yml\n"
	if !strings.HasPrefix(got, check) || !strings.HasSuffix(got, install+rights) {
		t.Errorf("a new server:\n%s", got)
	}
	for _, own := range []string{"exporter", "ledger", "receiver"} {
		if !strings.Contains(got, "icacls data/Hypervigil/"+own+" /inheritance:r ") {
			t.Errorf("the folder %s is open to both services:\n%s", own, got)
		}
	}

	// Somebody copied the script to the installed programs, and runs it there.
	if err := os.Rename(filepath.Join(dir, "archive", "install.ps1"), filepath.Join(dir, "files", "Hypervigil", "install.ps1")); err != nil {
		t.Fatal(err)
	}
	again := func(fail string) (string, error) {
		if err := os.WriteFile(filepath.Join(dir, "fail"), []byte(fail), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Remove(filepath.Join(dir, "calls")); err != nil {
			t.Fatal(err)
		}
		return powershell(t, dir, windows, constrained+"& '"+dir+"/files/Hypervigil/install.ps1'")
	}
	got, err = again("")
	if err != nil || !strings.HasSuffix(got, "hypervigil-receiver service stop\nhypervigil-receiver service update\n"+rights) || strings.Contains(got, "service install") {
		t.Errorf("an update in place: %v\n%s", err, got)
	}
	got, err = again("icacls " + dir + "/data/Hypervigil /grant:r\n")
	_, last, _ := strings.Cut(got, "service stop\n")
	const want = "hypervigil-exporter service update\n" +
		"icacls data/Hypervigil /grant:r NT SERVICE/hypervigil-exporter:(OI)(CI)RX\nhypervigil-exporter service start\n"
	if diff := cmp.Diff(want, last); err == nil || diff != "" {
		t.Errorf("an update that fails: %v; it has to start the old exporter again (-want +got):\n%s", err, diff)
	}

	// The site changes to the one program. The old services go only after the check, and the new one gets their ledger.
	if err := os.WriteFile(filepath.Join(dir, "data/Hypervigil/hypervigil.yml"), []byte("# x\r\nstandalone: true # y\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(filepath.Join(dir, "files", "Hypervigil", "install.ps1"), filepath.Join(dir, "archive", "install.ps1")); err != nil {
		t.Fatal(err)
	}
	got, err = powershell(t, dir, windows+"Remove-Item $env:CALLS, $env:HOME/fail", constrained+"& '"+dir+"/archive/install.ps1' -Account 'CORP\\hv$'")
	const change = `hypervigil-exporter service stop
hypervigil-exporter service remove
hypervigil-receiver service stop
hypervigil-receiver service remove
hypervigil service install --config.file=data/Hypervigil/hypervigil.yml --account=CORP/hv$
`
	if err != nil || !strings.HasPrefix(got, "hypervigil serve --config.check ") ||
		!strings.HasSuffix(got, change+strings.ReplaceAll(rights, "hypervigil-receiver", "hypervigil")) {
		t.Errorf("a change to the one program: %v\n%s", err, got)
	}
}

// TestInstallationFromTheSourceCode: "go build ./cmd/hypervigil" puts only one program beside the script.
func TestInstallationFromTheSourceCode(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	noting(t, filepath.Join(dir, "icacls.exe"))
	noting(t, filepath.Join(dir, "built", "hypervigil.exe"))
	const script = `
$null = New-Item -ItemType Directory $env:HOME/source, $env:ProgramData/Hypervigil
Copy-Item ../../../docs/windows/install.ps1, ../../../*LICENSE* $env:HOME/source
Set-Content $env:ProgramData/Hypervigil/hypervigil.yml 'standalone: true'
try { & $env:HOME/source/install.ps1 } catch { Add-Content $env:CALLS "$_" }
Copy-Item $env:HOME/built/hypervigil.exe $env:HOME/source
& $env:HOME/source/install.ps1
Add-Content $env:CALLS "installed: $((Get-ChildItem $env:ProgramFiles/Hypervigil).Name)"
`
	got, err := powershell(t, dir, windows, script)
	for _, want := range []string{"go build ./cmd/hypervigil\n", "hypervigil service start\n", "installed: hypervigil.exe LICENSE THIRD-"} {
		if err != nil || !strings.Contains(got, want) {
			t.Errorf("%v, want %q in:\n%s", err, want, got)
		}
	}
}

// TestPermissionsNoticeARefusal: a WMI method that Windows refuses raises no error. An operator gets more than a reader.
// -WhatIf reads, and changes nothing.
func TestPermissionsNoticeARefusal(t *testing.T) {
	t.Parallel()
	script, err := filepath.Abs("../../../docs/windows/permissions.ps1")
	if err != nil {
		t.Fatal(err)
	}
	const cim = `
$ErrorActionPreference = 'Stop'
function Get-Service { param($Name, $ErrorAction) if ($Name -contains 'vmms') { [pscustomobject]@{ Name = 'vmms' } } }
function sc.exe { $global:LASTEXITCODE = 0; if ($args[0] -eq 'sdshow') { 'D:(A;;CC;;;BA)' } else { Add-Content $env:CALLS "sc $args" } }
function Add-LocalGroupMember { param($SID, $Member) }
function Grant-ClusterAccess { param($User, [switch] $Full, [switch] $ReadOnly) Add-Content $env:CALLS "access $User $Full $ReadOnly" }
function Invoke-CimMethod { [CmdletBinding(SupportsShouldProcess)] param($Namespace, $ClassName, $MethodName, $Arguments)
    if (-not $PSCmdlet.ShouldProcess($ClassName, $MethodName)) { return }
    Add-Content $env:CALLS "$Namespace $MethodName $($Arguments.SDDL)"
    [pscustomobject]@{ SD = 1; SDDL = 'O:BAD:(A;;CC;;;BA)S:(AU;;;;;WD)'; BinarySD = 2; ReturnValue = if ($MethodName -eq $refused) { 2147749891 } else { 0 } }
}
# The account's name means nothing here.
$text = (Get-Content -Raw '` + "SCRIPT" + `').Replace('([System.Security.Principal.NTAccount] $Account).Translate([System.Security.Principal.SecurityIdentifier]).Value', "'S-1-5-21-1'")
`
	for refused, want := range map[string]bool{"GetSD": true, "BinarySDToSDDL": true, "SDDLToBinarySD": true, "SetSD": true, "nothing": false} {
		got, err := powershell(t, t.TempDir(), "$refused = '"+refused+"'\n"+strings.Replace(cim, "SCRIPT", script, 1),
			`& ([scriptblock]::Create($text)) -Account 'CORP\hv-operator' -Role Node -Operator -Cluster`)
		if (err != nil) != want {
			t.Errorf("%s is refused: %v, want an error: %t", refused, err, want)
		}
		if refused != "nothing" {
			continue
		}
		for _, want := range []string{
			"root/MSCluster SetSD", "(A;;CCWP;;;S-1-5-21-1)", "(A;;CCDCWP;;;S-1-5-21-1)", "access CORP/hv-operator True False",
			"sc sdset scmanager D:(A;;CC;;;BA)(A;;CCLCRPRC;;;S-1-5-21-1)", "sc sdset vmms", // on a node too, which the module hyperv needs
		} {
			if !strings.Contains(got, want) {
				t.Errorf("not called: %s\n%s", want, got)
			}
		}
	}
	got, err := powershell(t, t.TempDir(), strings.Replace(cim, "SCRIPT", script, 1),
		`& ([scriptblock]::Create($text)) -Account 'CORP\hv-operator' -Role Node -Operator -Cluster -WhatIf`)
	if err != nil || !strings.Contains(got, "root/MSCluster GetSD") || strings.Contains(got, "SetSD") || strings.Contains(got, "access") ||
		strings.Contains(got, "sdset") {
		t.Errorf("-WhatIf: %v\n%s", err, got)
	}
}

// TestPermissionsOnAList runs what "generate permissions" writes. Each machine is a runspace that inherits nothing, as a remote session does.
func TestPermissionsOnAList(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"FullLanguage", "ConstrainedLanguage"} {
		t.Run(mode, func(t *testing.T) { permissionsOnAList(t, mode) })
	}
}

func permissionsOnAList(t *testing.T, mode string) {
	t.Helper()
	c, err := config.Parse("f.yml", []byte(`
clusters:
  - name: c
    nodes: [{name: HV1, addresses: [hv1]}, {name: HV2, addresses: [off]}]
    virtual_machines:
      - {name: WEB, guest: {address: web}, services: [{name: W3SVC}]}
      - {name: FCI, guest: {address: fci}, sql_servers: [{instance: MSSQLSERVER, address: "fci:1433"}]}
receiver: {webhook: {token_file: /token}, alertmanagers: ["http://127.0.0.1:9093"]}
`))
	if err != nil {
		t.Fatal(err)
	}
	scripts, err := permissions.Scripts(c, permissions.Accounts{Reader: "reader", Operator: "operator"})
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	const sid = "([System.Security.Principal.NTAccount] $Account).Translate([System.Security.Principal.SecurityIdentifier]).Value"
	text := scripts[0].Text
	if mode == "FullLanguage" {
		text = strings.Replace(text, sid, "$Account", 1)
	}
	if err := os.WriteFile(filepath.Join(dir, "all.ps1"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	const remoting = `
$standIns = {
    param($machine)
    function note($text) { [IO.File]::AppendAllText($env:CALLS, "$machine $text" + [char] 10) }
    function Get-Service { param($Name, $ErrorAction)
        if ("$machine $Name" -in 'web W3SVC', 'fci ClusSvc') { [pscustomobject]@{ Name = $Name; Status = 'Running' } }
        elseif ($Name -and -not $ErrorAction) { throw "no service $Name" }
    }
    function sc.exe { $global:LASTEXITCODE = 0; if ($args[0] -eq 'sdshow') { 'D:' } elseif ($args[1] -eq 'W3SVC') { note "$args" } }
    function Add-LocalGroupMember { param($SID, $Member)
        if ($SID -eq 'S-1-5-32-544') { note "administrator $Member" } else { throw [MemberExistsException]::new() }
    }
    function Get-LocalUser {}
    class MemberExistsException : Exception {}
    function icacls.exe { $global:LASTEXITCODE = 0; if ($args[1] -eq '/setowner') { Set-Content $args[0] $args[2] } }
    function Get-Acl { param($LiteralPath) @{ Sddl = "O:$(Get-Content $LiteralPath)G:DUD:(A;ID;FA;;;BA)" } }
    function Grant-ClusterAccess { param($User, [switch] $Full, [switch] $ReadOnly) note "cluster $User full=$Full" }
    function Invoke-CimMethod { [pscustomobject]@{ SD = 1; SDDL = 'D:'; BinarySD = 2; ReturnValue = 0 } }
}
# In a module, the stand-in keeps the full language.
$null = New-Module { function Invoke-Command { [CmdletBinding()] param($ComputerName, $ArgumentList, $ScriptBlock)
    if ($ComputerName -eq 'off') { throw 'no answer' }
    $session = [powershell]::Create()
    $null = $session.AddScript("$global:standIns").AddArgument($ComputerName).Invoke()
    $session.Commands.Clear()
    $session.Runspace.SessionStateProxy.LanguageMode = $env:MODE
    $session.AddScript("$ScriptBlock").AddParameters($ArgumentList).Invoke()
} }
$env:TEMP = $env:HOME
$ExecutionContext.SessionState.LanguageMode = $env:MODE
function all { try { & "$env:HOME/all.ps1" @args } catch { Add-Content $env:CALLS "$_".Split('.')[0] } }
`
	got, err := powershell(t, dir, "$env:MODE = '"+mode+"'"+remoting, "all -WhatIf; all")
	if left, _ := filepath.Glob(filepath.Join(dir, "*.tmp")); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
	const want = `Not prepared: off
hv1 cluster reader full=False
hv1 cluster operator full=True
web sdset W3SVC D:(A;;CCLCSWLORC;;;reader)
web administrator operator
web sdset W3SVC D:(A;;CCLCSWLORC;;;operator)
fci cluster reader full=False
fci administrator operator
fci cluster operator full=False
Not prepared: off
`
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v (-want +got):\n%s", err, diff)
	}
}
