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

// Processes returns the processes of each service, oldest first. See OfCgroup for the names.
func Processes(root string) (map[string][]Process, error) {
	entries, err := os.ReadDir(filepath.Join(root, "proc"))
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	all := map[string][]Process{}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		p := Process{PID: pid, Dir: filepath.Join(root, "proc", entry.Name())}
		groups, _ := os.ReadFile(filepath.Join(p.Dir, "cgroup")) // it may have ended
		name := OfCgroup(string(groups))
		if name == "" {
			continue
		}
		stat, _ := os.ReadFile(filepath.Join(p.Dir, "stat"))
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

// OfCgroup returns the unit of a process, given its /proc/PID/cgroup: a service, a user's service
// as user@1000.service/app.service, or restart.Manager. It returns "" for sessions and containers.
func OfCgroup(groups string) (name string) {
	for line := range strings.Lines(groups) {
		f := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(f) < 3 || f[1] != "" && f[1] != "name=systemd" {
			continue
		}
		for part := range strings.SplitSeq(f[2], "/") {
			isService := strings.HasSuffix(part, ".service") && serviceName().MatchString(part)
			switch {
			case part == restart.Manager:
				return cmp.Or(name, part)
			case strings.HasSuffix(part, ".scope"):
				return ""
			case !isService:
			case name != "":
				return name + "/" + part
			case !strings.HasPrefix(part, "user@"):
				return part
			default:
				name = part
			}
		}
	}
	return name
}

// OfUser reports whether a name that OfCgroup returned is that of a user's service or manager.
func OfUser(name string) bool { return strings.HasPrefix(name, "user@") }
