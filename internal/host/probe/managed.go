package probe

import (
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// managedLayout matches the mount points that programs create on demand. The kernel does not record
// who mounted something, and a program's data directory can be anywhere, so this goes by the layout
// below that directory. A mount that matches nothing holds the reboot up, which is the safe mistake.
var managedLayout = lazy.Regexp(strings.Join([]string{
	`^/(run|tmp)/`,        // the mount point itself does not survive a reboot
	`^/media/[^/]+/[^/]+`, // udisks: /media/USER/LABEL
	`^(/var/lib/snapd)?/snap/`,
	`/[0-9a-f]{64}(/|$)`,               // a container, layer or volume id
	`/pods/[^/]+/volume(s|-subpaths)/`, // kubelet
	`/plugins/kubernetes\.io/`,
	`/io\.containerd\.[^/]+/`,
	`/volumes/[^/]+/_data$`, // Docker and Podman
	`/devicemapper/mnt/`,
	`/storage-pools/[^/]+`,                       // LXD and Incus
	`/csi/.*/(staging|per-alloc)/`,               // Nomad
	`/alloc/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[^/]+/`, // Nomad
	// Deep in a runtime's default directory. One level down is where administrators add disks.
	`^/var/lib/(docker|containers|containerd|kubelet)/[^/]+/`,
}, "|"))

// holdsData reports whether a mount is of a disk or a server, and not one that a program makes as it needs it.
func holdsData(where, what string) bool {
	storage := strings.HasPrefix(what, "/dev/") || strings.Contains(what, ":/") || strings.HasPrefix(what, "//")
	return storage && where != "/" && !managedLayout().MatchString(where)
}

// mount is a line of the mount table.
type mount struct{ parent, device, root, where, kind, options string }

// harmlessMounts returns the mount points that the mount table shows to be no loss: those that an automounter
// or a running service brings back, and directories bound onto themselves, as container runtimes do to set propagation.
func (h *Host) harmlessMounts(running []unit) map[string]bool {
	text, _ := safefile.ReadFile(filepath.Join(h.Root, "proc/1/mountinfo")) // without it, no mount is excused
	byID := map[string]mount{}
	for line := range strings.Lines(string(text)) {
		left, right, _ := strings.Cut(line, " - ")
		if f, of := strings.Fields(left), strings.Fields(right); len(f) > 4 && len(of) > 0 {
			byID[f[0]] = mount{f[1], f[2], unescaped.Replace(f[3]), unescaped.Replace(f[4]), of[0], of[len(of)-1]}
		}
	}
	served := h.servedByServices(slices.Collect(maps.Values(byID)), running)
	lost, harmless := map[string]bool{}, map[string]bool{}
	for _, m := range byID {
		parent := byID[m.parent]
		ontoItself := m.device == parent.device && m.root == path.Join(parent.root, strings.TrimPrefix(m.where, parent.where))
		automatic := false
		for up, steps := m, 0; up.kind != "" && steps < len(byID) && !automatic; up, steps = byID[up.parent], steps+1 {
			automatic = up.kind == "autofs"
			if up.where == "/" {
				break
			}
		}
		// Several mounts can share a mount point, and each must be harmless.
		lost[m.where] = lost[m.where] || !automatic && !ontoItself && !served[m.device]
		harmless[m.where] = !lost[m.where]
	}
	return harmless
}

// mountPointsWith returns the places that have one of some options in fstab. The kernel does not show them all.
func (h *Host) mountPointsWith(options ...string) map[string]bool {
	text, _ := safefile.Bytes(filepath.Join(h.Root, "etc/fstab"), maxConfig) // without it, there are none
	places := map[string]bool{}
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if len(f) < 4 || strings.HasPrefix(f[0], "#") {
			continue
		}
		for option := range strings.SplitSeq(f[3], ",") {
			if slices.Contains(options, option) {
				places[path.Clean(unescaped.Replace(f[1]))] = true
			}
		}
	}
	return places
}
