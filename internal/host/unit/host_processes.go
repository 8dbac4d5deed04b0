package unit

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/model/restart"
)

// HostProcess is a process that root has started on the host, in any unit.
type HostProcess struct {
	Process
	// Service is the system service that it runs in, or "".
	Service string
}

// maxHostProcesses bounds the result of HostProcesses.
const maxHostProcesses = 4096

// HostProcesses returns the processes of some programs, by their base names. Unlike Processes, it covers scopes.
// It omits those inside containers, and those of other users unless they are in machine.slice, where only root can put one.
func HostProcesses(root string, wanted func(program string) bool) (all []HostProcess) {
	proc := filepath.Join(root, "proc")
	link := func(pid, name string) string {
		target, _ := os.Readlink(filepath.Join(proc, pid, name)) // it may have ended
		return target
	}
	entries, _ := os.ReadDir(proc) // Processes reports the error
	tops, namespace := topCgroups(root), link("1", "ns/pid")
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || !wanted(filepath.Base(InstalledName(link(entry.Name(), "exe")))) || link(entry.Name(), "ns/pid") != namespace {
			continue
		}
		p := HostProcess{Process: Process{PID: pid, Dir: filepath.Join(proc, entry.Name())}}
		p.read()
		groups := p.file("cgroup")
		if name := ofCgroups(groups, tops); !OfUser(name) && name != restart.Manager {
			p.Service = name
		}
		if p.UID == 0 || inMachineSlice(groups, tops) {
			all = append(all, p)
		}
		if len(all) == maxHostProcesses {
			break
		}
	}
	return all
}

// inMachineSlice reports whether the text of /proc/PID/cgroup is that of a guest. Without systemd-machined, libvirt uses /machine.
func inMachineSlice(groups string, tops [2]string) bool {
	for i, path := range cgroupsOf(groups) {
		path = strings.TrimPrefix(path, tops[i])
		if strings.HasPrefix(path, "/machine.slice/") || strings.HasPrefix(path, "/machine/") {
			return true
		}
	}
	return false
}

// IsServiceName reports whether a text is a valid name of a service.
func IsServiceName(name string) bool { return serviceName().MatchString(name) }
