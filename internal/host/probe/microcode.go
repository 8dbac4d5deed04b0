package probe

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgdb"
)

// microcodeOf has the packages that hold nothing but one vendor's microcode.
var microcodeOf = map[string][]string{
	"GenuineIntel": {"intel-microcode", "microcode_ctl"},
	"AuthenticAMD": {"amd64-microcode", "amd-ucode-firmware"},
}

var (
	vendorLine     = lazy.Regexp(`(?m)^vendor_id\s*: (\S+)`)
	hypervisorFlag = lazy.Regexp(`(?m)^flags\s*:.* hypervisor\b`)
)

// processor is what decides which microcode a boot of the host loads.
type processor struct {
	vendor string // "" if unknown, and on architectures without microcode
	guest  bool   // the host is a container or a virtual machine, so its boot loads none
}

func (h *Host) processor() processor {
	if boot.InContainer(h.Root) {
		return processor{guest: true}
	}
	var p processor
	info := h.head("proc/cpuinfo")
	if match := vendorLine().FindStringSubmatch(info); match != nil {
		p.vendor = match[1]
	}
	// Xen loads microcode when its control domain reboots.
	p.guest = hypervisorFlag().MatchString(info) && !strings.Contains(h.head("proc/xen/capabilities"), "control_d")
	return p
}

// head returns the start of a file, or "" if it cannot be read. That is enough for the first processor.
func (h *Host) head(name string) string {
	f, err := safefile.Open(filepath.Join(h.Root, name))
	if err != nil {
		return ""
	}
	defer f.Close()
	text, _ := io.ReadAll(io.LimitReader(f, 8<<10))
	return string(text)
}

// ignores reports whether a package is microcode that a boot of the host would not load.
func (p processor) ignores(name string) bool {
	name, _, _ = strings.Cut(name, ":") // Debian may add the architecture
	for vendor, names := range microcodeOf {
		if slices.Contains(names, name) {
			return p.guest || p.vendor != "" && p.vendor != vendor
		}
	}
	return false
}

// microcodeCheck is the result of microcode, which holds until packages change.
type microcodeCheck struct {
	stamp string
	names []string
}

// microcode returns the packages with this processor's microcode that were installed after the boot.
// Debian's request no reboot, and RHEL's only through the optional needs-restarting.
func (h *Host) microcode(ctx context.Context, p processor) ([]string, error) {
	candidates := microcodeOf[p.vendor]
	if p.guest || len(candidates) == 0 {
		return nil, nil
	}
	stamp := h.PackageStamp()
	if last := h.microcodeCheck.Load(); last != nil && last.stamp == stamp {
		return last.names, nil
	}
	database := pkgdb.Database{Root: h.Root, Format: pkgdb.FormatOf(h.Root), Ask: h.Ask}
	installed, err := database.InstalledSince(ctx, bootedAt())
	if err != nil {
		return nil, fmt.Errorf("check for new microcode: %w", err)
	}
	if p.vendor == "AuthenticAMD" && h.has("usr/lib/firmware/amd-ucode") { // RHEL 8 and 9 have no separate package
		candidates = append(slices.Clip(candidates), "linux-firmware")
	}
	names := slices.DeleteFunc(slices.Clone(candidates), func(name string) bool { return installed[name].IsZero() })
	h.microcodeCheck.Store(&microcodeCheck{stamp, names})
	return names, nil
}
