package ctl

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/reporting/overview"
)

// configHelp describes the path of hypervigil.yml.
const configHelp = "Path of hypervigil.yml. Default: the one in this folder, or else the installed one."

// configFlag adds --config.
func configFlag(c *kingpin.CmdClause) *kingpin.FlagClause {
	return c.Flag("config", configHelp).Default(localOrInstalled(config.Here().File)).PlaceHolder("FILE")
}

// localOrInstalled returns the default path of a file. It prefers a file of the same name in the working folder, and then the installed
// one. If neither exists, it returns the local name. A file that this user may not see counts as installed, so that the later error names
// the permission.
func localOrInstalled(installed string) string {
	local := filepath.Base(installed)
	if _, err := os.Lstat(local); err == nil {
		return local
	}
	if _, err := os.Stat(installed); errors.Is(err, fs.ErrNotExist) {
		return local
	}
	return installed
}

// addConfig adds "config check".
func (l *commandLine) addConfig() {
	group := l.app.Command("config", "Commands for hypervigil.yml.")
	check := group.Command("check", "Check hypervigil.yml and print every error with its line. "+
		"This does not read password files. For that, pass --config.check to serve, or to each of the separate programs.")
	file := check.Arg("file", configHelp).Default(localOrInstalled(config.Here().File)).String()
	flag := check.Flag("config", "The same as the argument, as other commands have it.").Hidden().String()
	examples(check, "config check")
	l.run[check.FullCommand()] = func() error {
		*file = cmp.Or(*flag, *file)
		cfg, err := config.Load(*file)
		if err != nil {
			return err
		}
		if cfg.Standalone && l.program.CheckNotify != nil {
			if err := l.program.CheckNotify(*file); err != nil {
				return err
			}
		}
		err = cfg.CheckConsole()
		if err != nil && !errors.Is(err, fs.ErrPermission) { // only the program's user may read these files
			return err
		}
		for _, w := range cfg.Warnings() {
			fmt.Fprintln(l.stderr, "warning: "+w)
		}
		_, err = fmt.Fprintf(l.stdout, "%s is valid: %s\n", *file, describeSize(cfg))
		return err
	}
}

// describeSize says how much a configuration contains.
func describeSize(cfg *config.Config) string {
	var nodes, vms, instances, services int
	for _, cl := range cfg.Clusters {
		nodes += len(cl.Nodes)
		vms += len(cl.VirtualMachines)
		for _, vm := range cl.VirtualMachines {
			instances += len(vm.SQLServers)
			services += len(vm.Services)
		}
	}
	others := ""
	if services > 0 {
		others = fmt.Sprintf(", other services %d", services)
	}
	terms := overview.SiteTerms(cfg)
	return fmt.Sprintf("%ss %d, %ss %d, virtual machines %d, SQL Server instances %d%s, policies %d",
		terms.Cluster, len(cfg.Clusters), terms.Node, nodes, vms, instances, others, len(cfg.Receiver.Policies))
}
