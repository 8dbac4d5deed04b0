package kit

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/model/kernel"
)

func TestReadUploads(t *testing.T) {
	var index []byte
	for _, p := range [][2]string{{"linux", "6.1.174-1"}, {"linux", "6.12.8-1"}, {"linux-base", "6.1.1"}, {"linux-6.1", "6.1.177-1~deb11u1"}} {
		index = fmt.Appendf(index, "\nPackage: %s\nVersion: %s\nChecksums-Sha256:\n %s 1 %[1]s_%[2]s.debian.tar.xz\nDirectory: pool/l\n", p[0], p[1], strings.Repeat("a", 64))
	}
	path := filepath.Join(t.TempDir(), "Sources")
	if err := os.WriteFile(path, index[1:], 0o600); err != nil {
		t.Fatal(err)
	}
	got, err := readUploads(path, "file:/", "6.1")
	if err != nil || len(got) != 2 || got[0].Upstream() != "6.1.174" || got[1].tarball.file != "linux-6.1_6.1.177-1~deb11u1.debian.tar.xz" {
		t.Errorf("got %+v, %v", got, err)
	}
}

func TestAdoptMakesAKitWritable(t *testing.T) {
	ref := Ref{Distro: Debian, Release: "6.1.0-55-amd64"}
	theirs := &Cache{Dir: t.TempDir()}
	ours := &Cache{Dir: t.TempDir(), Shared: []string{theirs.Dir}}
	madeKit(t, theirs, ref)
	shared, err := ours.Open(ref)
	if err != nil || !shared.Shared() {
		t.Fatalf("got %+v, %v", shared, err)
	}
	if own, err := ours.Adopt(t.Context(), shared); err != nil || own.Shared() || !strings.HasPrefix(own.Source(), ours.Dir) {
		t.Errorf("got %+v, %v", own, err)
	}
}

func TestCheckCompiler(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	for release, want := range map[string]string{"6.1.0-47-amd64": "gcc-12", "6.12.117+deb12-amd64": "gcc-12", "6.12.115+deb13.1-amd64": "gcc-14", "6.1.0-0.deb11.50-amd64": "gcc-10"} {
		if err := CheckCompiler(kernel.ID{Release: release, Version: "#1 SMP Debian 6"}); err == nil || !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", release, err, want)
		}
	}
}
