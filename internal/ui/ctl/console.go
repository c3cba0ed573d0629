package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kingpin/v2"
	"go.yaml.in/yaml/v3"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/setup/sharing"
)

// addConsole adds the commands that edit console.yml.
func (l *commandLine) addConsole(ctx context.Context) {
	group := l.app.Command("console", "Open the console to other machines, and say who may sign in. A reload applies each change.")
	l.addShare(ctx, group)

	password := group.Command("password", "Add an operator who may sign in and approve, or replace a lost password.")
	added := password.Arg("name", "Name of the person, as the audit log will show it.").Required().String()
	examples(password, "console password grace")
	l.editsConsole(password, func(e *consoleEdit) error { return e.newPassword(*added) })

	remove := group.Command("remove", "Remove an operator, and end their sessions. Without people, the console closes.")
	removed := remove.Arg("name", "Name of the person.").Required().String()
	examples(remove, "console remove grace")
	l.editsConsole(remove, func(e *consoleEdit) error { return e.remove(*removed) })

	closing := group.Command("close", "Close the console to other machines. Passwords and the certificate stay.")
	examples(closing, "console close")
	l.editsConsole(closing, func(e *consoleEdit) error {
		e.close()
		return nil
	})
}

// consoleEdit is a change of console.yml. Nothing is written or printed before all of it has succeeded.
type consoleEdit struct {
	*config.Console
	configFile string
	files      []output
	report     []string
}

// editsConsole registers a command that changes console.yml. Only share may create the file.
func (l *commandLine) editsConsole(cmd *kingpin.CmdClause, change func(*consoleEdit) error) {
	file := configFlag(cmd).String()
	l.receiver.flags(cmd) // for the reload that the command suggests
	l.run[cmd.FullCommand()] = func() error {
		e, err := beginConsoleEdit(*file)
		if err != nil {
			return withRightsHint(err)
		}
		if e.URL == "" && cmd.FullCommand() != "console share" {
			return errors.New("the console is not shared; to share it, run: hypervigil console share")
		}
		if err := change(e); err != nil {
			return err
		}
		if err := e.save(); err != nil {
			return withRightsHint(err)
		}
		p := &printer{w: l.stdout}
		for _, line := range e.report {
			p.line("%s", line)
		}
		p.line("To apply this, run: hypervigil reload")
		return p.err
	}
}

func withRightsHint(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%w; run this command as root or as an administrator", err)
	}
	return err
}

func beginConsoleEdit(configFile string) (*consoleEdit, error) {
	cfg, err := config.Load(configFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; run this command in the folder of hypervigil.yml, or name the file with --config", err)
	}
	if err != nil {
		return nil, err
	}
	if !cfg.Standalone {
		return nil, fmt.Errorf("%s is for the separate programs; give the receiver TLS and users with --web.config.file", configFile)
	}
	console, err := config.ReadConsole(config.ConsoleFile(configFile))
	if err != nil {
		return nil, err
	}
	if console == nil {
		console = &config.Console{}
	}
	if console.People == nil {
		console.People = map[string]string{}
	}
	return &consoleEdit{Console: console, configFile: configFile}, nil
}

func (e *consoleEdit) say(format string, args ...any) {
	e.report = append(e.report, fmt.Sprintf(format, args...))
}

func (e *consoleEdit) folder() string { return filepath.Dir(e.configFile) }

// listedName returns a name as console.yml has it, because case does not matter at the sign-in.
func (e *consoleEdit) listedName(name string) (string, bool) {
	for listed := range e.People {
		if strings.EqualFold(listed, name) {
			return listed, true
		}
	}
	return name, false
}

func (e *consoleEdit) newPassword(name string) error {
	if err := checkPersonName(name); err != nil {
		return err
	}
	name, _ = e.listedName(name)
	password := sharing.NewPassword()
	e.People[name] = config.PasswordHash(password)
	e.say("Name:         %s", name)
	e.say("Password:     %s (shown only now)", password)
	return nil
}

func (e *consoleEdit) remove(name string) error {
	name, listed := e.listedName(name)
	if !listed {
		return fmt.Errorf("%q has no sign-in; these people have one: %q", name, e.Names())
	}
	delete(e.People, name)
	e.say("%s will be signed out, and cannot sign in again.", name)
	if len(e.People) == 0 {
		e.close()
	}
	return nil
}

func (e *consoleEdit) close() {
	e.Closed = true
	e.say("The console at %s will close.", e.URL)
}

func (e *consoleEdit) save() error {
	text, err := yaml.Marshal(e.Console)
	if err != nil {
		return err
	}
	const heading = "# \"hypervigil console share\" and the related commands write this file.\n"
	e.writePrivate(config.ConsoleFile(e.configFile), append([]byte(heading), text...))
	return putAll(io.Discard, e.files)
}

// writePrivate adds a file that only the user of the running program may read.
func (e *consoleEdit) writePrivate(path string, content []byte) {
	e.files = append(e.files, output{path: path, content: content, force: true, rights: e.giveToProgram})
}

// giveToProgram gives a file that root writes to the owner of hypervigil.yml. If that is root, or the file is the installed one, the
// service's user gets it.
func (e *consoleEdit) giveToProgram(file string) error {
	info, err := os.Stat(e.configFile)
	if err != nil || os.Geteuid() != 0 {
		return err
	}
	installed, err := os.Stat(config.Here().File)
	isInstalled := err == nil && os.SameFile(info, installed)
	if isInstalled || ownerID(info) == 0 {
		return giveToReceiver(file)
	}
	return os.Chown(file, ownerID(info), -1)
}
