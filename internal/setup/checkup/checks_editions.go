package checkup

import "github.com/hypervigil/hypervigil/internal/setup/finding"

// editionChecks lists the limits of editions.
func editionChecks() []check {
	return []check{
		{
			name: "SQLServerExpressLimit", urgency: Soon, title: "A database is almost as large as SQL Server Express allows.",
			why: "At 10 GB, or 50 GB from SQL Server 2025 on, it accepts no new data (errors 1105 and 1827). A larger disk does not help. " +
				"If a database was not opened, the whole size of its files counts.",
			fix: finding.Say("Delete or archive old rows, or change the edition with SQL Server Setup. To see the size of the " +
				"files, in SQL Server:").
				Run("SELECT physical_name, size / 128 AS mebibytes FROM sys.master_files ORDER BY size DESC;  -- {server}"),
			detail: percent("of the limit"),
		},
		{
			name: "Evaluation", urgency: Soon, expr: `max by (cluster, vm, sql_instance) (mssql_server_info{edition=~".*Evaluation.*"})`,
			title: "SQL Server is an evaluation copy.", why: "It expires 180 days after its setup, and then does not start again.",
			fix: finding.Say("Enter a product key in SQL Server Setup: Maintenance, Edition Upgrade."),
		},
	}
}
