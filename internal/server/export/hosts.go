package export

import (
	"cmp"
	"io"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Hosts writes a list of hosts.
func Hosts(w io.Writer, f Format, hosts []api.Host) error {
	fact := func(key string) func(api.Host) string {
		return func(h api.Host) string { return cmp.Or(h.Labels[key], h.Facts[key]) }
	}
	// A host that has never reported has empty cells.
	reported := func(cell func(api.Host) string) func(api.Host) string {
		return func(h api.Host) string {
			if h.Report == nil {
				return ""
			}
			return cell(h)
		}
	}
	return write(w, f, []column[api.Host]{
		{"name", func(h api.Host) string { return h.Name }},
		{"id", func(h api.Host) string { return h.ID }},
		{"offline", func(h api.Host) string { return strconv.FormatBool(h.Silent) }},
		{"last_seen", func(h api.Host) string { return stamp(h.Seen) }},
		{"os", fact("host.os")},
		{"release", fact("host.release")},
		{"arch", fact("host.arch")},
		{"kernel", reported(func(h api.Host) string { return h.Report.Kernel.Release })},
		{"live_patches", reported(enabledPatches)},
		{"reboot_needed", fact("host.reboot-needed")},
		{"mode", func(h api.Host) string { return string(h.Mode) }},
		{"agent", fact("host.agent")},
		{"joined", func(h api.Host) string { return stamp(h.Joined) }},
		{"quarantined_since", func(h api.Host) string { return stamp(h.QuarantinedSince) }},
		{"labels", assignedLabels},
		{"condition", func(h api.Host) string { return string(h.Condition) }},
		{"standing", func(h api.Host) string { return string(h.Standing) }},
		{"kernel_cves", cveCount(func(c *api.HostCVEs) (int, bool) { return c.Kernel, c.KernelUnknown })},
		{"package_cves", cveCount(func(c *api.HostCVEs) (int, bool) { return c.Packages, c.PackagesUnknown })},
	}, All(hosts))
}

// cveCount leaves the cell empty instead of claiming that a host has no CVEs, if that is unknown.
func cveCount(part func(*api.HostCVEs) (n int, unknown bool)) func(api.Host) string {
	return func(h api.Host) string {
		if h.CVEs == nil {
			return ""
		}
		n, unknown := part(h.CVEs)
		if n == 0 && unknown {
			return ""
		}
		return strconv.Itoa(n)
	}
}

func enabledPatches(h api.Host) string {
	var names []string
	for i, p := range h.Report.Live {
		if p.Enabled {
			names = append(names, h.Patch(i))
		}
	}
	return strings.Join(names, ",")
}

// assignedLabels leaves out the host's name and ID, which have their own columns.
func assignedLabels(h api.Host) string {
	labels := fleet.Labels{}
	for key, value := range h.Labels {
		if key != "host" && key != "name" {
			labels[key] = value
		}
	}
	return labels.String()
}
