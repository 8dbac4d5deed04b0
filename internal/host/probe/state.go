// Package probe looks at a host around a disruption: who objects to it, what would not
// survive it, and whether the host is afterwards what it was before.
package probe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/safefile"
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/wayin"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// Host is the machine that is looked at.
type Host struct {
	Root string      // where its files are: "/"
	Ask  boot.Runner // for questions to its service manager
	Run  boot.Runner // for its owner's programs, which may need every right
	// ReadOnly is Run for the built-in configuration tests. It may be nil.
	ReadOnly boot.Runner
	Bare     bool // there is no systemd, so it has no units
	// Program runs Battery as a process of its own, outside of the agent's sandbox: `PROGRAM probe`.
	Program string
	// Caller is the service that has started this process, if the process has left it.
	Caller         string
	survey         surveyCache
	restored       restoredCache
	threads        threadLog
	logins         wayin.Passes
	kernelCheck    atomic.Pointer[kernelCheck]
	microcodeCheck atomic.Pointer[microcodeCheck]
	booted         atomic.Bool // systemd has finished starting, which lasts until the next boot
}

// OfThisHost asks systemd, if there is one.
func OfThisHost(program string) *Host {
	if _, err := os.Stat("/run/systemd/system"); err != nil { // see sd_booted(3)
		return &Host{Root: "/", Ask: boot.Here, Run: boot.Here, Bare: true, Program: program}
	}
	return &Host{Root: "/", Ask: boot.Here, Run: (&boot.SharedUnits{}).Run, ReadOnly: (&boot.SharedUnits{ReadOnly: true}).Run, Program: program}
}

// State is what of a host has to be the same after a reboot.
type State struct {
	Failed []string `json:"failed,omitempty"` // units
	Mounts []string `json:"mounts,omitempty"` // those that the host's configuration keeps mounted
	// MountUnits are the unit files of those mounts that an administrator or a program has defined by one.
	MountUnits map[string]string `json:"mount_units,omitempty"`
	Routes     []string          `json:"routes,omitempty"` // by default
	Probes     []Result          `json:"probes,omitempty"`
}

// onDemandMount matches the mounts that have a unit file, and still come and go: snaps and container images.
var onDemandMount = lazy.Regexp(`^(/var/lib/snapd)?/snap/|^/var/snap/|^/run/(snapd|user|credentials)/`)

// State says how the host is now.
func (h *Host) State(ctx context.Context) (State, error) {
	mounts, err := h.show(ctx, mountProperties, "--state=active", "*mount") // also automounts
	if err != nil {
		return State{}, err
	}
	s := State{MountUnits: map[string]string{}}
	ofUsers, manual := h.mountPointsWith("user", "users", "owner", "group"), h.mountPointsWith("noauto")
	for _, u := range mounts {
		unwanted := u["WantedBy"]+u["RequiredBy"]+u["TriggeredBy"] == ""
		if ofUsers[u["Where"]] || manual[u["Where"]] && unwanted { // a user or a job may unmount it at any time
			continue
		}
		if u["ActiveState"] == "active" && u["Where"] != "" && u["FragmentPath"] != "" && u["Transient"] != "yes" && !onDemandMount().MatchString(u["Where"]) {
			s.Mounts = append(s.Mounts, u["Where"])
			if strings.HasPrefix(u["FragmentPath"], "/etc/systemd/system/") {
				s.MountUnits[u["Where"]] = filepath.Join(h.Root, u["FragmentPath"])
			}
		}
	}
	if s.Failed, err = h.failed(ctx); err != nil {
		return State{}, err
	}
	s.Routes, err = h.routes()
	return s, err
}

// PackageStamp returns a text that changes when a package is installed or removed, even if dpkg is interrupted.
func (h *Host) PackageStamp() string {
	return Stamp(h.Root, append([]string{"var/lib/dpkg/updates"}, PackageDatabases...))
}

// failed returns the failed units, except those that any user can make fail.
func (h *Host) failed(ctx context.Context) (names []string, err error) {
	if h.Bare {
		return nil, nil
	}
	text, err := h.Ask(ctx, "systemctl", "list-units", "--plain", "--no-legend", "--full", "--state=failed")
	if err != nil {
		return nil, fmt.Errorf("list failed units: %w", err)
	}
	for line := range strings.Lines(text) {
		if name, _, _ := strings.Cut(strings.TrimSpace(line), " "); name != "" && !restart.UserControlled(name) {
			names = append(names, name)
		}
	}
	return names, nil
}

// Since returns what is worse than before.
func (s State) Since(before State) (worse []verdict.Observation) {
	for _, unit := range missing(before.Failed, s.Failed) {
		worse = append(worse, verdict.Observe(verdict.UnitFailed, unit, "unit "+unit+" has failed")...)
	}
	for _, path := range missing(s.Mounts, before.Mounts) {
		worse = append(worse, verdict.Observe(verdict.MountLost, path, path+" is no longer mounted")...)
	}
	for _, route := range missing(s.Routes, before.Routes) {
		worse = append(worse, verdict.Observe(verdict.NetworkLost, "", "the "+route+" is missing")...)
	}
	return append(worse, verdict.Observe(verdict.HostCheck, "", Broken(before.Probes, s.Probes)...)...)
}

