package dnf

import (
	"strings"
	"testing"
)

func TestRemoveOldKernels(t *testing.T) {
	h := newHost(t, true)
	const installOnly = "\nProvides: installonlypkg(kernel)"
	var all string
	for _, v := range []string{"1", "2", "3", "4", "5", "6", "7"} {
		h.publish(v, "kernel-core"+installOnly, "kernel-modules\nRequires: kernel-core = "+v+installOnly, "kernel-headers")
		all += " kernel-core=" + v + " kernel-modules=" + v
	}
	h.publishEach("1", "app\nRequires: kernel-core = 4")
	h.preinstall(all + " kernel-headers=5 app=1")
	h.refresh("")
	remove := func(limit, want string, keep ...string) {
		t.Helper()
		h.write("etc/dnf/dnf.conf", limitSetting().ReplaceAllString(h.read("etc/dnf/dnf.conf"), "installonly_limit="+limit))
		removed, err := h.RemoveOldKernels(t.Context(), keep)
		h.must(err)
		h.equal(strings.Join(removed, " "), want)
	}
	remove("0", "")
	remove("8", "")
	// 1 is running, 2 is locked, 3 is the fallback, and app needs 4.
	h.run("dnf versionlock add kernel-modules-2-1")
	remove("7", "5-1.noarch", "3-1.noarch")
	settings := h.read("etc/dnf/dnf.conf")
	h.configure("exclude=kernel*")
	remove("2", "")
	h.write("etc/dnf/dnf.conf", settings)
	remove("2", "3-1.noarch 6-1.noarch")
	h.expect("app=1 kernel-core=1 kernel-core=2 kernel-core=4 kernel-core=7 kernel-headers=5 kernel-modules=1 kernel-modules=2 kernel-modules=4 kernel-modules=7")
}
