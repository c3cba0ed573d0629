// Trial runs the manual's trial on one machine without an operator: the check-up, a crash of SQL Server that Hypervigil has to heal, and
// the conformance checks. The arguments after -- are the command that crashes SQL Server.
//
//	trial --program=hypervigil.exe --machine=NAME --credentials=credentials.yml --out=FOLDER -- COMMAND...
//
// Use only a machine that nobody needs. .ci/windows.ps1 prepares one.
package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/config"
)

const timeLimit = 20 * time.Minute

// With these, checkup reports findings. A new SQL Server has some, such as missing backups.
const (
	exitActNow = 3
	exitSoon   = 4
)

type trial struct {
	program, machine, credentials, caFile string
	database, listen, out                 string
	crash                                 []string
}

func main() {
	var t trial
	app := kingpin.New("trial", "Check one machine, crash its SQL Server, and let Hypervigil heal it.")
	app.Flag("program", "Path of the program hypervigil.").Required().ExistingFileVar(&t.program)
	app.Flag("machine", "Machine with one SQL Server that nobody needs.").Required().StringVar(&t.machine)
	app.Flag("credentials", "File with the section credentials.").Required().ExistingFileVar(&t.credentials)
	app.Flag("ca-file", "Use WinRM over HTTPS with certificates of this CA.").StringVar(&t.caFile)
	app.Flag("database", "Database for the drill's transactions.").Default("drill").StringVar(&t.database)
	app.Flag("listen", "Address of the console.").Default("127.0.0.1:9878").StringVar(&t.listen)
	app.Flag("out", "New folder for the configuration, the log and the reports.").Required().StringVar(&t.out)
	app.Arg("command", "Command that crashes SQL Server.").Required().StringsVar(&t.crash)
	kingpin.MustParse(app.Parse(os.Args[1:]))
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	app.FatalIfError(t.run(ctx), "")
	fmt.Println("The trial has passed.")
}

func (t trial) run(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	if err := os.Mkdir(t.out, 0o700); err != nil {
		return err
	}
	if err := t.checkup(ctx); err != nil {
		return fmt.Errorf("check-up: %w", err)
	}
	vm, err := allowRecovery(t.config())
	if err != nil {
		return err
	}
	// The conformance report is most useful if the recovery has failed.
	return errors.Join(t.heal(ctx, vm), t.conformance(ctx))
}

func (t trial) path(name string) string { return filepath.Join(t.out, name) }

func (t trial) config() string { return t.path("hypervigil.yml") }

func command(ctx context.Context, program string, args ...string) *exec.Cmd {
	c := exec.CommandContext(ctx, program, args...)
	c.Stdout = os.Stdout
	c.Stderr = os.Stderr
	fmt.Println("\n>", c)
	return c
}

// checkup also writes the configuration.
func (t trial) checkup(ctx context.Context) error {
	c := command(ctx, t.program, "checkup", t.machine, "--credentials="+t.credentials, "--ca-file="+t.caFile, "--save="+t.config())
	err := c.Run()
	switch c.ProcessState.ExitCode() {
	case exitActNow, exitSoon:
		return nil
	}
	return err
}

// allowRecovery sets the mode act, and returns the name of the only machine. It refuses a whole host or cluster.
func allowRecovery(file string) (vm string, err error) {
	c, err := config.Load(file)
	if err != nil {
		return "", err
	}
	if len(c.Clusters) != 1 || len(c.Clusters[0].VirtualMachines) != 1 {
		return "", fmt.Errorf("%s must list exactly one machine: name a single server with --machine", file)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	text = bytes.ReplaceAll(text, []byte("mode: observe"), []byte("mode: act"))
	// The default folder may have the data of an installed Hypervigil, or of an earlier trial.
	text = bytes.Replace(text, []byte("\nreceiver:\n"), []byte("\nreceiver:\n  ledger: {path: data/ledger.db}\n"), 1)
	return c.Clusters[0].Name + "/" + c.Clusters[0].VirtualMachines[0].Name, os.WriteFile(file, text, 0o600)
}

func (t trial) conformance(ctx context.Context) error {
	args := []string{"preflight", "conformance", "--config=" + t.config(), "--out=" + t.path("conformance")}
	_, err := os.Stat(t.path(drillReport))
	if err == nil {
		args = append(args, "--drill="+t.path("drill"))
	}
	if err := command(ctx, t.program, args...).Run(); err != nil {
		return fmt.Errorf("conformance: %w", err)
	}
	return nil
}
