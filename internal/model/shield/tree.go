package shield

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Module is one that a kernel ships.
type Module struct {
	Path   string   // as in the kernel's source: net/rds/rds.ko
	Needs  []string // modules that are loaded with it
	Device bool     // a device asks for it
	Soft   bool     // it has soft dependencies
}

// Tree are all modules of one kernel, by their names.
type Tree map[string]Module

// optional begin the paths of what may be blocked: protocols and interfaces that programs ask
// for. It lists what is allowed, so that whatever a later kernel brings elsewhere is not.
var optional = []string{"net/", "crypto/algif_aead.", "crypto/algif_rng.", "crypto/crypto_user.", "drivers/tty/n_gsm.", "drivers/tty/n_hdlc."}

// vital are the parts of those that carry storage, file systems or network cards.
var vital = []string{"net/sunrpc/", "net/ceph/", "net/9p/", "net/dns_resolver/", "net/tls/", "net/handshake/", "net/dsa/", "net/core/", "net/unix/",
	"net/packet/", "net/ipv6/ipv6.", "net/8021q/", "net/wireless/", "net/mac80211/", "net/rfkill/", "net/bluetooth/", "net/vmw_vsock/", "net/qrtr/"}

func (m Module) optional() bool {
	begins := func(prefix string) bool { return strings.HasPrefix(m.Path, prefix) }
	return !m.Device && slices.ContainsFunc(optional, begins) && !slices.ContainsFunc(vital, begins)
}

// driver reports whether hardware may need a module at any time, even if it was never loaded.
func (m Module) driver() bool {
	return m.Device || !m.optional() && !strings.HasPrefix(m.Path, "fs/") && !strings.HasPrefix(m.Path, "net/")
}

// watched reports whether the use of a module can be an obstacle to a block.
func (t Tree) watched(name string) bool {
	return t[name].optional() || slices.ContainsFunc(t[name].Needs, func(needed string) bool { return t[needed].optional() })
}

// affected returns some modules, followed by those that cannot be loaded without them.
func (t Tree) affected(names ...string) []string {
	all := slices.Clone(names)
	for _, name := range names {
		all = append(all, t.Breaks(name)...)
	}
	return all
}

// Breaks are the other modules that cannot be loaded while one is blocked, sorted.
func (t Tree) Breaks(name string) []string {
	seen := map[string]bool{name: true}
	for queue := []string{name}; len(queue) > 0; queue = queue[1:] {
		for other, m := range t {
			if slices.Contains(m.Needs, queue[0]) && !seen[other] {
				seen[other], queue = true, append(queue, other)
			}
		}
	}
	delete(seen, name)
	return slices.Sorted(maps.Keys(seen))
}

// Check says why a module is never blocked, nil if it may be.
func (t Tree) Check(name string) error {
	m, known := t[name]
	switch {
	case !known:
		return fmt.Errorf("this kernel has no module %s", name)
	case !m.optional():
		return fmt.Errorf("%s cannot be blocked: storage, file systems, network cards or other hardware may need it", name)
	case m.Soft:
		return fmt.Errorf("%s cannot be blocked: modprobe ignores the rule for a module with soft dependencies", name)
	}
	for _, other := range t.Breaks(name) {
		if t[other].driver() {
			return fmt.Errorf("%s cannot be blocked: %s depends on it", name, t[other].Path)
		}
	}
	return nil
}

// checkAll passes over modules that are not installed, unless none is.
func (t Tree) checkAll(names []string) error {
	installed := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return t[name].Path == "" })
	if len(installed) == 0 {
		installed = names
	}
	for _, name := range installed {
		if err := t.Check(name); err != nil {
			return err
		}
	}
	return nil
}

// Blockable are the modules that may be blocked, each with those that it Breaks.
func (t Tree) Blockable() map[string][]string {
	out := map[string][]string{}
	for name := range t {
		if t.Check(name) == nil {
			out[name] = t.Breaks(name)
		}
	}
	return out
}

// ByDevice says that an alias is one by which a bus asks for a driver: pci:v00008086d*.
func ByDevice(alias string) bool {
	return strings.Contains(alias, ":") && !strings.HasPrefix(alias, "devname:") && !strings.HasPrefix(alias, "ip_set_")
}
