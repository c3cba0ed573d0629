<#
.SYNOPSIS
Installs SQL Server Express on a Windows runner, crashes it, and lets Hypervigil heal it.

.DESCRIPTION
Run it as an administrator in the repository's root. It prepares the machine with the commands of docs/guides/test-your-cluster.md, so it
tests that page too. The accounts and settings stay, so it runs only with -DisposableMachine. The results are in build/trial.
#>
param([switch]$DisposableMachine)
$ErrorActionPreference = 'Stop'
if (-not $DisposableMachine) { throw 'This creates an administrator and crashes SQL Server. If nobody needs this machine, pass -DisposableMachine.' }

# PowerShell goes on after a program has failed. So this runs one statement at a time, and checks each exit code.
function Invoke-Checked([scriptblock]$Commands) {
    foreach ($statement in $Commands.Ast.EndBlock.Statements) {
        Write-Host "> $statement"
        $global:LASTEXITCODE = 0
        Invoke-Expression $statement.Extent.Text | Out-Host
        if ($global:LASTEXITCODE -ne 0) { throw "exit code ${global:LASTEXITCODE}: $statement" }
    }
}

function Get-ManualStep([string]$Title) {
    $page = 'docs/guides/test-your-cluster.md'
    $step = [regex]::Match((Get-Content -Raw $page), '(?s)\*\*\d\. ' + $Title + '.*?```powershell(.*?)```')
    if (-not $step.Success) { throw "$page has no step '$Title'" }
    [scriptblock]::Create($step.Groups[1].Value)
}

Invoke-Checked {
    go build -o build/bin/ ./cmd/hypervigil ./internal/tools/trial
    choco install sql-server-express --yes --no-progress --ignore-package-exit-codes
    Start-Service WinRM
    # The manual adds a listener for HTTPS, and the runner's image may have one already.
    Get-ChildItem WSMan:\localhost\Listener | Where-Object { $_.Keys -contains 'Transport=HTTPS' } | Remove-Item -Recurse
}
Invoke-Checked (Get-ManualStep 'Prepare SQL Server')
Invoke-Checked (Get-ManualStep 'Prepare Windows')

Set-Content credentials.yml @'
credentials:
  reader: {username: hv-reader, password_file: ./reader.pass, scheme: ntlm}
  guest-operator: {username: hv-operator, password_file: ./operator.pass, scheme: ntlm}
  sql: {username: hypervigil, password_file: ./sql.pass}
'@
$arguments = @(
    '--program=build/bin/hypervigil.exe', "--machine=$env:COMPUTERNAME", '--credentials=credentials.yml', '--ca-file=winrm.pem',
    '--out=build/trial', '--', 'powershell', '-NoProfile', '-Command', 'Stop-Process -Force -Name sqlservr'
)
Invoke-Checked { ./build/bin/trial.exe @arguments }
