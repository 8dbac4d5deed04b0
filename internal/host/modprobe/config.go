package modprobe

import (
	"errors"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

// configDirs are where modprobe finds its configuration. A file hides those of its name in later ones.
var configDirs = []string{"etc/modprobe.d", "run/modprobe.d", "usr/local/lib/modprobe.d", "usr/lib/modprobe.d", "lib/modprobe.d"}

// Config is what modprobe is told about blocks, by anybody.
type Config struct {
	blocks []string
	// loads are patterns of modules for which a block may come to nothing: they have soft
	// dependencies, or another install command.
	loads []string
}

// Config reads all of it, and the soft dependencies of every installed kernel.
func (h Host) Config() (c Config, err error) {
	named := map[string]string{}
	for _, dir := range slices.Backward(configDirs) {
		files, _ := filepath.Glob(filepath.Join(h.Root, dir, "*.conf"))
		for _, file := range files {
			named[filepath.Base(file)] = file
		}
	}
	shipped, _ := filepath.Glob(filepath.Join(h.Root, "lib/modules/*/modules.softdep"))
	for _, file := range slices.AppendSeq(shipped, maps.Values(named)) {
		err = errors.Join(err, eachLine(file, 3, c.take))
	}
	return c, err
}

func (c *Config) take(line []string) {
	name, program := kernel.ModuleName(line[1]), filepath.Base(line[2])
	switch {
	case line[0] == "install" && len(line) == 3 && (program == "false" || program == "true"):
		c.blocks = append(c.blocks, name)
	case line[0] == "install", line[0] == "softdep":
		c.loads = append(c.loads, name)
	}
}

// Overrules says that modprobe may load a module although it is told not to.
func (c Config) Overrules(name string) bool {
	return slices.ContainsFunc(c.loads, func(pattern string) bool { is, _ := path.Match(pattern, name); return is })
}

// Blocked are the modules that modprobe does not load whatever asks for them, sorted. A mere
// "blacklist" does not do that: it leaves the module's own name.
func (c Config) Blocked() []string {
	names := slices.Compact(slices.Sorted(slices.Values(c.blocks)))
	return slices.DeleteFunc(names, func(name string) bool { return strings.ContainsAny(name, "*?[") || c.Overrules(name) })
}
