package apt

import (
	"os"
	"testing"

	"github.com/afloat-project/afloat/internal/host/pkgmgr"
)

func TestIndexInScratchOnlyIfTheHostKeepsNone(t *testing.T) {
	h := newHost(t)
	h.publish("app=1")
	h.start("app")
	h.publish("app=2")
	h.refresh()
	indexed := func() bool {
		dir := t.TempDir()
		list, err := h.Pending(pkgmgr.WithScratch(t.Context(), dir))
		h.must(err)
		if len(list.Updates) != 1 {
			t.Errorf("got the updates %v, want app", list.Updates)
		}
		_, err = os.Stat(dir + "/pkgcache.bin")
		return err == nil
	}
	h.run("apt-cache gencaches")
	if indexed() {
		t.Error("the host's own index was not used")
	}
	h.write("etc/apt/apt.conf.d/docker-clean", `Dir::Cache::pkgcache ""; Dir::Cache::srcpkgcache "";`)
	h.must(os.Remove(h.Path("var/cache/apt/pkgcache.bin")))
	if !indexed() {
		t.Error("apt has kept no index for its next call")
	}
}

func TestArchitecturesOfTheSettingsCountWithoutThoseOfDpkg(t *testing.T) {
	h := newHost(t)
	h.publish("app=1")
	h.publish("lib:i386=1")
	h.start("app lib:i386")
	h.publish("app=2")
	h.publish("lib:i386=2")
	h.refresh()
	h.must(os.Remove(h.Path("var/lib/dpkg/arch")))
	list, err := h.Pending(t.Context())
	if h.must(err); len(list.Updates) != 2 {
		t.Errorf("got the updates %v, want app and lib:i386", list.Updates)
	}
}
