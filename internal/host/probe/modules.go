package probe

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// loads are the files and folders that say which modules are loaded, and by whom.
var loads = []string{"etc/modules", "etc/modules-load.d", "run/modules-load.d", "usr/local/lib/modules-load.d", "usr/lib/modules-load.d", "proc/cmdline",
	"etc/initramfs-tools", "etc/dracut.conf.d", "etc/modprobe.d", "usr/lib/modprobe.d", "etc/udev/rules.d", "usr/lib/udev/rules.d", "etc/systemd/system", "usr/lib/systemd/system"}

// requested are beginnings of modules that the kernel asks for by name when they are used.
var requested = []string{"sch_", "cls_", "act_", "em_", "tcp_", "ip_vs_", "iptable_", "ip6table_", "arptable_", "ebtable_", "nf_log_", "dm_", "cpufreq_", "vfio_", "target_core_"}

// loadedByHand are modules that nothing would load again: no device, file system or the
// like asks for them, no other module needs them, and no configuration names them.
func (h *Host) loadedByHand(context.Context) ([]string, error) {
	release, err := safefile.ReadFile(filepath.Join(h.Root, "proc/sys/kernel/osrelease"))
	if err != nil {
		return nil, fmt.Errorf("list manually loaded modules: %w", err)
	}
	tables := "lib/modules/" + strings.TrimSpace(string(release)) + "/modules."
	left, err := h.unasked(tables + "alias")
	if err != nil || len(left) == 0 {
		return nil, err
	}
	var named []string
	part := func(c rune) bool {
		return c == '-' || c == '_' || c >= '0' && c <= '9' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z'
	}
	h.eachWord(append(slices.Clone(loads), tables+"softdep", tables+"devname"), part, func(word string) {
		if word = strings.ReplaceAll(word, "-", "_"); slices.Contains(left, word) {
			named = append(named, word)
		}
	})
	var byHand []string
	for _, module := range missing(named, left) {
		byHand = append(byHand, "module "+module+" was loaded manually and is not in any configuration file")
	}
	return byHand, nil
}

// unasked are the loaded modules that neither another module nor, by the table of aliases,
// anything else asks for. Live patches are none: they have their own way back.
func (h *Host) unasked(table string) ([]string, error) {
	loaded, err := safefile.ReadFile(filepath.Join(h.Root, "proc/modules"))
	if err != nil {
		return nil, fmt.Errorf("list manually loaded modules: %w", err)
	}
	var left []string
	for line := range strings.Lines(string(loaded)) { // name, size, uses, modules that need it, state, address, taints
		f := strings.Fields(line)
		livePatch := len(f) > 6 && strings.Contains(f[6], "K")
		if len(f) > 3 && f[3] == "-" && !livePatch && !slices.ContainsFunc(requested, func(p string) bool { return strings.HasPrefix(f[0], p) }) {
			left = append(left, f[0])
		}
	}
	aliases, err := safefile.ReadFile(filepath.Join(h.Root, table))
	if err != nil {
		return nil, fmt.Errorf("list manually loaded modules: %w", err)
	}
	for line := range strings.Lines(string(aliases)) { // alias PATTERN MODULE
		if f := strings.Fields(line); len(f) == 3 {
			left = slices.DeleteFunc(left, func(module string) bool { return module == f[2] })
		}
	}
	return left, nil
}
