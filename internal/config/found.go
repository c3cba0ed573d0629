package config

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"go.yaml.in/yaml/v3"
)

// Found is the content of found.yml: how the clusters with discovery differ from hypervigil.yml. It names no account and no policy.
type Found struct {
	Clusters map[string]FoundCluster `yaml:"clusters"`
}

// FoundCluster is what discovery knows about one cluster.
type FoundCluster struct {
	Nodes       []FoundNode   `yaml:"nodes,omitempty"`
	VMs         []FoundVM     `yaml:"virtual_machines,omitempty"`
	Unmonitored []Unmonitored `yaml:"unmonitored,omitempty"`
}

// FoundNode is a node that is new (only Name), has left (only Was), or has another name or address (both).
type FoundNode struct {
	Was        string    `yaml:"was,omitempty"`
	WasAddress string    `yaml:"was_address,omitempty"`
	Name       string    `yaml:"name,omitempty"`
	Address    string    `yaml:"address,omitempty"`
	Since      time.Time `yaml:"since"`
}

// Identity is what leads to a VM.
type Identity struct {
	ID      string `yaml:"id,omitempty"`
	Group   string `yaml:"group"`
	VMName  string `yaml:"vm_name"`
	Address string `yaml:"address,omitempty"` // of its guest
}

// Identity returns that of an entry.
func (v *VirtualMachine) Identity() Identity {
	return Identity{ID: v.ID, Group: v.GroupName(), VMName: v.HyperVName(), Address: v.Guest.Address}.On(v.RunsOn)
}

// FoundVM is a VM that hypervigil.yml lacks, or describes differently.
type FoundVM struct {
	Name string `yaml:"name"`
	// Was is what hypervigil.yml said, or else what was first found.
	Was         Identity      `yaml:"was"`
	Now         Identity      `yaml:"now"`
	FormerNames []string      `yaml:"former_names,omitempty"`
	SQLServers  []FoundServer `yaml:"sql_servers,omitempty"`
	// When each thing last happened. Added is zero for a VM of hypervigil.yml.
	Added       time.Time `yaml:"added,omitempty"`
	Renamed     time.Time `yaml:"renamed,omitempty"`
	Replaced    time.Time `yaml:"replaced,omitempty"`
	Readdressed time.Time `yaml:"readdressed,omitempty"`
	Removed     time.Time `yaml:"removed,omitempty"`
	Returned    time.Time `yaml:"returned,omitempty"`
}

// Describes reports whether the record is about the machine of an entry. If the entry has no ID, any edit may mean another machine.
// But only an ID allows commands for a VM that has replaced another one.
func (f FoundVM) Describes(vm *VirtualMachine) bool {
	switch {
	case f.Name != vm.Name:
		return false
	case vm.ID == "":
		return vm.Identity() == f.Was || !f.Replaced.IsZero()
	}
	return !vm.IsNot(f.Was.ID) || !vm.IsNot(f.Now.ID)
}

// FoundServer is an instance that was added or removed. Added is zero for one of hypervigil.yml.
type FoundServer struct {
	Instance string    `yaml:"instance"`
	Address  string    `yaml:"address,omitempty"`
	Strict   bool      `yaml:"strict,omitempty"`
	Added    time.Time `yaml:"added,omitempty"`
	Removed  time.Time `yaml:"removed,omitempty"`
}

// Unmonitored is a VM or an instance that discovery has seen and not added.
type Unmonitored struct {
	Name     string    `yaml:"name"`
	Group    string    `yaml:"group"`
	Instance string    `yaml:"instance,omitempty"`
	Why      string    `yaml:"why"`
	Since    time.Time `yaml:"since"`
	// Asked is the last login, if that was refused. Reported is when its problem had lasted long enough for a message.
	Asked    time.Time `yaml:"asked,omitempty"`
	Reported time.Time `yaml:"reported,omitempty"`
}

// maxFound limits the size of found.yml. A VM takes about 500 bytes.
const maxFound = 32 << 20

// FoundFile returns the path of found.yml.
func (c *Config) FoundFile() string {
	return cmp.Or(c.FoundPath, filepath.Join(filepath.Dir(c.Receiver.Ledger.Path), "found.yml"))
}

// FoundCopy returns the path of a copy of found.yml. Without it, a start with a damaged file would forget what was found, and end its
// alerts. Discovery cannot find a SQL Server again whose guest is down.
func (c *Config) FoundCopy() string { return c.FoundFile() + ".copy" }

// ReadFound reads found.yml, and checks that it fits the configuration, which must come from LoadFrom. A missing file is an empty one.
// With an error, it returns what can be used: the part that fits, or the copy of a damaged file.
func (c *Config) ReadFound() (Found, error) {
	found, err := decodeFound(c.FoundFile())
	if errors.Is(err, fs.ErrNotExist) {
		return Found{}, nil
	}
	if err != nil {
		copied, copyErr := decodeFound(c.FoundCopy())
		if copyErr != nil {
			return Found{}, err
		}
		return c.Fitting(copied), fmt.Errorf("%w; its copy is used", err)
	}
	if err := c.CheckFound(found); err != nil {
		return c.Fitting(found), err
	}
	return found, nil
}

func decodeFound(path string) (found Found, err error) {
	text, err := ReadText(path, maxFound)
	if err != nil {
		return Found{}, err
	}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&found); err != nil {
		return Found{}, fmt.Errorf("%s is damaged: %w", path, err)
	}
	return found, nil
}

// CheckFound applies the rules for the clusters of hypervigil.yml to the result of WithFound.
func (c *Config) CheckFound(found Found) error {
	p := newProblems(c.FoundFile())
	v := &validator{problems: p, main: p, config: c.WithFound(found), exists: func(string) bool { return false }}
	for _, cl := range c.Clusters {
		v.origins = append(v.origins, origin{problems: p, path: cl.Name})
	}
	v.clusters()
	return joinProblems(p)
}

// withFoundFile merges found.yml. A file that cannot be used prevents no start.
func (c *Config) withFoundFile() *Config {
	if !c.Discovers() {
		return c
	}
	found, err := c.ReadFound()
	merged := c.WithFound(found)
	if err != nil {
		merged.foundWarnings = []string{fmt.Sprintf("%v; what cannot be used is ignored until discovery writes the file again", err)}
	}
	return merged
}
