package packages

import (
	"github.com/afloat-project/afloat/internal/base/lazy"
)

var kernelPackage = lazy.Regexp(`^linux-image-|^kernel(-[a-z0-9]+)?-core$|^(proxmox|pve)-kernel-[0-9]|^kernel[0-9]+\.[0-9]+$`)

// BringsKernel reports whether a binary package has a kernel image.
func BringsKernel(name string) bool { return kernelPackage().MatchString(name) }

var modulePackage = lazy.Regexp(`-dkms($|-)|^(a?kmod|kpatch-patch|linux-modules-nvidia)-`)

// BringsModule reports whether a binary package has kernel modules, going by its name.
func BringsModule(name string) bool {
	return modulePackage().MatchString(name) && name != "kmod-libs" && name != "kmod-devel"
}
