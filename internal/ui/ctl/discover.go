package ctl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/discover"
	"github.com/hypervigil/hypervigil/internal/setup/installation"
)

// addDiscover adds "discover".
func (l *commandLine) addDiscover(ctx context.Context) {
	c := l.app.Command("discover", "Find the SQL Servers and services of a machine, and write the hypervigil.yml "+
		"that monitors them. Nothing is changed. "+discover.RolesRule+".")
	parsedNode := nodeArgument(c, anyMachine+" With an IP address, only IP addresses are used and written.")
	credentials := c.Flag("credentials", "File with the section credentials of a hypervigil.yml. "+
		"Default: the account that runs this command.").String()
	caFile := c.Flag("ca-file", "Use WinRM over HTTPS with certificates of this CA. Default: HTTP with encrypted messages.").String()
	out := c.Flag("out", "File to create, such as hypervigil.yml. An existing one is never replaced. Default: standard output.").String()
	standalone := l.program.standaloneFlag(c)
	update := c.Flag("update", "Compare this hypervigil.yml with its machines instead, and list what has changed.").String()
	write := c.Flag("write", "With --update: write the changes into the file. Everything else in it stays as it is.").Bool()
	var addition discover.Addition
	c.Flag("add", "With --update: also add this machine. It only observes.").PlaceHolder("NAME").StringVar(&addition.Machine)
	c.Flag("to", "With --add: the entry that gets the machine, and whose accounts read it. Default: a new entry with the accounts of "+
		"the first one, or the entry of a host's replica partner.").PlaceHolder("ENTRY").StringVar(&addition.To)
	refresh := c.Flag("refresh", "Write the found.yml of this hypervigil.yml, for its entries with discovery. Run it from a timer.").String()
	examples(c, "discover hv1.corp.example --out hypervigil.yml", "discover --update hypervigil.yml --write",
		"discover --update hypervigil.yml --add sql02.corp.example --write")
	l.run[c.FullCommand()] = func() error {
		node, err := parsedNode()
		hasFlagsForNewFile := cmp.Or(node, *credentials, *caFile, *out) != ""
		hasOtherFlags := hasFlagsForNewFile || *update != "" || *write
		switch {
		case err != nil:
			return err
		case addition.To != "" && addition.Machine == "":
			return errors.New("--to needs --add")
		case addition.Machine != "" && *update == "":
			return errors.New("--add needs --update")
		case *refresh != "" && hasOtherFlags:
			return errors.New("--refresh reads everything from the file; leave out the name and all other flags")
		case *refresh != "":
			return l.refreshFound(ctx, *refresh)
		case *update != "" && hasFlagsForNewFile:
			return errors.New("--update reads machines and credentials from the file; leave out the name, --credentials, --ca-file and --out. " +
				"For a further machine, use --add")
		case *update != "":
			return l.updateConfiguration(ctx, *update, addition, *write)
		case *write:
			return errors.New("--write needs --update")
		case node == "":
			return errors.New("discover needs the name of a machine, or --update")
		}
		start := discover.Start{Node: node, CAFile: *caFile, Standalone: *standalone}
		return l.discoverCluster(ctx, start, *credentials, *out)
	}
}

// updateConfiguration compares a hypervigil.yml with its clusters, and reports the changes. If write is set, it saves them first.
func (l *commandLine) updateConfiguration(ctx context.Context, path string, addition discover.Addition, write bool) error {
	changes, err := discover.Add(ctx, path, addition, rejectedFile(config.Default()), progress(l.stderr))
	if err != nil {
		return err
	}
	if write {
		if err := saveChanges(changes); err != nil {
			return err
		}
	}
	if addition.Machine != "" && !write {
		changes.Warnings = append(changes.Warnings, "nothing is written without --write")
	}
	l.configFile = path
	if cfg, err := config.Load(path); err == nil && cfg.Standalone {
		changes.Services = false // the advice is about the files of a separate Prometheus
	}
	return l.reportChanges(changes)
}

