#Requires -RunAsAdministrator
<#
.SYNOPSIS
Installs or updates Hypervigil as a Windows service.

.DESCRIPTION
Run it as an administrator in the folder of the unpacked archive, or copy it beside the hypervigil.exe that you have built.
With -Node, it first writes hypervigil.yml for that machine or its cluster,
unless the file exists. It checks the file, installs nothing if it has an error, and prints the error.

If hypervigil.yml has "standalone: true", as with -Node, the script installs the one service hypervigil (-Account). Otherwise it installs
hypervigil-exporter and hypervigil-receiver (-ExporterAccount, -ReceiverAccount), which need your Prometheus and Alertmanager. It removes
the services of the other kind. The ledger stays.

We recommend a group managed service account for each service, as in the examples. If hypervigil.yml has no credentials, each service logs
in to the cluster and to SQL Server as its account, and no password is stored. With -Node, -Credentials names a file with other accounts.

Without such accounts, each service runs as a virtual account of its own (NT SERVICE\...).

Each account may read the configuration's folder. The folders exporter, ledger and receiver in it belong to one service each. If you use
passwords, put those of operator and guest_operator into the folder receiver, so that the exporter cannot read them. The default folder is
closed to everybody else. If you choose another one for -Config or -Ledger, restrict who can read it yourself.

To update, unpack or build the new version and run the script again. The services keep their accounts and flags, and start with
Windows as new ones do.

.EXAMPLE
.\install.ps1 -Node hv1.corp.example -Account CORP\hypervigil$

.EXAMPLE
.\install.ps1 -ExporterAccount CORP\hv-exporter$ -ReceiverAccount CORP\hv-receiver$
#>
[CmdletBinding()]
param(
    [string]$Config = "$env:ProgramData\Hypervigil\hypervigil.yml",
    [string]$Ledger = "$env:ProgramData\Hypervigil\ledger",
    [string]$Programs = "$env:ProgramFiles\Hypervigil",
    [string]$ExporterAccount,
    [string]$ReceiverAccount,
    [string]$Account,
    [Alias('Machine')][string]$Node,
    [string]$Credentials
)
$ErrorActionPreference = 'Stop'

# A program that fails does not end a script by itself. But in some consoles any line on its stderr would, with 'Stop'.
function Invoke-Program([string]$Path, [string[]]$Arguments) {
    $ErrorActionPreference = 'Continue'
    & $Path @Arguments
    if ($LASTEXITCODE -ne 0) { throw "$Path $($Arguments -join ' ') ended with exit code $LASTEXITCODE" }
}

function Stop-Program([string]$Name) {
    Invoke-Program (Join-Path $Programs "$Name.exe") @('service', 'stop')
    # Windows locks the file until the process has ended, which is after the service has stopped.
    Wait-Process -Name $Name -Timeout 30 -ErrorAction SilentlyContinue
}

if (-not (Get-ChildItem -LiteralPath $PSScriptRoot -Filter 'hypervigil*.exe')) {
    throw "hypervigil.exe is not in $PSScriptRoot. Copy this script beside it. To build it, run: go build ./cmd/hypervigil"
}
if ($Node -and -not (Test-Path -LiteralPath $Config)) {
    $arguments = @('discover', "--node=$Node", "--out=$Config")
    if ($Credentials) { $arguments += "--credentials=$((Resolve-Path -LiteralPath $Credentials).ProviderPath)" }
    Invoke-Program (Join-Path $PSScriptRoot 'hypervigil.exe') $arguments
}
if (-not (Test-Path -LiteralPath $Config)) { throw "$Config not found. To write it, name a Hyper-V host or SQL Server machine with -Machine." }
$Config = (Resolve-Path -LiteralPath $Config).ProviderPath

