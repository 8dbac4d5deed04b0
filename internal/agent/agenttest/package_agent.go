package agenttest

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agentcmd"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// PackageAgent is "package-agent DIR ARGS...": the real agent on a fake kernel and package manager in DIR.
func PackageAgent() {
	dir := os.Args[1]
	os.Exit(agentcmd.Main(func() (agent.Options, error) {
		return PackageAgentHost(dir)
	}, append([]string{"--state", filepath.Join(dir, "state"), "--config", filepath.Join(dir, "etc")}, os.Args[2:]...)))
}

// PackageAgentHost returns the host of PackageAgent.
func PackageAgentHost(dir string) (agent.Options, error) {
	k, err := NewKernel(filepath.Join(dir, "kernel"))
	m := fakeManager(dir)
	o := agent.Options{Kernel: k, Machine: k, Crash: k, Checks: fakeChecks{Checks{Kernel: k}, m}, Timing: agent.Timing{Look: 100 * time.Millisecond}}
	o.NewUpdater = func(c update.Config) *update.Updater {
		return update.New(c, update.Host{Root: dir, Manager: m.manager(), Installer: m, Platform: func() (packages.Platform, error) {
			return packages.Platform{OS: "debian", Release: "12", Arch: "amd64"}, nil
		}})
	}
	return o, err
}

// fakeManager keeps a host's packages in files with lines of "NAME VERSION [held|irreversible]".
// A file named lock delays downloads, and one named updater enables unattended-upgrades.
type fakeManager string

const statusFile, archiveFile = "var/lib/dpkg/status", "var/lib/apt/lists"

func (m fakeManager) has(name string) bool {
	_, err := os.Stat(filepath.Join(string(m), name))
	return err == nil
}

func (m fakeManager) read(name string) map[string][]string {
	data, _ := os.ReadFile(filepath.Join(string(m), name)) // no file, no packages
	all := map[string][]string{}
	for line := range strings.Lines(string(data)) {
		fields := strings.Fields(line)
		all[fields[0]] = fields[1:]
	}
	return all
}

func (fakeManager) Refresh(context.Context) error                                { return nil }
func (fakeManager) Prune(...pkgmgr.Transaction) error                            { return nil }
func (fakeManager) RemoveOldKernels(context.Context, []string) ([]string, error) { return nil, nil }

func (m fakeManager) OtherUpdaters(context.Context) []string {
	if m.has("updater") {
		return []string{"unattended-upgrades"}
	}
	return nil
}

func (m fakeManager) Pending(context.Context) (packages.List, error) {
	l, installed, archive := packages.List{Format: packages.Deb}, m.read(statusFile), m.read(archiveFile)
	for _, name := range slices.Sorted(maps.Keys(installed)) {
		if has := installed[name]; archive[name] != nil && packages.Deb.Compare(has[0], archive[name][0]) < 0 {
			l.Updates = append(l.Updates, packages.Update{Package: packages.Package{Name: name, Arch: "all", Version: archive[name][0]}, Installed: has[0],
				Security: slices.Contains(archive[name], "security"), Held: slices.Contains(has, "held"), Irreversible: slices.Contains(has, "irreversible")})
		}
	}
	return l, nil
}

func (m fakeManager) Prepare(ctx context.Context, set *packages.Set) (t pkgmgr.Transaction, err error) {
	for m.has("lock") && err == nil {
		err = wait.Sleep(ctx, 20*time.Millisecond)
	}
	installed := m.read(statusFile)
	for _, p := range set.Packages {
		if has := installed[p.Name]; has != nil && !slices.Contains(has, "held") && packages.Deb.Compare(has[0], p.Version) < 0 {
			t.Changes = append(t.Changes, pkgmgr.Change{Package: p, Old: has[0], File: "new", OldFile: "old"})
		}
	}
	return t, err
}

func (m fakeManager) Install(_ context.Context, t pkgmgr.Transaction) error {
	return m.change(t, func(c pkgmgr.Change) string { return c.Version })
}

func (m fakeManager) Undo(_ context.Context, t pkgmgr.Transaction) error {
	return m.change(t, func(c pkgmgr.Change) string { return c.Old })
}

func (m fakeManager) change(t pkgmgr.Transaction, version func(pkgmgr.Change) string) error {
	installed := m.read(statusFile)
	for _, c := range t.Changes {
		installed[c.Name][0] = version(c)
	}
	var text []byte
	for _, name := range slices.Sorted(maps.Keys(installed)) {
		text = fmt.Appendln(text, name, strings.Join(installed[name], " "))
	}
	path := filepath.Join(string(m), statusFile)
	if err := os.WriteFile(path+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

type usualChecks = Checks

// fakeChecks fail while the host has a version of nginx that ends in "bad".
type fakeChecks struct {
	usualChecks
	manager fakeManager
}

func (c fakeChecks) Checks(context.Context, string) []string {
	if strings.HasSuffix(c.manager.read(statusFile)["nginx"][0], "bad") {
		return []string{"nginx does not answer"}
	}
	return nil
}

func (fakeChecks) Stale() ([]probe.Stale, error)                         { return nil, nil }
func (fakeChecks) Pending(context.Context, string) (wire.Pending, error) { return wire.Pending{}, nil }

func (fakeChecks) Dumps(context.Context, time.Duration) (map[string]int, error) { return nil, nil }
