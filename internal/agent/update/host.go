package update

import (
	"path/filepath"
	"time"

	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/harm"
	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/pkgmgr/apt"
	"github.com/afloat-project/afloat/internal/host/pkgmgr/dnf"
	"github.com/afloat-project/afloat/internal/host/probe"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// OfThisHost returns the Updater of this machine, or nil if it has no supported package manager.
func OfThisHost(c Config) *Updater {
	newManager, format := managerOf("/")
	if newManager == nil {
		return nil
	}
	if state, err := filepath.Abs(c.State); err == nil {
		c.State = state // transient units have another working directory
	}
	loader := boot.LoaderOf("/", boot.BySystemd)
	h := Host{Root: "/", Ask: boot.Here, Loader: loader, DefaultKernel: loader.Default, Platform: func() (packages.Platform, error) {
		facts, err := probe.Facts("/")
		return facts.Platform(), err
	}}
	o := pkgmgr.Options{Root: "/", Run: boot.Here, Ask: pkgdb.Remembering("/", boot.Here), LockWait: 10 * time.Second, Log: c.Log,
		Cache: pkgmgr.Cache{Dir: filepath.Join(c.State, "packages"), Limit: c.CacheMB << 20}}
	if systemd := unit.OfThisHost(); systemd != nil {
		h.Services, h.Ends, h.Outages, h.Origins, o.Run = systemd, systemd, systemd.Outages, origins{systemd, pkgdb.Database{Root: "/", Format: format, Ask: boot.Here}}, boot.PackageManager
	}
	detached := boot.Runner((&boot.Detached{Systemd: h.Services != nil}).Run)
	if c.Wrap != nil {
		o.Run, o.Ask, detached = c.Wrap(o.Run), c.Wrap(o.Ask), c.Wrap(detached)
	}
	if h.Services != nil {
		harms := harm.Host{Root: "/", Ask: boot.Here, Run: boot.BySystemd}
		h.Risks, h.LastLoad = harms.Risks, harms.LastLoad
	}
	h.Manager, h.Ready, h.Cache = newManager(o), o.Ready, &o.Cache
	o.Run = detached
	h.Installer = newManager(o)
	return New(c, h)
}

// KernelPackages returns the source of this machine's kernels, or nil if it has no supported package manager.
func KernelPackages() boot.Packages {
	o := pkgmgr.Options{Root: "/", Run: boot.PackageManager, Ask: boot.Here, LockWait: time.Minute}
	switch _, format := managerOf("/"); format {
	case packages.Deb:
		return apt.Kernels(o)
	case packages.RPM:
		return dnf.Kernels(o)
	}
	return nil
}

func managerOf(root string) (func(pkgmgr.Options) pkgmgr.Manager, packages.Format) {
	switch pkgdb.FormatOf(root) {
	case packages.Deb:
		return apt.New, packages.Deb
	case packages.RPM:
		return dnf.New, packages.RPM
	}
	return nil, ""
}
