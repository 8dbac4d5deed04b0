package lab

import (
	"path/filepath"
	"strings"
)

// addLoadable adds modules that the kernel loads on demand, and kmod for that: the modprobe of
// busybox does not know the rules by which real hosts block modules.
func addLoadable(a *archive, k Kernel, names []string) error {
	if len(names) == 0 {
		return nil
	}
	tree, err := openModules(k.ModulesDir)
	if err != nil {
		return err
	}
	all, err := tree.loadOrder(names...)
	if err != nil {
		return err
	}
	for _, name := range all {
		content, err := tree.read(name)
		if err != nil {
			return err
		}
		dir := strings.TrimPrefix(filepath.Dir(tree[name]), k.ModulesDir)
		a.file(filepath.Join("lib/modules", k.Release, "kernel", dir, name+".ko"), 0o644, content)
	}
	return addKmod(a)
}

// addKmod adds this machine's kmod with its libraries.
func addKmod(a *archive) error {
	kmod, err := Lookup("kmod")
	if err != nil {
		return err
	}
	a.symlink("bin/modprobe", "kmod")
	a.symlink("bin/depmod", "kmod")
	return addExecutables(a, map[string]string{"bin/kmod": kmod})
}
