package unit

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// Process is a process of a service.
type Process struct {
	PID int
	// Dir is its directory in /proc, and Name its command as the kernel knows it.
	Dir, Name string
	// Started is the time from the boot to its start.
	Started time.Duration
}

// clockTick is the unit of times in /proc, on every architecture that afloat runs on.
const clockTick = 10 * time.Millisecond

// Processes returns the processes of each service, oldest first. See ofCgroup for the names.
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
		groups, _ := safefile.ReadFile(filepath.Join(p.Dir, "cgroup")) // it may have ended
		paths := cgroupsOf(string(groups))
		name := cmp.Or(ofCgroup(paths[0], tops[0]), ofCgroup(paths[1], tops[1]))
		if name == "" {
			continue
		}
		stat, _ := safefile.ReadFile(filepath.Join(p.Dir, "stat"))
		if open, end := bytes.IndexByte(stat, '('), bytes.LastIndexByte(stat, ')'); open >= 0 && end > open {
			const startField = 19 // of those after the name
			p.Name = string(stat[open+1 : end])
			if f := bytes.Fields(stat[end+1:]); len(f) > startField {
				ticks, _ := strconv.ParseInt(string(f[startField]), 10, 64)
				p.Started = time.Duration(ticks) * clockTick
			}
		}
		all[name] = append(all[name], p)
	}
	for _, list := range all {
		slices.SortFunc(list, func(a, b Process) int { return cmp.Or(cmp.Compare(a.Started, b.Started), a.PID-b.PID) })
	}
	return all, nil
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
