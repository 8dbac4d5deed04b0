package update

import (
	"context"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func isKernel(p packages.Package) bool { return packages.KernelIn(p) != "" }

// kernelsIn returns the changes of a transaction that contain a kernel.
func kernelsIn(t pkgmgr.Transaction) []pkgmgr.Change {
	return slices.DeleteFunc(slices.Clone(t.Changes), func(c pkgmgr.Change) bool { return c.Kernel() == "" })
}

// newKernel returns the successor of the running kernel in a transaction, or "".
func newKernel(t pkgmgr.Transaction, running string) string {
	latest := running
	for _, c := range t.Changes {
		latest = packages.LaterKernel(latest, c.Kernel())
	}
	if latest == running {
		return ""
	}
	return latest
}

// withoutUnsafeKernels leaves out each kernel that the next boot would run without a fallback, and what needs it.
func (u *Updater) withoutUnsafeKernels(t pkgmgr.Transaction, set *packages.Set, running string) (pkgmgr.Transaction, error) {
	return divided(t).Reduce(set.Packages, func(part pkgmgr.Transaction) error {
		for _, k := range kernelsIn(part) {
			if k.Kernel() == running {
				return pkgmgr.Refuse(reason.PackageKernelUnsafe, "%s would overwrite the running kernel and leave no fallback", k.Package)
			}
			if err := u.Loader.Able(); err != nil {
				return pkgmgr.Refuse(reason.PackageKernelUnsafe, "%s would become the default kernel untried: %v", k.Name, err)
			}
		}
		return nil
	})
}

// TidyKernels has Follow remove the kernels that the host no longer needs.
func (u *Updater) TidyKernels(installed []converge.InstalledSet) {
	u.tidy.Store(&installed)
	wait.Signal(u.wake)
}

// removeOldKernels keeps the running and the default kernel, the fallback of the last kernel
// update, and those that the undo of a recent one would boot. A failure costs only disk space.
func (u *Updater) removeOldKernels(ctx context.Context, running string, installed []converge.InstalledSet) {
	keep := []string{running}
	if u.DefaultKernel != nil {
		if release, err := u.DefaultKernel(); err == nil { // without a boot loader that afloat can read, it installs no kernel
			keep = append(keep, release)
		}
	}
	newest := true
	for _, s := range slices.Backward(installed) {
		if s.Kernel != "" && (newest || u.store.recent(s.Tx)) {
			keep, newest = append(keep, s.From, s.Kernel), false
		}
	}
	removed, err := u.Installer.RemoveOldKernels(ctx, slices.Compact(slices.Sorted(slices.Values(keep))))
	if len(removed) > 0 {
		u.Log.Info("removed old kernels", "releases", removed)
	}
	if err != nil {
		u.Log.Warn("cannot remove old kernels", "err", err)
	}
}
