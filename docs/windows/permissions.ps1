<#
.SYNOPSIS
    Gives the accounts of Hypervigil the permissions that they need, on a list of machines or on this one.
.DESCRIPTION
    With -Nodes and -Guests, it prepares all machines of one cluster through PowerShell remoting. You must be an administrator of
    each. -Account can then read everything. -OperatorAccount may run recovery actions on the nodes, and -GuestOperatorAccount in
    the guests. If a machine fails, the script goes on with the others, and names it at the end.

    With -Role, it prepares this machine. Add -Cluster on one node of the cluster, and in one guest of each cluster of guests.
    Add -Operator for an account that runs recovery actions: without it, the account can only read. With -IfPresent, it skips
    -Cluster and each -ServiceName if this machine does not have them.

    For standalone Hyper-V hosts, use -Hosts or -As Host. Any other machine with SQL Server, even a physical one, is one of -Guests,
    or -As Guest. In a workgroup, run the script on each machine: with -Here, it prepares only this one of a list, without remoting.
    A local account is no administrator over the network. -RemoteAdministrators changes that, for ALL local administrators of a guest
    whose operator is a local account.

    With -ServiceName, the accounts may also read those services of a guest: name the ones that hypervigil.yml lists under services.
    docs/guides/accounts.md says what each permission is for. Running it twice does no harm.
    -Services has no effect.
    Try -WhatIf first; docs/reference/limits.md says why.
.EXAMPLE
    .\permissions.ps1 -Account CORP\hv-reader -Nodes hv1, hv2 -Guests sql01, sql02 -WhatIf
.EXAMPLE
    .\permissions.ps1 -Account CORP\hv-reader -Role Node -Cluster -WhatIf
#>
[CmdletBinding(SupportsShouldProcess, DefaultParameterSetName = 'List')]
param(
    [Parameter(Mandatory, Position = 0)] [string] $Account,
    [Parameter(ParameterSetName = 'List')] [string[]] $Nodes = @(),
    [Parameter(ParameterSetName = 'List')] [string[]] $Hosts = @(),
    [Parameter(ParameterSetName = 'List')] [switch] $Here,
    [Parameter(ParameterSetName = 'List')] [string[]] $Guests = @(),
    [Parameter(ParameterSetName = 'List')] [string] $OperatorAccount,
    [Parameter(ParameterSetName = 'List')] [string] $GuestOperatorAccount,
    [Parameter(ParameterSetName = 'Here', Mandatory, Position = 1)] [Alias('As')] [ValidateSet('Node', 'Host', 'Guest')] [string] $Role,
    [Parameter(ParameterSetName = 'Here')] [switch] $Cluster,
    [Parameter(ParameterSetName = 'Here')] [switch] $Operator,
    [Parameter(ParameterSetName = 'Here')] [switch] $IfPresent,
    [switch] $RemoteAdministrators,
    [switch] $Services,
    [Parameter(Position = 2)] [string[]] $ServiceName = @()
)
$ErrorActionPreference = 'Stop'

