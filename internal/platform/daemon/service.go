package daemon

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/hypervigil/hypervigil/internal/platform/winservice"
)

// serviceTimeout limits how long start and stop wait for the service.
const serviceTimeout = 90 * time.Second

// service has the commands for the Windows service.
type service struct {
	install, update, start, stop, remove, run *kingpin.CmdClause
	account                                   *string
}

func addService(app *kingpin.Application) service {
	parent := app.Command("service", "Commands for the Windows service of this program. They fail on other systems.")
	s := service{
		install: parent.Command("install", "Install the service. It starts with Windows, with the flags that you pass here."),
		update:  parent.Command("update", "Correct how an installed service starts with Windows. It keeps its account and its flags."),
		start:   parent.Command("start", "Start the service and wait until it runs."),
		stop:    parent.Command("stop", "Stop the service and wait until it has stopped."),
		remove:  parent.Command("remove", "Remove the service, which must be stopped, its scheduled task and its source in the event log."),
		run:     parent.Command("run", "Run as a service. Only the Windows service control manager can start this command."),
	}
	s.account = s.install.Flag("account", "Service account without a password: DOMAIN\\name$ (group managed service account) or NT "+
		"AUTHORITY\\NetworkService. "+
		"Default: the virtual account of the service.").String()
	return s
}

// do runs a command and returns a message about the result.
func (s service) do(p *Program, command string, args []string, serve Serve) (string, error) {
	message, err := s.manage(p, command, args, serve)
	if err != nil {
		return "", fmt.Errorf("%s %s: %w", p.Name, command, err)
	}
	return message, nil
}

// manage runs a command. The message is valid only if there is no error.
func (s service) manage(p *Program, command string, args []string, serve Serve) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), serviceTimeout)
	defer cancel()
	switch command {
	case s.run.FullCommand():
		return "", p.serveService(serve)
	case s.install.FullCommand():
		return s.installProgram(ctx, p, args)
	case s.update.FullCommand():
		return winservice.Update(ctx, p.Name)
	case s.start.FullCommand():
		return "service started", winservice.Start(ctx, p.Name)
	case s.stop.FullCommand():
		return "service stopped", winservice.Stop(ctx, p.Name)
	default:
		return "service removed", winservice.Remove(ctx, p.Name)
	}
}

// installProgram installs the running executable as a service, with the flags in args.
func (s service) installProgram(ctx context.Context, p *Program, args []string) (message string, err error) {
	parsed, err := p.ParseContext(args)
	if err != nil {
		return "", err
	}
	path, err := os.Executable()
	if err != nil {
		return "", err
	}
	spec, err := s.spec(p, parsed, path, filepath.Abs)
	if err != nil {
		return "", err
	}
	commandLine, err := winservice.Install(spec)
	if err != nil {
		return "", err
	}
	howItStarts, err := winservice.Update(ctx, p.Name)
	if err != nil {
		return "", errors.Join(err, winservice.Remove(ctx, p.Name))
	}
	return "installed: " + commandLine + "\n" + howItStarts, nil
}

// pathFlags are the flags with a file or folder name. They become absolute, because Windows chooses the working directory of a service.
func pathFlags() []string { return []string{"config.file", "web.config.file", "storage.path"} }

// spec returns the service for a parsed command line, with the flags of the program in their order and without those of the installation.
func (s service) spec(
	p *Program, parsed *kingpin.ParseContext, path string, absolute func(string) (string, error),
) (winservice.Spec, error) {
	spec := winservice.Spec{
		Name: p.Name, DisplayName: "Hypervigil (" + p.Name + ")", Description: p.description, Path: path,
		Args: []string{"service", "run"}, Account: *s.account,
	}
	if spec.Account == "" {
		spec.Account = winservice.DefaultAccount(p.Name)
	}
	hasConfigFile := false
	for _, element := range parsed.Elements {
		clause, isFlag := element.Clause.(*kingpin.FlagClause)
		if !isFlag || element.Value == nil {
			continue
		}
		if clause == s.install.GetFlag("account") { // it belongs to the installation, not to the program
			continue
		}
		flag := clause.Model()
		if flag.Name == "config.file" {
			hasConfigFile = true
		}
		if flag.IsBoolFlag() {
			spec.Args = append(spec.Args, boolArgument(flag.Name, *element.Value))
			continue
		}
		argument, err := valueArgument(flag.Name, *element.Value, absolute)
		if err != nil {
			return spec, err
		}
		spec.Args = append(spec.Args, argument)
	}
	if !hasConfigFile { // the default is relative
		argument, err := valueArgument("config.file", *p.file, absolute)
		if err != nil {
			return spec, err
		}
		spec.Args = append(spec.Args, argument)
	}
	return spec, nil
}

// boolArgument returns a boolean flag as it is written on a command line.
func boolArgument(name, value string) string {
	if value == "true" {
		return "--" + name
	}
	return "--no-" + name
}

// valueArgument returns a flag with a value as it is written on a command line. The value of one of pathFlags becomes absolute.
func valueArgument(name, value string, absolute func(string) (string, error)) (string, error) {
	if slices.Contains(pathFlags(), name) && value != "" {
		path, err := absolute(value)
		if err != nil {
			return "", err
		}
		value = path
	}
	return "--" + name + "=" + value, nil
}

// serveService is like serve, with the service control manager instead of signals and the event log instead of standard error.
func (p *Program) serveService(serve Serve) (err error) {
	events, closeEvents, err := winservice.Events(p.Name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeEvents()) }()
	logger, slogger := p.logs.NewEvents(events, &p.output)
	p.output.ReportTo(logger)
	return winservice.Serve(p.Name, func(ctx context.Context, ready func(), reload <-chan os.Signal) error {
		defer p.output.Flush() // here, because Serve ends the process after an error
		err := serve(ctx, p.newRun(logger, slogger, reload, ready))
		logFailure(logger, p.Name, err)
		return err
	})
}
