package pkgmgr

import (
	"errors"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/model/packages"
)

func TestUpdateMustFitTheDiskOfItsFiles(t *testing.T) {
	if testing.Short() || os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const size = 20 << 20
	o := Options{Root: t.TempDir()}
	err := errors.Join(os.MkdirAll(o.Path("var/lib/dpkg/info"), 0o755), os.Mkdir(o.Path("usr"), 0o755), os.Mkdir(o.Path("opt"), 0o755),
		unix.Mount("test", o.Path("opt"), "tmpfs", 0, "size=48m,mode=755"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(o.Path("opt"), unix.MNT_DETACH) }) // the directory's removal reports a failure
	err = errors.Join(os.WriteFile(o.Path("opt/large"), make([]byte, size), 0o644), os.WriteFile(o.Path("opt/small"), []byte("x"), 0o644),
		os.WriteFile(o.Path("var/lib/dpkg/info/large:amd64.list"), []byte("/.\n/opt\n/opt/large\n"), 0o644),
		os.WriteFile(o.Path("var/lib/dpkg/info/small.list"), []byte("/opt\n/opt/small\n/usr/bin/small\n"), 0o644))
	if err != nil {
		t.Fatal(err)
	}
	check := func(name string, growth int64) error {
		return CheckSpace(o.Needs(Transaction{Changes: []Change{{Package: packages.Package{Name: name, Arch: "amd64"}, Old: "1", Space: growth}}})...)
	}
	if err := errors.Join(check("small", 0), check("other", size)); err != nil {
		t.Errorf("updates that fit: %v", err)
	}
	for name, growth := range map[string]int64{"large": 0, "small": size} {
		if err := check(name, growth); err == nil || !strings.Contains(err.Error(), o.Path("opt")) {
			t.Errorf("%s: got %v, want a refusal that names /opt", name, err)
		}
	}
}
