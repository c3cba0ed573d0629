package standalone

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/atomicfile"
	"github.com/hypervigil/hypervigil/internal/platform/display"
	"github.com/hypervigil/hypervigil/internal/setup/discover"
)

// Cluster says where the first start begins to read. Credentials and CAFile are paths, and may be empty.
type Cluster struct {
	Node, Credentials, CAFile string
	// Terminal gets the progress for an operator who does not see the log. It may be nil.
	Terminal io.Writer
}

func (c Cluster) say(text string) {
	if c.Terminal != nil {
		fmt.Fprintln(c.Terminal, display.Line(text))
	}
}

// Discover writes hypervigil.yml for a machine, in the mode observe. An existing file stays as it is, so that the same command starts the
// program again.
func Discover(ctx context.Context, o Options, c Cluster) error {
	_, err := os.Stat(o.ConfigFile)
	if !errors.Is(err, fs.ErrNotExist) {
		if c.Node != "" {
			add := "hypervigil discover --update " + display.Shell(o.ConfigFile) + " --add " + display.Shell(c.Node) + " --write"
			o.Slog.Info("configuration exists, so the name is ignored", "config", o.ConfigFile, "to_add_it", add)
			c.say("The configuration exists. If it lacks this machine, run: " + add)
		}
		return err // nil if the file exists
	}
	if c.Node == "" {
		return fmt.Errorf("%s does not exist; to write it, name a Hyper-V host or a machine with SQL Server: hypervigil serve NAME",
			o.ConfigFile)
	}
	file, err := filepath.Abs(o.ConfigFile)
	if err != nil {
		return err
	}
	credentials, err := discover.ReadCredentials(c.Credentials)
	if err != nil {
		return err
	}
	start := discover.Start{Node: c.Node, CAFile: c.CAFile, Standalone: true}
	dataDir := filepath.Dir(config.Here().Ledger)
	if file != config.Here().File { // only an installation has the system's folder for data
		start.Ledger = "data/ledger.db"
		dataDir = filepath.Join(filepath.Dir(file), "data")
	}
	start.Memory = filepath.Join(dataDir, "rejected.json")
	o.Slog.Info("looking for SQL Servers", "machine", c.Node)
	c.say("Looking for SQL Servers through " + c.Node + " ...")
	text, facts, err := discover.New(ctx, start, credentials)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(file, text); err != nil {
		return err
	}
	o.Slog.Info("configuration written; nothing is changed on the machines", "config", file, "found", facts.Summary())
	c.say("Found " + facts.Summary())
	return nil
}
