-- Creates Hypervigil's monitoring login on a SQL Server 2016 or later, with the least permissions.
-- Run this as a member of sysadmin, and again after each update of Hypervigil. Running it twice does no harm.
--
-- SQL Server 2014 and older are not supported: they lack sys.dm_hadr_database_replica_states.secondary_lag_seconds and the time of the last
-- successful DBCC CHECKDB (which 2016 has since Service Pack 2).
--
-- What each permission is for. The names in quotation marks are pages on learn.microsoft.com.
--
--   (none)          mssql_up, mssql_server_info, mssql_database_state and the rest of sys.databases:
--                   everybody has VIEW ANY DATABASE ("sys.databases").
--   VIEW SERVER STATE; since SQL Server 2022 VIEW SERVER PERFORMANCE STATE is enough
--                   start time ("sys.dm_os_sys_info"), logs, waits, requests, transactions, counters, workers, replicas of
--                   availability groups ("System dynamic management views"), volumes ("sys.dm_os_volume_stats"), memory
--                   dumps ("sys.dm_server_memory_dumps").
--                   Without it Hypervigil does not know which transactions a hung SQL Server had open, and does not restart
--                   it without approval (G36).
--   VIEW SERVER STATE on every version
--                   nodes of a failover cluster instance ("sys.dm_os_cluster_nodes") and sp_server_diagnostics
--                   ("sp_server_diagnostics"), for which VIEW SERVER PERFORMANCE STATE is not documented to be enough.
--                   Without it Hypervigil does not know whether a hung SQL Server still works for connected users, and does
--                   not restart it without approval (G8).
--   VIEW ANY DEFINITION
--                   files ("sys.master_files"), availability groups ("sys.availability_groups") and offline databases, which
--                   sys.databases hides without ALTER ANY DATABASE or CREATE DATABASE. Without it there are no rows, and no error.
--   CONNECT ANY DATABASE
--                   how much of each file is in use ("sys.dm_db_file_space_usage", "GRANT Server Permissions").
--   SELECT on msdb.dbo.backupset
--                   the time of the last backups ("backupset").
--   SELECT on msdb.dbo.sysjobs, syscategories, sysjobservers and sysjobactivity
--                   failed and overlong jobs of SQL Server Agent. These tables have names and times, not the jobs' steps.
--
-- None of them allows reading data in your tables.

USE master;
IF SUSER_ID(N'hypervigil') IS NULL
    CREATE LOGIN hypervigil WITH PASSWORD = N'<a long random password>', CHECK_POLICY = ON, DEFAULT_DATABASE = master;
GRANT VIEW SERVER STATE TO hypervigil;
GRANT VIEW ANY DEFINITION TO hypervigil;
GRANT CONNECT ANY DATABASE TO hypervigil;
GO

USE msdb;
IF DATABASE_PRINCIPAL_ID(N'hypervigil') IS NULL
    CREATE USER hypervigil FOR LOGIN hypervigil;
GRANT SELECT ON dbo.backupset TO hypervigil;
GRANT SELECT ON dbo.sysjobs TO hypervigil;
GRANT SELECT ON dbo.syscategories TO hypervigil;
GRANT SELECT ON dbo.sysjobservers TO hypervigil;
GRANT SELECT ON dbo.sysjobactivity TO hypervigil;
GO

-- Contained availability groups (SQL Server 2022 and later) have an msdb of their own, for jobs and backups ("What is a contained availability
-- group?"). Run this on the primary of each such group, connected to the instance and not to the listener:
-- USE [<group>_msdb];
-- CREATE USER hypervigil FOR LOGIN hypervigil;
-- GRANT SELECT ON dbo.backupset TO hypervigil;
-- GRANT SELECT ON dbo.sysjobs TO hypervigil;
-- GRANT SELECT ON dbo.syscategories TO hypervigil;
-- GRANT SELECT ON dbo.sysjobservers TO hypervigil;
-- GRANT SELECT ON dbo.sysjobactivity TO hypervigil;

-- Windows account (scheme kerberos or ntlm): write [CORP\hv-sql] instead of hypervigil everywhere above, and create the login like this
-- ("CREATE LOGIN"):
-- IF SUSER_ID(N'CORP\hv-sql') IS NULL
--     CREATE LOGIN [CORP\hv-sql] FROM WINDOWS WITH DEFAULT_DATABASE = master;

-- Availability groups: run this script on each replica, because logins and msdb belong to the instance. A database user, such as that of the
-- write probe, finds its login by the SID, so the SID must be the same on every replica. Windows accounts have the same SID everywhere. For
-- a login with a password, read the SID on the first replica and create the login with it on the others ("CREATE LOGIN", SID):
-- SELECT SUSER_SID(N'hypervigil');
-- CREATE LOGIN hypervigil WITH PASSWORD = N'<the same password>', SID = 0x<answer of the first replica>, CHECK_POLICY = ON, DEFAULT_DATABASE = master;

-- SQL Server 2022 and later, if VIEW SERVER STATE is too much for you: grant this instead, and do without mssql_diagnostics:
-- GRANT VIEW SERVER PERFORMANCE STATE TO hypervigil;

-- If you audit successful logins: Hypervigil logs in every 5 s, or every second. Exclude it ("CREATE SERVER AUDIT (Transact-SQL)", WHERE):
-- ALTER SERVER AUDIT [<your audit>] WHERE server_principal_name <> 'hypervigil';

-- Only for the collector admin_connection, which is off by default. The dedicated administrator connection accepts only members of sysadmin,
-- and connections over the network only with this option ("Diagnostic connection for database administrators", "remote admin connections
-- server configuration option"):
-- CREATE LOGIN [hypervigil-admin] WITH PASSWORD = N'<another long random password>', CHECK_POLICY = ON, DEFAULT_DATABASE = master;
-- ALTER SERVER ROLE sysadmin ADD MEMBER [hypervigil-admin];
-- EXECUTE sp_configure 'remote admin connections', 1; RECONFIGURE;

-- Only for the collector write_probe, which is off by default: a table with one row in the database that you want to test, and the right to
-- update it. The login can neither read the table nor make it grow ("UPDATE (Transact-SQL)": SELECT is needed only for a WHERE).
-- USE [sales];
-- CREATE TABLE dbo.hypervigil_write_probe (hypervigil_written datetime2 NOT NULL);
-- INSERT INTO dbo.hypervigil_write_probe VALUES (SYSUTCDATETIME());
-- CREATE USER hypervigil FOR LOGIN hypervigil;
-- GRANT UPDATE ON dbo.hypervigil_write_probe TO hypervigil;
