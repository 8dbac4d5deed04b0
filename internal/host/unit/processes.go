package unit

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/ordering"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Process is a process of a service.
type Process struct {
	PID, Parent int
	// UID is its real user, and Program the path under which its executable was installed.
	UID     uint32
	Program string
	// Login is set if it has a login ID, which PAM gives to sessions and jobs. Only root can remove that.
	Login bool
	// Dir is its directory in /proc, and Name its command as the kernel knows it.
	Dir, Name string
	// Started is the time from the boot to its start.
	Started  time.Duration
	threaded bool
}

// clockTick is the unit of times in /proc, on every architecture that afloat runs on.
const clockTick = 10 * time.Millisecond

// Processes returns the processes of each service, with its users' jobs, oldest first. See ofCgroup for the names.
func Processes(root string) (map[string][]Process, error) {
	entries, err := os.ReadDir(filepath.Join(root, "proc"))
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	all, tops := map[string][]Process{}, topCgroups(root)
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		p := Process{PID: pid, Dir: filepath.Join(root, "proc", entry.Name())}
		name := ofCgroups(p.file("cgroup"), tops)
		if name == "" {
			continue
		}
		p.read()
		all[name] = append(all[name], p)
	}
	for _, list := range all {
		ordering.Sort(list, func(a, b Process) int { return cmp.Or(cmp.Compare(a.Started, b.Started), a.PID-b.PID) })
	}
	return all, nil
}

// unknownUser is the ID that no user has. The kernel shows it for a process without a login.
const unknownUser = math.MaxUint32

var realUser = lazy.Regexp(`(?m)^Uid:\t(\d+)`)

// file returns one of the process's files in /proc, or "" if the process has ended.
func (p Process) file(name string) string {
	text, _ := safefile.OfKernel(filepath.Join(p.Dir, name), 1<<20)
	return string(text)
}

func (p *Process) read() {
	const parentField, threadsField, startField = 1, 17, 19 // of those after the name
	stat := p.file("stat")
	if open, end := strings.IndexByte(stat, '('), strings.LastIndexByte(stat, ')'); open >= 0 && end > open {
		p.Name = stat[open+1 : end]
		if f := strings.Fields(stat[end+1:]); len(f) > startField {
			ticks, _ := strconv.ParseInt(f[startField], 10, 64)
			p.Parent, _ = strconv.Atoi(f[parentField])
			p.Started, p.threaded = time.Duration(ticks)*clockTick, f[threadsField] != "1"
		}
	}
	login := p.file("loginuid")
	p.Login = login != "" && login != fmt.Sprint(unknownUser)
	program, _ := os.Readlink(filepath.Join(p.Dir, "exe")) // a zombie has none
	p.Program, p.UID = InstalledName(program), unknownUser
	if match := realUser().FindStringSubmatch(p.file("status")); match != nil {
		uid, _ := strconv.ParseUint(match[1], 10, 32)
		p.UID = uint32(uid)
	}
}

// Arguments returns the command line, which the process can change.
func (p Process) Arguments() []string { return strings.Split(p.file("cmdline"), "\x00") }

// Threads returns the IDs of the process's threads, at most limit of them.
func (p Process) Threads(limit int) (ids []int) {
	if limit <= 0 {
		return nil
	}
	if !p.threaded {
		return []int{p.PID}
	}
	names, _ := safefile.Names(filepath.Join(p.Dir, "task"), limit) // it may have ended
	for _, name := range names {
		id, _ := strconv.Atoi(name) // digits
		ids = append(ids, id)
	}
	return ids
}

// ThreadName returns the name of one of the process's threads, or "" if it has ended.
func (p Process) ThreadName(id int) string {
	return strings.TrimSuffix(p.file(fmt.Sprintf("task/%d/comm", id)), "\n")
}

// sidelined matches what dpkg and rpm append to a file's name while they replace it.
var sidelined = lazy.Regexp(`(\.dpkg-(new|tmp)|;[0-9a-f]{8})$`)

// InstalledName returns the original path of a file in /proc that an update may have replaced.
func InstalledName(path string) string {
	return sidelined().ReplaceAllString(strings.TrimSuffix(path, " (deleted)"), "")
}

// serviceName matches a valid name. A user can give any name to a cgroup of their own.
var serviceName = lazy.Regexp(`^[A-Za-z0-9:_.@\\-]{1,200}\.service$`)

// cgroupsOf returns the paths in /proc/PID/cgroup that may be systemd's, by hierarchy. A container
// can have both hierarchies, though its systemd uses only one.
func cgroupsOf(groups string) (paths [2]string) {
	for line := range strings.Lines(groups) {
		switch f := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(f) < 3:
		case f[1] == "name=systemd":
			paths[0] = f[2]
		case f[1] == "":
			paths[1] = f[2]
		}
	}
	return paths
}

// topCgroups returns the cgroup that systemd manages, by hierarchy. It is "" unless the host is a container without a cgroup namespace.
func topCgroups(root string) (tops [2]string) {
	groups, _ := safefile.ReadFile(filepath.Join(root, "proc/1/cgroup")) // without it, the top is the root
	for i, path := range cgroupsOf(string(groups)) {
		if top, found := strings.CutSuffix(path, "/"+restart.Manager); found {
			tops[i] = top
		}
	}
	return tops
}

// ofCgroups is ofCgroup for the text of /proc/PID/cgroup.
func ofCgroups(groups string, tops [2]string) string {
	paths := cgroupsOf(groups)
	return cmp.Or(ofCgroup(paths[0], tops[0]), ofCgroup(paths[1], tops[1]))
}

// ofCgroup returns the unit that has a cgroup: a service, a user's service as user@1000.service/app.service,
// or restart.Manager. It returns "" for sessions and containers.
func ofCgroup(path, top string) (user string) {
	for part := range strings.SplitSeq(strings.TrimPrefix(path, top), "/") {
		switch {
		case part == "", strings.HasSuffix(part, ".slice"):
		case part == restart.Manager:
			return cmp.Or(user, part)
		case !serviceName().MatchString(part):
			return ""
		case user != "":
			return user + "/" + part
		case !OfUser(part):
			return part
		default:
			user = part
		}
	}
	return user
}

// OfUser reports whether a name that Processes returned is that of a user's service or manager.
func OfUser(name string) bool { return strings.HasPrefix(name, "user@") }