// discoverCluster writes the configuration for a cluster to the file out, or to stdout if out is empty.
func (l *commandLine) discoverCluster(ctx context.Context, start discover.Start, credentialsFile, out string) error {
	if err := checkAbsent(out); err != nil {
		return err
	}
	credentials, err := discover.ReadCredentials(credentialsFile)
	if err != nil {
		return err
	}
	start.Memory = rejectedFile(config.Default())
	start.Progress = progress(l.stderr)
	content, facts, err := discover.New(ctx, start, credentials)
	if err != nil {
		return err
	}
	if out == "" {
		_, err = l.stdout.Write(content)
	} else {
		err = saveConfiguration(l.stdout, out, content)
	}
	if err != nil {
		return err
	}
	return say(l.stderr, "%s", facts.Summary())
}

// reportChanges writes the warnings of an update to stderr, and the changes to stdout.
func (l *commandLine) reportChanges(changes discover.Changes) error {
	for _, warning := range changes.Warnings {
		fmt.Fprintln(l.stderr, "warning: "+warning)
	}
	return printChanges(l.stdout, changes)
}

// saveChanges replaces the files of a configuration with their updated content.
func saveChanges(changes discover.Changes) error {
	var files []output
	for name, text := range changes.Files {
		files = append(files, output{path: name, content: text, force: true})
	}
	return putAll(io.Discard, files)
}

// standaloneFlag adds the flag that says for which program a new configuration is. By default, hypervigil writes one for itself.
func (p Program) standaloneFlag(c *kingpin.CmdClause) *bool {
	return c.Flag("standalone", `Write the configuration for "hypervigil serve", and not for the separate programs. `+
		"This is the default in the program hypervigil.").Default(strconv.FormatBool(p.Name == "hypervigil")).Bool()
}

const anyMachine = "A Windows machine with SQL Server, a Hyper-V host, or any node of a failover cluster, by its full name."

// nodeArgument lets a command take the machine at which it begins to read, as an argument or as --node. Call the returned function
// after parsing to get the node.
func nodeArgument(c *kingpin.CmdClause, help string) func() (string, error) {
	argument := c.Arg("name", help).String()
	flag := c.Flag("node", "The same as the argument.").String()
	return func() (string, error) {
		if *argument != "" && *flag != "" {
			return "", usageError{fmt.Errorf("two machines, %s and %s; one is enough", *argument, *flag)}
		}
		return cmp.Or(*argument, *flag), nil
	}
}

// checkAbsent returns an error if there is a file at path, which may have edits. This is checked before the cluster is read.
func checkAbsent(path string) error {
	if path == "" {
		return nil
	}
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return errors.Join(err, existsError(path))
	}
	return nil
}

// existsError is the error for a configuration that exists.
func existsError(path string) error {
	return fmt.Errorf("%s exists already; to add what is new and keep your edits, run: %s discover --update %s --write",
		path, program, display.Shell(path))
}

// printChanges lists what has changed in the clusters of a configuration.
func printChanges(w io.Writer, changes discover.Changes) error {
	if len(changes.Lines) == 0 {
		return say(w, "nothing has changed")
	}
	for _, line := range changes.Lines {
		if err := say(w, "%s", line); err != nil {
			return err
		}
	}
	for _, text := range changes.ByHand {
		_, err := fmt.Fprintf(w, "\nAdd this to the file yourself, because its layout does not allow an automatic change:\n%s", text)
		if err != nil {
			return err
		}
	}
	if changes.Observing {
		err := say(w, "\nA VM with \"policy: %s\" gets no command. To allow recovery, give it another policy of receiver.policies "+
			"in the file, and run: %s reload", config.ObservedPolicy, program)
		if err != nil {
			return err
		}
	}
	if changes.Services {
		return say(w, "\nPrometheus needs scrape jobs for the services. To add those that are missing, run: %s",
			installation.GenerateAll(config.Here().File)) // Fit inserts the real path
	}
	return nil
}
