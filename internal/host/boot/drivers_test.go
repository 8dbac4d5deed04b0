package boot_test

import (
	"github.com/afloat-project/afloat/internal/host/boot"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/pkgmgr/apt"
	"github.com/afloat-project/afloat/internal/host/pkgmgr/dnf"
)

// The drivers import package boot, so its own tests cannot import them.
func init() {
	boot.Apt = func(root string, run boot.Runner) boot.Packages {
		return apt.Kernels(pkgmgr.Options{Root: root, Run: run, Ask: run})
	}
	boot.DNF = func(root string, run boot.Runner) boot.Packages {
		return dnf.Kernels(pkgmgr.Options{Root: root, Run: run, Ask: run})
	}
}
