// Package apt updates packages with apt and dpkg.
//
// Prepare resolves and downloads with the host's own archives and keys. Install and Undo give apt
// only files from afloat's cache and no archives. They therefore cannot use the network or take
// another version, while apt still orders the steps, runs the administrator's hooks and writes its logs.
// Packages' scripts restart their services as usual, apart from those that package harm keeps running.
package apt

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

type manager struct {
	pkgmgr.Options
	view bool // whether apt reads the copy of dpkg's database that hiding wrote
}

// New returns the Manager of a Debian or Ubuntu host. It touches nothing on the host.
func New(o pkgmgr.Options) pkgmgr.Manager { return manager{Options: o} }

var locks = []string{"var/lib/dpkg/lock-frontend", "var/lib/dpkg/lock"}

// common overrides the host's settings that would widen a transaction or change the output.
var common = []string{
	"-o", "quiet=1", "-o", "APT::Cmd::Pattern-Only=true", "-o", "APT::Install-Recommends=false", "-o", "APT::Install-Suggests=false",
	"-o", "APT::Get::AutomaticRemove=false", "-o", "APT::Get::Purge=false", "-o", "APT::Get::Upgrade-By-Source-Package=false",
	"-o", "APT::Get::AllowUnauthenticated=false", "-o", "APT::Get::force-yes=false", "-o", "APT::Get::Fix-Missing=false",
	"-o", "APT::Solver=internal", // apt 3's new solver gives other reasons for an update that it keeps back
}

// apt runs apt-get or apt-cache.
func (m manager) apt(ctx context.Context, program string, args ...string) (string, error) {
	out, err := m.Run(ctx, program, slices.Concat(args, common, m.indexOptions(ctx), m.architectureOptions())...)
	return out, explain(out, err)
}

// architectureOptions keep apt from starting dpkg in each call to ask for foreign architectures, if dpkg has none.
// apt asks only if its own list is empty. It drops an empty entry, and keeps those of the host's settings.
func (m manager) architectureOptions() []string {
	if _, err := os.Stat(m.Path("var/lib/dpkg/arch")); !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return []string{"-o", "APT::Architectures::="}
}

// indexOptions give apt an index in the scratch directory if the host keeps none, as images for containers do.
// Each call would otherwise spend a second or more on building it in memory. The view has no index.
func (m manager) indexOptions(ctx context.Context) []string {
	dir := pkgmgr.Scratch(ctx)
	if dir == "" || m.view {
		return nil
	}
	if _, err := os.Stat(m.Path("var/cache/apt/pkgcache.bin")); err == nil {
		return nil
	}
	return []string{"-o", "Dir::Cache::pkgcache=" + filepath.Join(dir, "pkgcache.bin")}
}

func (m manager) Refresh(ctx context.Context) error {
	_, err := m.apt(ctx, "apt-get", "update", "--yes", "-o", "APT::Update::Error-Mode=any")
	return refreshError(err)
}

func (m manager) Prune(keep ...pkgmgr.Transaction) error { return m.Cache.Prune(keep...) }

func (m manager) OtherUpdaters(ctx context.Context) []string {
	if _, err := os.Stat(m.Path("usr/bin/unattended-upgrade")); err != nil || !m.Enabled(ctx, "apt-daily-upgrade.timer") {
		return nil
	}
	out, err := m.Ask(ctx, "apt-config", "shell", "ON", "APT::Periodic::Enable", "EVERY", "APT::Periodic::Unattended-Upgrade")
	if err == nil && (strings.Contains(out, "='0'") || !strings.Contains(out, "EVERY=")) {
		return nil
	}
	return []string{"unattended-upgrades"}
}
