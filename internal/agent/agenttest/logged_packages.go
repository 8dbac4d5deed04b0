package agenttest

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// InstallTime is how long an installation takes on a PackageHost.
const InstallTime = 1500 * time.Millisecond

// PackageHost is the directory of a host whose fake package manager logs its installations.
type PackageHost string

// Installation is one entry of that log.
type Installation struct {
	At      time.Time
	Changes []pkgmgr.Change
}

func (h PackageHost) path(name string) string { return filepath.Join(string(h), name) }

// Create gives the host packages, as lines of "NAME VERSION", and a file of such lines as its archive.
func (h PackageHost) Create(installed, archive string) error {
	return errors.Join(os.MkdirAll(filepath.Dir(h.path(statusFile)), 0o755), os.MkdirAll(filepath.Dir(h.path(archiveFile)), 0o755),
		os.WriteFile(h.path(statusFile), []byte(installed), 0o644), os.Symlink(archive, h.path(archiveFile)))
}

// Enable returns the options with package updates turned on, if Create was called.
func (h PackageHost) Enable(o agent.Options, k *Kernel) agent.Options {
	if m := fakeManager(h); m.has(statusFile) {
		o.Checks, o.Timing.Look = fakeChecks{Checks{Kernel: k}, m}, 5*time.Second
		o.Packages = update.New(update.Config{State: o.State, Enabled: true, Refresh: 24 * time.Hour, Log: o.Log, SharedProcess: true},
			update.Host{Root: string(h), Manager: loggingManager{m}, Installer: loggingManager{m}, Platform: func() (packages.Platform, error) {
				return packages.Platform{OS: "debian", Release: "12", Arch: "amd64"}, nil
			}})
	}
	return o
}

// Version returns the installed version of a package, or "".
func (h PackageHost) Version(name string) string {
	if fields := fakeManager(h).read(statusFile)[name]; len(fields) > 0 {
		return fields[0]
	}
	return ""
}

// Installations returns the log.
func (h PackageHost) Installations() (all []Installation, err error) {
	data, err := os.ReadFile(h.path("installations.json"))
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	err = errors.Join(err, json.Unmarshal(data, &all))
	return all, err
}

type loggingManager struct{ fakeManager }

// Prepare makes each package a unit, so that the agent can search for the one at fault.
func (m loggingManager) Prepare(ctx context.Context, set *packages.Set) (pkgmgr.Transaction, error) {
	t, err := m.fakeManager.Prepare(ctx, set)
	t.Units = make([]pkgmgr.Unit, len(t.Changes))
	for i := range t.Changes {
		t.Changes[i].Unit, t.Changes[i].Source = i, t.Changes[i].Name
	}
	return t, err
}

// Install fails after it has unpacked a version that ends in "bad".
func (m loggingManager) Install(ctx context.Context, t pkgmgr.Transaction) error {
	h := PackageHost(m.fakeManager)
	all, err := h.Installations()
	if err != nil {
		return err
	}
	data, err := json.Marshal(append(all, Installation{time.Now(), t.Changes}))
	if slices.ContainsFunc(t.Changes, func(c pkgmgr.Change) bool { return strings.HasSuffix(c.Version, "bad") }) {
		err = errors.Join(err, errors.New("the post-installation script failed"))
	}
	return errors.Join(err, os.WriteFile(h.path("installations.json"), data, 0o644), wait.Sleep(ctx, InstallTime), m.fakeManager.Install(ctx, t))
}