$data = Join-Path $env:ProgramData 'Hypervigil'
$secrets = Join-Path $data 'receiver'
if (@(Get-Content -LiteralPath $Config) -match '^standalone\s*:\s*true\b') {
    if ($ExporterAccount -or $ReceiverAccount) { throw "$Config is for the one service hypervigil. Name its account with -Account." }
    $services = @{ 'hypervigil' = $Account }
    $own = @{ 'hypervigil' = @($Ledger, $secrets) }
} else {
    if ($Account) { throw "$Config is for two services. Name their accounts with -ExporterAccount and -ReceiverAccount." }
    $services = @{ 'hypervigil-exporter' = $ExporterAccount; 'hypervigil-receiver' = $ReceiverAccount }
    $own = @{ 'hypervigil-exporter' = @(Join-Path $data 'exporter'); 'hypervigil-receiver' = @($Ledger, $secrets) }
}

# Under application control, a script may call the methods of only a few types ("about_Language_Modes").
$names = @($services.Keys | Sort-Object)
$ownFolders = @($names | ForEach-Object { $own[$_] })

# The folders come first, because the receiver checks that its ledger has one.
New-Item -ItemType Directory -Force -Path (@($Programs) + $ownFolders) | Out-Null
foreach ($name in $names) {
    $command = @(if ($name -eq 'hypervigil') { 'serve' })
    Invoke-Program (Join-Path $PSScriptRoot "$name.exe") ($command + '--config.check' + "--config.file=$Config")
}

# Others may use another folder, too. S-1-5-32-544 is the group Administrators in every language; icacls wants a * before a SID ("icacls").
$folder = Split-Path -Parent $Config
foreach ($closed in @($data) + $ownFolders) {
    if ($closed -eq $data -or (Split-Path -Parent $closed) -eq $data) {
        Invoke-Program icacls.exe @($closed, '/inheritance:r', '/grant:r', '*S-1-5-32-544:(OI)(CI)F')
    }
}

# Both kinds use the same port and the same ledger.
foreach ($name in 'hypervigil', 'hypervigil-exporter', 'hypervigil-receiver') {
    $service = Get-Service -Name $name -ErrorAction SilentlyContinue
    if (-not $service -or $name -in $names) { continue }
    if ($service.Status -ne 'Stopped') { Stop-Program $name }
    Invoke-Program (Join-Path $Programs "$name.exe") @('service', 'remove')
}

# In the folder of the installed programs, there is nothing to copy.
$copy = (Resolve-Path -LiteralPath $Programs).ProviderPath -ne (Resolve-Path -LiteralPath $PSScriptRoot).ProviderPath
foreach ($name in $names) {
    $program = Join-Path $Programs "$name.exe"
    $service = Get-Service -Name $name -ErrorAction SilentlyContinue
    if ($service -and $service.Status -ne 'Stopped') { Stop-Program $name }
    try {
        if ($copy) { Copy-Item -LiteralPath (Join-Path $PSScriptRoot "$name.exe") -Destination $Programs -Force }
        if ($service) {
            Invoke-Program $program @('service', 'update')
        } else {
            $arguments = @('service', 'install', "--config.file=$Config")
            if ($services[$name]) { $arguments += "--account=$($services[$name])" }
            Invoke-Program $program $arguments
        }
        # Win32_Service names the account, whichever it is ("Win32_Service class", StartName).
        $user = (Get-CimInstance -ClassName Win32_Service -Filter "Name='$name'").StartName
        Invoke-Program icacls.exe @($folder, '/grant:r', "${user}:(OI)(CI)RX")
        foreach ($path in $own[$name]) {
            $right = if ($path -eq $secrets) { 'RX' } else { 'M' }
            Invoke-Program icacls.exe @($path, '/grant:r', "${user}:(OI)(CI)$right")
        }
    } catch {
        if ($service) { Invoke-Program $program @('service', 'start') } # the old one goes on
        throw
    }
    Invoke-Program $program @('service', 'start')
}
foreach ($name in 'hypervigilctl.exe', 'LICENSE', 'THIRD-PARTY-LICENSES.txt') {
    $path = Join-Path $PSScriptRoot $name
    if ($copy -and (Test-Path -LiteralPath $path)) { Copy-Item -LiteralPath $path -Destination $Programs -Force }
}
Write-Output "Installed in $Programs. By default the console is at http://127.0.0.1:9878."
