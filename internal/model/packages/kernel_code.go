package packages

import (
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

var kernelPackage = lazy.Regexp(`^linux-image-|^kernel(-[a-z0-9]+)?-core$`)

// BringsKernel reports whether a binary package has a kernel image.
func BringsKernel(name string) bool { return kernelPackage().MatchString(name) }

// BringsModule reports whether a binary package has kernel modules, going by its name.
func BringsModule(name string) bool {
	return strings.HasSuffix(name, "-dkms") || strings.HasPrefix(name, "kmod-") && name != "kmod-libs"
}
