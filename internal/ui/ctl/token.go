package ctl

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
)

// approverName is a name that can be a part of a file's name on every system.
// It is compiled only when needed, because that takes 2 MB.
const approverName = `^[\p{L}\p{N}][\p{L}\p{N}._@-]{0,63}$`

func checkPersonName(name string) error {
	if !regexp.MustCompile(approverName).MatchString(name) {
		return usageError{fmt.Errorf("invalid name %q: use up to 64 letters, digits and . _ @ -", name)}
	}
	return nil
}

// addToken adds "token".
func (l *commandLine) addToken() {
	c := l.app.Command("token", "Create the personal token of an approver, and print the entry for receiver.approvers. The token is "+
		"written beside hypervigil.yml, or into the subfolder \"receiver\" if there is one.")
	name := c.Arg("name", "Name of the person, as the audit log will show it.").Required().String()
	file := configFlag(c).String()
	examples(c, "token ada")
	l.run[c.FullCommand()] = func() error {
		if err := checkPersonName(*name); err != nil {
			return err
		}
		if _, err := os.Stat(*file); err != nil {
			return fmt.Errorf("find the configuration: %w; name it with --config", err)
		}
		relativePath := "approver-" + *name + ".token"
		// On Windows the exporter can read the configuration's folder. So install.ps1 creates the subfolder "receiver", which is closed to
		// the exporter.
		if private, err := os.Stat(filepath.Join(filepath.Dir(*file), "receiver")); err == nil && private.IsDir() {
			relativePath = "receiver/" + relativePath
		}
		path := filepath.Join(filepath.Dir(*file), relativePath)
		if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%s exists; to replace the token, delete this file first", path)
		}
		token := output{path: path, content: []byte(rand.Text() + "\n"), rights: giveToReceiver}
		if err := putAll(io.Discard, []output{token}); err != nil {
			return err
		}
		p := &printer{w: l.stdout}
		p.line("The token of %s is in %s. Give it only to this person, who signs in to the console with it.", *name, path)
		p.line("Add this to the section receiver of %s, and then run \"%s reload\":\n", *file, program)
		p.line("  approvers:\n    - {name: %q, token_file: %q}", *name, "./"+relativePath)
		return p.err
	}
}

// giveToReceiver lets the package's user read a private file, if root writes it. Otherwise the file stays with the user who runs this. On
// Windows it inherits the permissions of its folder.
func giveToReceiver(file string) error {
	owner, err := user.Lookup(receiverUser)
	if err != nil || os.Geteuid() != 0 {
		return nil
	}
	uid, err := strconv.Atoi(owner.Uid)
	if err != nil {
		return err
	}
	return os.Chown(file, uid, -1)
}