# Prepares the machine on which it runs. Under application control, PowerShell runs it in the constrained language mode, which allows the
# methods of only a few types, such as strings ("about_Language_Modes").
$prepare = {
    param([string] $Account, [string] $Role, [bool] $Operator, [string[]] $ServiceName, [bool] $Cluster, [bool] $IfPresent, [bool] $DryRun,
        [bool] $RemoteAdministrators)
    $ErrorActionPreference = 'Stop'
    if ($Account.StartsWith('.\')) { $Account = $env:COMPUTERNAME + $Account.Substring(1) }

    # Does what $PSCmdlet.ShouldProcess would do for -WhatIf and -Confirm.
    function Confirm-Change([string] $Target, [string] $Change) {
        if ($DryRun) {
            Write-Host "What if: ${Target}: $Change"
            return $false
        }
        $ConfirmPreference -notin 'Low', 'Medium' -or (Read-Host "${Target}: ${Change}? [y/n]") -in 'y', 'yes'
    }

    function Get-Sid {
        if ($ExecutionContext.SessionState.LanguageMode -eq 'FullLanguage') {
            return ([System.Security.Principal.NTAccount] $Account).Translate([System.Security.Principal.SecurityIdentifier]).Value
        }
        # icacls looks the name up as well. A descriptor begins with the owner's SID ("Security Descriptor String Format").
        $file = Join-Path $env:TEMP "hypervigil-$(Get-Random).tmp"
        $null = New-Item -ItemType File -Path $file -WhatIf:$false -Confirm:$false
        try {
            $answer = icacls.exe $file /setowner $Account
            if ($LASTEXITCODE) { throw "Windows does not find the account ${Account}: $answer" }
            if ((Get-Acl -LiteralPath $file).Sddl -notmatch '^O:(.+?)[GD]:') { throw "$file has no owner" }
            $Matches[1]
        } finally {
            Remove-Item -LiteralPath $file -WhatIf:$false -Confirm:$false
        }
    }

    if ($IfPresent) {
        $ServiceName = @($ServiceName | Where-Object { Get-Service -Name $_ -ErrorAction SilentlyContinue })
        if ($Role -eq 'Guest' -and (Get-Service -Name ClusSvc -ErrorAction SilentlyContinue).Status -ne 'Running') { $Cluster = $false }
    }
    $sid = Get-Sid

    # Groups by their well-known identifiers, because their names depend on the language of Windows.
    $groups = @('S-1-5-32-580', 'S-1-5-32-573', 'S-1-5-32-558') # Remote Management Users, Event Log Readers, Performance Monitor Users
    $namespaces = @('root/cimv2', 'root/StandardCimv2') # the second has the adapters of a node, and the TCP connections of a guest
    if ($Role -ne 'Guest') {
        $groups += 'S-1-5-32-578' # Hyper-V Administrators: Hyper-V has no read-only role
        $namespaces += 'root/virtualization/v2'
        if ($Role -eq 'Node') { $namespaces += 'root/MSCluster' }
    } elseif (Get-Service -Name ClusSvc -ErrorAction SilentlyContinue) {
        $namespaces += 'root/MSCluster' # the guest is a node of a cluster of guests
    }
    if ($Operator -and $Role -eq 'Guest') { $groups += 'S-1-5-32-544' } # Administrators
    foreach ($group in $groups) {
        if (Confirm-Change $group "add $Account") {
            # Do not ask for the members first: Get-LocalGroupMember fails if one of them is a deleted account.
            try { Add-LocalGroupMember -SID $group -Member $Account }
            catch { if ($_.CategoryInfo.Reason -ne 'MemberExistsException') { throw } }
        }
    }

    # Over the network, a local administrator has the rights of a standard user ("User Account Control and remote restrictions", KB 951016).
    $policy = @{ Path = 'HKLM:\SOFTWARE\Microsoft\Windows\CurrentVersion\Policies\System'; Name = 'LocalAccountTokenFilterPolicy' }
    $localOperator = $Operator -and $Role -eq 'Guest' -and (Get-LocalUser -SID $sid -ErrorAction SilentlyContinue)
    if ($localOperator -and (Get-ItemProperty @policy -ErrorAction SilentlyContinue).LocalAccountTokenFilterPolicy -ne 1) {
        if (-not $RemoteAdministrators) {
            Write-Warning ("$Account is a local account, so Windows may refuse its recovery actions. To give all local administrators " +
                'their rights over the network, run this again with -RemoteAdministrators.')
        } elseif (Confirm-Change $policy.Name 'give all local administrators their rights over the network') {
            $null = New-ItemProperty @policy -PropertyType DWord -Value 1 -Force
        }
    }

    # Calls a method of WMI. One that Windows refuses raises no error: only its return value is not 0 ("SetSD method of the __SystemSecurity
    # class", "Win32_SecurityDescriptorHelper class"). Invoke-CimMethod would inherit -WhatIf and then read nothing, so the caller that
    # writes must ask Confirm-Change.
    function Invoke-Method([string] $Namespace, [string] $Class, [string] $Method, [hashtable] $Arguments) {
        $call = @{ Namespace = $Namespace; ClassName = $Class; MethodName = $Method }
        if ($Arguments) { $call.Arguments = $Arguments }
        $result = Invoke-CimMethod @call -WhatIf:$false -Confirm:$false
        if ($result.ReturnValue) { throw "Windows refuses $Class.$Method in $Namespace`: 0x$($result.ReturnValue.ToString('x8'))" }
        $result
    }

    # Adds an entry to the access list (D:) of a security descriptor. An audit list (S:) may follow it.
    function Add-Entry([string] $Sddl, [string] $Entry) {
        $audit = [regex]::Match($Sddl, 'S:[A-Z]*\(')
        if ($audit.Success) { $Sddl.Insert($audit.Index, $Entry) } else { $Sddl + $Entry }
    }

    # CC is WBEM_ENABLE (0x1) and WP is WBEM_REMOTE_ACCESS (0x20): Enable Account and Remote Enable, only in this namespace. DC is
    # WBEM_METHOD_EXECUTE (0x2), which all users have by default. In root/cimv2, a method reads the registry. On a node, other methods move,
    # start and restart VMs.
    $methods = @('root/cimv2')
    if ($Operator -and $Role -ne 'Guest') { $methods += 'root/virtualization/v2', 'root/MSCluster' }
    foreach ($namespace in $namespaces) {
        $entry, $what = if ($namespace -in $methods) { "(A;;CCDCWP;;;$sid)", 'read and to run methods' } else { "(A;;CCWP;;;$sid)", 'read' }
        $binary = (Invoke-Method $namespace '__SystemSecurity' 'GetSD').SD
        $sddl = (Invoke-Method 'root/cimv2' 'Win32_SecurityDescriptorHelper' 'BinarySDToSDDL' @{ BinarySD = $binary }).SDDL
        if ($sddl.Contains($entry)) { continue }
        if (Confirm-Change $namespace "allow $Account to $what from the network") {
            $binary = (Invoke-Method 'root/cimv2' 'Win32_SecurityDescriptorHelper' 'SDDLToBinarySD' @{ SDDL = (Add-Entry $sddl $entry) }).BinarySD
            $null = Invoke-Method $namespace '__SystemSecurity' 'SetSD' @{ SD = $binary }
        }
    }

    $access = if ($Operator -and $Role -eq 'Node') { 'Full' } else { 'ReadOnly' }
    if ($Cluster -and (Confirm-Change 'the cluster of this node' "give $Account the access $access")) {
        $level = @{ $access = $true }
        Grant-ClusterAccess -User $Account @level
    }

    # Adds an entry to the security descriptor of a service, or of the service control manager itself (scmanager).
    function Add-ServiceEntry([string] $Name, [string] $Entry, [string] $What) {
        $sddl = (-join (sc.exe sdshow $Name)).Trim()
        if (-not $sddl.StartsWith('D:')) { throw "sc.exe sdshow $Name`: $sddl" }
        if ($sddl.Contains($Entry)) { return }
        if (Confirm-Change $Name "allow $Account to $What") {
            sc.exe sdset $Name (Add-Entry $sddl $Entry)
            if ($LASTEXITCODE) { throw "sc.exe sdset $Name ended with $LASTEXITCODE" }
        }
    }

    # CC connect, LC list, RP query the lock, RC read the descriptor: what Windows allows interactive users.
    Add-ServiceEntry 'scmanager' "(A;;CCLCRPRC;;;$sid)" 'list services'
    $names = @()
    if ($Role -eq 'Guest') {
        # SQL Server with its Reporting, Analysis and Integration Services. Its Agent depends on it.
        $own = '^(MSSQLSERVER|SQLServerReportingServices|PowerBIReportServer|ReportServer|MSSQLServerOLAPService|MsDtsServer\d+)$|^(MSSQL|MSOLAP|ReportServer)\$'
        $wanted = @(Get-Service | Where-Object { $_.Name -match $own }) + @($ServiceName | ForEach-Object { Get-Service -Name $_ })
        $clustering = @(Get-Service -Name ClusSvc -ErrorAction SilentlyContinue) # shows whether the guest is a node of a cluster
        $names = @($wanted.Name) + @($wanted.DependentServices.Name) + @($clustering.Name) | Where-Object { $_ } | Sort-Object -Unique
    } else {
        $names = @(Get-Service -Name vmms, vmcompute, ClusSvc, WinRM, Winmgmt -ErrorAction SilentlyContinue).Name
    }
    # CC configuration, LC state, SW dependent services, LO interrogate, RC read the descriptor. Interactive users also have CR, which
    # allows sending control codes to the service: not needed here.
    foreach ($name in $names) { Add-ServiceEntry $name "(A;;CCLCSWLORC;;;$sid)" 'read the service' }
}

$dryRun = [bool] $WhatIfPreference # a remote session inherits no -WhatIf
if ($Role) {
    & $prepare $Account $Role $Operator.IsPresent $ServiceName $Cluster.IsPresent $IfPresent.IsPresent $dryRun $RemoteAdministrators.IsPresent
    return
}

$machines = @( # a host with a SQL Server of its own is listed twice
    foreach ($name in $Nodes) { , @($name, 'Node', $OperatorAccount) }
    foreach ($name in $Hosts) { , @($name, 'Host', $OperatorAccount) }
    foreach ($name in $Guests) { , @($name, 'Guest', $GuestOperatorAccount) }
)
if (-not $machines) { throw 'Name the machines with -Nodes, -Hosts or -Guests, or prepare this machine with -As.' }
$failed = @()
$skipped = 0
foreach ($entry in $machines) {
    $machine, $kind, $acting = $entry
    $isHere = ($machine.Split('.')[0] -replace '^(.{15}).+', '$1') -in 'localhost', $env:COMPUTERNAME # which has at most 15 characters
    if ($Here -and -not $isHere) {
        Write-Output "${machine}: skipped, because this is $env:COMPUTERNAME"
        $skipped++
        continue
    }
    try {
        foreach ($name in @($Account, $acting) | Where-Object { $_ } | Select-Object -Unique) {
            Write-Output "${machine}: $name"
            # As with -Cluster -IfPresent: each node grants access to its own cluster, which needs no second login.
            $arguments = $name, $kind, ($name -eq $acting), $ServiceName, ($kind -ne 'Host'), $true, $dryRun, $RemoteAdministrators.IsPresent
            if ($Here) { & $prepare @arguments }
            else { Invoke-Command -ComputerName $machine -ArgumentList $arguments -ErrorAction Stop -ScriptBlock $prepare }
        }
    } catch {
        Write-Warning "${machine}: $_"
        $failed += $machine
    }
}
if ($failed) { throw "Not prepared: $($failed -join ', '). Fix the cause and run this again, or run it there with -Here." }
if ($skipped -eq $machines.Count) {
    throw [System.Collections.Generic.KeyNotFoundException] ("Nothing was prepared: no listed machine is named $env:COMPUTERNAME. " +
        'Run this on a listed machine, or list this one by that name.')
}