// WithoutRetiredMounts returns the state without the mounts whose unit files have been deleted since,
// as a program does when it replaces one revision of an image by the next.
func (s State) WithoutRetiredMounts() State {
	s.Mounts = slices.DeleteFunc(slices.Clone(s.Mounts), func(where string) bool {
		file, known := s.MountUnits[where]
		_, err := os.Stat(file)
		return known && errors.Is(err, fs.ErrNotExist)
	})
	return s
}

// Stable returns the state without what it had no longer at a later look, and with the units that had failed by then.
func (s State) Stable(later State) State {
	s.Mounts, s.Routes = missing(missing(later.Mounts, s.Mounts), s.Mounts), missing(missing(later.Routes, s.Routes), s.Routes)
	s.Failed = append(missing(later.Failed, s.Failed), later.Failed...)
	return s
}

// missing are those of want that have lacks.
func missing(have, want []string) []string {
	return slices.DeleteFunc(slices.Clone(want), func(w string) bool { return slices.Contains(have, w) })
}

// unit is what the service manager says of one, by property.
type unit map[string]string

const properties = "Id,ActiveState,SubState,Type,UnitFileState,FragmentPath,Transient,Where,What,TriggeredBy,WantedBy,RequiredBy,BoundBy,ConsistsOf,MainPID"

// mountProperties are those that State needs. It reads them four times in each update.
const mountProperties = "Id,ActiveState,FragmentPath,Transient,Where,TriggeredBy,WantedBy,RequiredBy"

// units returns the units that patterns and options of "systemctl show" select.
func (h *Host) units(ctx context.Context, selection ...string) ([]unit, error) {
	return h.show(ctx, properties, selection...)
}

func (h *Host) show(ctx context.Context, properties string, selection ...string) ([]unit, error) {
	if h.Bare {
		return nil, nil
	}
	text, err := h.Ask(ctx, "systemctl", append([]string{"show", "--no-pager", "--property=" + properties}, selection...)...)
	if err != nil {
		return nil, fmt.Errorf("list systemd units: %w", err)
	}
	var units []unit
	for part := range strings.SplitSeq(text, "\n\n") {
		u := unit{}
		for line := range strings.Lines(part) {
			if name, value, ok := strings.Cut(strings.TrimSuffix(line, "\n"), "="); ok {
				u[name] = value
			}
		}
		if u["Id"] != "" {
			units = append(units, u)
		}
	}
	if len(units) == 0 {
		return nil, errors.New("list systemd units: empty response from systemctl")
	}
	return units, nil
}

// routes are the default ones, by family and interface: a gateway may be another one by
// the next lease.
func (h *Host) routes() ([]string, error) {
	var found []string
	for _, family := range []struct {
		file, name    string
		device, least int // columns
		isDefault     func(f []string) bool
	}{
		{"proc/net/route", "default route", 0, 8, func(f []string) bool { return f[1] == "00000000" && f[7] == "00000000" }},
		{"proc/net/ipv6_route", "default IPv6 route", 9, 10, func(f []string) bool { return strings.Trim(f[0], "0") == "" && f[1] == "00" && f[9] != "lo" }},
	} {
		text, err := safefile.ReadFile(filepath.Join(h.Root, family.file))
		if errors.Is(err, fs.ErrNotExist) { // no IPv6
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read routes: %w", err)
		}
		for line := range strings.Lines(string(text)) {
			f := strings.Fields(line)
			if len(f) < family.least || !family.isDefault(f) {
				continue
			}
			if route := family.name + " over " + f[family.device]; !slices.Contains(found, route) {
				found = append(found, route)
			}
		}
	}
	return found, nil
}

// bootWait is how long one call of Starting waits for the boot to finish.
const bootWait = 5 * time.Second

// systemState returns systemd's state as soon as the boot has finished, or after bootWait.
// systemctl fails for every state but running, and ignores --wait before version 240.
func (h *Host) systemState(ctx context.Context) (string, error) {
	limited, cancel := context.WithTimeout(ctx, bootWait)
	defer cancel()
	said, err := h.Ask(limited, "systemctl", "is-system-running", "--wait")
	if said == "" && limited.Err() != nil && ctx.Err() == nil {
		return "starting", nil
	}
	return strings.TrimSpace(said), err
}

// Starting returns what the service manager is still starting after up to bootWait, or "".
func (h *Host) Starting(ctx context.Context) (string, error) {
	if h.Bare || h.booted.Load() {
		return "", nil
	}
	state, err := h.systemState(ctx)
	if state == "" {
		return "", fmt.Errorf("check whether the boot has finished: %w", err)
	}
	finished := state == "running" || state == "degraded"
	if !finished && state != "initializing" && state != "starting" {
		return "", nil
	}
	running := ""
	jobs, _ := h.Ask(ctx, "systemctl", "list-jobs", "--no-legend", "--no-pager", "--plain")
	for line := range strings.Lines(jobs) { // job, unit, type, state; the others wait for those that run
		switch f := strings.Fields(line); {
		case len(f) != 4:
		case f[1] == "multi-user.target" && f[2] == "start": // before version 256, systemd is "running" throughout a soft reboot
			finished = false
		case f[3] == "running":
			running = cmp.Or(running, f[1])
		}
	}
	if finished {
		h.booted.Store(true)
		return "", nil
	}
	return cmp.Or(running, "units"), nil
}
