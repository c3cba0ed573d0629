// Package installation adapts commands and links to the installation that shows them.
//
// Rules, runbooks, hints and findings are written for the usual installation: hypervigil.yml has the path of the package, the console has
// its default address, and no command needs a token. Fit adds to each command in such a text what another installation needs:
//
//	site := installation.Installation{Program: "hypervigil", Receiver: "http://127.0.0.1:9000"}
//	site.Fit("Run: hypervigilctl status") // Run: hypervigil status --receiver.url http://127.0.0.1:9000
//
// The package is pure, and safe for concurrent use.
package installation

import (
	"path/filepath"

	"github.com/hypervigil/hypervigil/internal/config"
	"github.com/hypervigil/hypervigil/internal/platform/display"
)

// DefaultReceiver is the address that commands use without --receiver.url.
const DefaultReceiver = "http://127.0.0.1:9878"

// AnyToken stands for the file with the reader's personal token, which only the reader knows.
const AnyToken = "FILE"

// ApproversHeader is in the receiver's responses if it has approvers. A client then adds the token to the commands that it suggests.
const ApproversHeader = "X-Hypervigil-Approvers"

// Installation is what commands and links depend on. An empty field changes nothing.
type Installation struct {
	// Program replaces hypervigilctl in commands, and in a runbook also hypervigil.
	Program string
	// Config is the path of hypervigil.yml.
	Config string
	// Receiver, Connection, HTTPConfig and Token are the values of --receiver.url, --connection, --http.config.file and --token-file.
	Receiver, Connection, HTTPConfig, Token string
	// Console is the console's URL. Links use it only if it is Reachable.
	Console string
}

// OfProcess returns the installation of this program with the configuration in a file.
func OfProcess(file string) Installation {
	return Installation{Program: display.Program, Config: Absolute(file)}
}

// Absolute returns a path that names the same file from every folder. An empty path stays empty.
func Absolute(path string) string {
	absolute, err := filepath.Abs(path)
	if path == "" || err != nil {
		return path
	}
	return absolute
}

// WithApprovers returns the installation with AnyToken, if the configuration has approvers.
func (i Installation) WithApprovers(cfg *config.Config) Installation {
	if len(cfg.Receiver.Approvers) > 0 {
		i.Token = AnyToken
	}
	return i
}
