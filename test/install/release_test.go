//go:build install

package install

import (
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestRelease runs make release in two clones that differ in path, umask, time zone and file times.
func TestRelease(t *testing.T) {
	repository := snapshot(t)
	release := func(folder, settings string) (dir, sums string) {
		dir = filepath.Join(t.TempDir(), folder)
		host(t, settings+`; git clone -q "$1" "$2"; make -C "$2" release RELEASE_ARCHES="$3"`,
			repository, dir, cmp.Or(os.Getenv("RELEASE_ARCHES"), "amd64"))
		dir = filepath.Join(dir, "out/release")
		return dir, host(t, `cd "$1"; sha256sum --quiet --strict --check SHA256SUMS; cat SHA256SUMS`, dir)
	}
	dir, first := release("one", "umask 022")
	_, second := release("another/folder", "umask 077; export TZ=Asia/Tokyo GOAMD64=v3")
	if first != second {
		t.Errorf("two builds differ:\n%s\n%s", first, second)
	}
	t.Log("\n" + first)
	if listed, written := strings.Count(first, "\n"), len(filesBelow(t, dir)); listed != written-1 {
		t.Errorf("SHA256SUMS lists %d of %d other files", listed, written-1)
	}

	version := strings.TrimSpace(host(t, `dpkg-deb --field "$1"/afloat-cli_*_amd64.deb Version`, dir))
	contains(t, host(t, `tar -C "$2" -xf "$1"/afloat_*_linux_amd64.tar.gz; "$2"/*/bin/afloat version -o json; ls "$2"/*/libexec/afloat`, dir, t.TempDir()),
		`"version": "`+version+`"`, "afloat-lab-guest")
	for _, name := range []string{"afloat", "afloat-cli", "afloat-agent", "afloat-drain-kubernetes"} {
		contains(t, first, " "+name+"_"+version+"_amd64.deb", " "+name+"-"+version+"-1.x86_64.rpm")
	}

	type component struct{ Name string }
	var sbom struct{ Components []component }
	text, err := os.ReadFile(filepath.Join(dir, "afloat_"+version+"_linux_amd64.cdx.json"))
	check(t, err)
	check(t, json.Unmarshal(text, &sbom))
	for _, module := range []string{"std", "github.com/nats-io/nats-server/v2"} {
		if !slices.Contains(sbom.Components, component{module}) {
			t.Errorf("the SBOM lacks %s: %v", module, sbom.Components)
		}
	}
}
