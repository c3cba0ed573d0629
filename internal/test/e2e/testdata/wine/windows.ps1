# windows.ps1 FILE runs the commands in a file as PowerShell on Windows would, and ends at the first one that fails. Hypervigil's programs run
# under Wine. The functions stand for what neither Wine nor PowerShell for Linux has, and take only parameters that Microsoft's pages list.
param([string] $File)
$ErrorActionPreference = 'Stop'
$PSNativeCommandUseErrorActionPreference = $true
$driveC = "$env:WINEPREFIX/drive_c"
$env:ProgramData, $env:ProgramFiles = "$driveC/ProgramData", "$driveC/Program Files"

function ConvertTo-Linux([string] $Path) { $Path -replace '^C:', $driveC -replace '\\', '/' }

# The arguments are parsed as those of any other program.
$wine = Get-Command "$PSScriptRoot/run"
$ExecutionContext.InvokeCommand.PreCommandLookupAction = {
    param($name, $lookup)
    if ($name -eq 'hypervigil') { $name = $Alias:hypervigil }
    if ($name -eq 'sc.exe') { $name = 'C:\sc.exe' } elseif ($name -notlike '*[\/]hypervigil*.exe') { return }
    $env:WINE_PROGRAM = [IO.Path]::GetFullPath((ConvertTo-Linux $name), $PWD.Path)
    $lookup.Command, $lookup.StopSearch = $wine, $true
}

function Unblock-File { [CmdletBinding()] param([Parameter(ValueFromPipeline)] $Path) process { } }

# Wine runs everything as one user, and has no permissions.
function icacls.exe {
    if (-not (Test-Path -LiteralPath (ConvertTo-Linux $args[0]))) { throw "icacls: $($args[0]) does not exist" }
    $global:LASTEXITCODE = 0
}
Set-Alias icacls icacls.exe

function Get-Service {
    [CmdletBinding()] param($Name)
    $status, $null = sc.exe show $Name
    if ($status) { [pscustomobject]@{ Status = $status } }
}
function Get-CimInstance {
    [CmdletBinding()] param([ValidateSet('Win32_Service')] $ClassName, $Filter)
    [pscustomobject]@{ StartName = (sc.exe show $Filter.Split("'")[1])[1] }
}
function Wait-Process {
    [CmdletBinding()] param($Name, $Timeout)
    while (Get-Process | Where-Object CommandLine -Like "*\$Name.exe*") { Start-Sleep -Milliseconds 100 }
}

# The tasks run the Linux builds of Prometheus and Alertmanager. A task starts when it is registered.
function New-ScheduledTaskSettingsSet {
    [CmdletBinding()] param([TimeSpan] $ExecutionTimeLimit, [switch] $AllowStartIfOnBatteries, [switch] $DontStopIfGoingOnBatteries, [int] $Priority)
    'settings'
}
function New-ScheduledTaskTrigger {
    [CmdletBinding()] param([switch] $AtStartup, [switch] $Once, [datetime] $At, [TimeSpan] $RepetitionInterval)
    'trigger'
}
function New-ScheduledTaskAction {
    [CmdletBinding()] param($Execute, $WorkingDirectory)
    "cd '$(ConvertTo-Linux $WorkingDirectory)' && exec '$(ConvertTo-Linux $Execute)'"
}
function Register-ScheduledTask {
    [CmdletBinding()] param($TaskName, $Action, [ValidateSet('trigger')] [string[]] $Trigger, [ValidateSet('settings')] $Settings, $User)
    # Debian's builds have other default paths. Alertmanager finds no address for its peers in this network.
    $flags = @{ prometheus = '--storage.tsdb.path=data'; alertmanager = '--storage.path=data --cluster.listen-address=' }
    Set-Content "$env:LOGS/$TaskName.task" "$Action --config.file=$TaskName.yml $($flags[$TaskName])"
    Start-ScheduledTask -TaskName $TaskName
}
function Start-ScheduledTask {
    [CmdletBinding()] param($TaskName)
    sh -c 'sh "$0.task" >"$0.log" 2>&1 </dev/null & echo $! >"$0.pid"' "$env:LOGS/$TaskName"
}
function Stop-ScheduledTask {
    [CmdletBinding()] param($TaskName)
    sh -c 'pid=$(cat "$0.pid") && kill $pid && while kill -0 $pid 2>/dev/null; do sleep 0.1; done' "$env:LOGS/$TaskName"
}

. $File
