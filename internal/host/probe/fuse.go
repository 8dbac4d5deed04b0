package probe

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
)

// fuseServer is a process that has /dev/fuse open.
type fuseServer struct {
	// devices are those of the file systems that it serves, if the kernel names them.
	devices []string
	args    []string
	uid     string
	// service is set if it belongs to a running service, and not to a login below one.
	service bool
	// foreign is set if it has a mount namespace of its own, as in a container.
	foreign bool
}

// maxDescriptors bounds the search in one process. /dev/fuse is opened early.
const maxDescriptors = 4096

const noSession = "4294967295"

var (
	fuseConnection = lazy.Regexp(`(?m)^fuse_connection:\s*(\d+)`)
	realUID        = lazy.Regexp(`(?m)^Uid:\s*(\d+)`)
	fuseOwner      = lazy.Regexp(`\buser_id=\d+`)
)

// owner returns the ID of the user who mounted a FUSE file system.
func (m mount) owner() string {
	return strings.TrimPrefix(fuseOwner().FindString(m.options), "user_id=")
}

// fuseServers ignores errors: a process may end, and a mount without a known server blocks the reboot.
func (h *Host) fuseServers(running []unit) (servers []fuseServer) {
	processes, _ := filepath.Glob(filepath.Join(h.Root, "proc/[0-9]*"))
	ours, _ := os.Readlink(filepath.Join(h.Root, "proc/1/ns/mnt"))
	for _, dir := range processes {
		read := func(name string) string {
			text, _ := safefile.ReadFile(filepath.Join(dir, name))
			return string(text)
		}
		var s fuseServer
		serves := false
		fds, _ := safefile.Names(filepath.Join(dir, "fd"), maxDescriptors)
		for _, fd := range fds {
			if file, _ := os.Readlink(filepath.Join(dir, "fd", fd)); file != "/dev/fuse" {
				continue
			}
			serves = true
			if m := fuseConnection().FindStringSubmatch(read("fdinfo/" + fd)); m != nil {
				device, _ := strconv.ParseUint(m[1], 10, 32)
				s.devices = append(s.devices, fmt.Sprintf("%d:%d", device>>20, device&(1<<20-1))) // the kernel's own encoding
			}
		}
		if !serves {
			continue
		}
		for arg := range strings.SplitSeq(read("cmdline"), "\x00") {
			s.args = append(s.args, path.Clean(arg))
		}
		if m := realUID().FindStringSubmatch(read("status")); m != nil {
			s.uid = m[1]
		}
		name, session := service(read("cgroup")), read("sessionid")
		s.service = (session == "" || session == noSession) && slices.ContainsFunc(running, func(u unit) bool { return u["Id"] == name })
		namespace, _ := os.Readlink(filepath.Join(dir, "ns/mnt"))
		s.foreign = namespace != ours
		servers = append(servers, s)
	}
	return servers
}

// servedByServices returns the devices of the FUSE file systems that running services serve.
// Such a service mounts its file system again when it starts.
//
// Only recent kernels say which process serves which file system. Otherwise the mount point among
// a process's arguments does. A user's remaining file systems count only if services must serve all of them.
func (h *Host) servedByServices(mounts []mount, running []unit) map[string]bool {
	mounts = slices.DeleteFunc(slices.Clone(mounts), func(m mount) bool {
		kind, _, _ := strings.Cut(m.kind, ".")
		return kind != "fuse" && kind != "fuseblk"
	})
	if len(mounts) == 0 {
		return nil
	}
	served := map[string]bool{}
	services, others := map[string]int{}, map[string]int{} // the servers of no known mount, by user
	for _, s := range h.fuseServers(running) {
		known := len(s.devices) > 0
		for _, m := range mounts {
			named := slices.Contains(s.args, m.where) && (s.service || s.uid == m.owner())
			if slices.Contains(s.devices, m.device) || len(s.devices) == 0 && named {
				byService, seen := served[m.device]
				served[m.device], known = s.service && (byService || !seen), true
			}
		}
		switch {
		case known || s.foreign:
		case s.service:
			services[s.uid]++
		default:
			others[s.uid]++
		}
	}
	remaining := map[string][]string{} // devices by user
	for _, m := range mounts {
		if _, seen := served[m.device]; !seen && !slices.Contains(remaining[m.owner()], m.device) {
			remaining[m.owner()] = append(remaining[m.owner()], m.device)
		}
	}
	for uid, devices := range remaining {
		for _, device := range devices {
			served[device] = others[uid] == 0 && services[uid] >= len(devices)
		}
	}
	return served
}
