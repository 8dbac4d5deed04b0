package probe

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/modprobe"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Modules are those of the kernel that are loaded, and what keeps others from being loaded. What
// cannot be read is left out: nothing is taken for a hindrance that is not known to be one.
func (h *Host) Modules() (wire.Modules, error) {
	var m wire.Modules
	loaded, err := safefile.ReadFile(filepath.Join(h.Root, "proc/modules"))
	if err == nil {
		m.Loaded = []string{}
		for line := range strings.Lines(string(loaded)) {
			name, _, _ := strings.Cut(line, " ")
			m.Loaded = append(m.Loaded, name)
		}
		slices.Sort(m.Loaded)
		m.Digest = wire.DigestModules(m.Loaded)
	}
	m.Namespaces = h.namespaces()
	blocked, blocks := h.blocked()
	m.Blocked = blocked
	if len(m.Loaded) > wire.MaxModules || len(m.Blocked) > wire.MaxModules {
		return wire.Modules{}, errors.New("too many kernel modules to report")
	}
	return m, errors.Join(err, blocks)
}

// namespaces says whether any user can make user namespaces. Debian has a switch of its own for that.
func (h *Host) namespaces() string {
	on := wire.NamespacesOn
	for _, s := range []struct{ file, off string }{
		{"user/max_user_namespaces", "0"}, {"kernel/unprivileged_userns_clone", "0"},
	} {
		value, err := safefile.ReadFile(filepath.Join(h.Root, "proc/sys", s.file))
		switch {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			on = ""
		case strings.TrimSpace(string(value)) == s.off:
			return wire.NamespacesOff
		}
	}
	return on
}

// blocked are the modules that nothing can have loaded.
func (h *Host) blocked() ([]string, error) {
	if off, _ := safefile.ReadFile(filepath.Join(h.Root, "proc/sys/kernel/modules_disabled")); strings.TrimSpace(string(off)) == "1" {
		return []string{"*"}, nil
	}
	c, err := modprobe.Host{Root: h.Root}.Config()
	if err != nil { // what was not read may overrule any block
		return nil, err
	}
	return c.Blocked(), nil
}
