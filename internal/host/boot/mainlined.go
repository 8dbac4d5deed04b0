package boot

import (
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/safefile"
)

// withoutMainlined drops the out-of-tree modules that have become part of a kernel. One that the running
// kernel has too stays, because the administrator has chosen to replace the kernel's own driver.
func (k *Kernels) withoutMainlined(modules []string, release, running string) []string {
	if len(modules) == 0 {
		return nil
	}
	// DKMS moves a module that it replaces out of the tree, but modules.order still lists it.
	before, after := k.inTree(running, "modules.builtin", "modules.order"), k.inTree(release, "modules.builtin")
	return slices.DeleteFunc(modules, func(m string) bool { return after[moduleName(m)] && !before[moduleName(m)] })
}

// inTree returns the names of a kernel's own module files, and of the modules in some of its lists.
// What cannot be read counts as absent.
func (k *Kernels) inTree(release string, lists ...string) map[string]bool {
	names := map[string]bool{}
	for _, list := range lists {
		data, _ := safefile.ReadFile(filepath.Join(k.modules(release), list))
		for path := range strings.FieldsSeq(string(data)) {
			names[moduleName(path)] = true
		}
	}
	_ = filepath.WalkDir(filepath.Join(k.modules(release), "kernel"), func(path string, _ fs.DirEntry, _ error) error {
		if strings.Contains(filepath.Base(path), ".ko") {
			names[moduleName(path)] = true
		}
		return nil
	})
	return names
}

// moduleName returns the name by which the kernel knows a module file.
func moduleName(path string) string {
	name, _, _ := strings.Cut(filepath.Base(path), ".ko")
	return strings.ReplaceAll(name, "-", "_")
}
