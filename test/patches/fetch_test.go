package patches

import (
	"errors"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
)

// These kernels are named by their metapackages, because the archive keeps the headers of only the newest 6.12.
const newerKernel, newerRealTime = "linux-image-6.12-amd64", "linux-image-6.12-rt-amd64"

var imageDependency = regexp.MustCompile(`Depends: linux-image-(\S+)`)

// fetchKit returns the kit of a kernel or metapackage, and fetches it if necessary.
// It skips the test only if the mirror lacks the source package of newerRealTime, as some do for the security archive.
func fetchKit(t *testing.T, name string) *kit.Kit {
	t.Helper()
	kernel := name
	if strings.HasPrefix(name, "linux-image-") {
		out, err := exec.CommandContext(t.Context(), "env", "LC_ALL=C", "apt-cache", "depends", name).CombinedOutput()
		release := imageDependency.FindSubmatch(out)
		if err != nil || release == nil {
			t.Fatalf("apt names no kernel for %s (%v): %s", name, err, out)
		}
		kernel = "debian:" + string(release[1])
	}
	ref, err := kit.ParseRef(kernel)
	if err != nil {
		t.Fatal(err)
	}
	k, err := kittest.Cache(t).Fetch(t.Context(), ref)
	if _, gone := errors.AsType[*kit.SourceGoneError](err); gone && name == newerRealTime {
		t.Skip(err)
	}
	if err != nil {
		t.Fatal(err)
	}
	return k
}
