package stabletest

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
)

// early is a source package that predates all reversed fixes. Debian 12 keeps it because its cross
// toolchains were built from it, but has no kernel of that version.
const early = "6.1.8-1"

// unpackEarly takes a version, a directory and the files to unpack there. It uses the machine's
// Debian mirror, and keeps apt's state in the working directory.
const unpackEarly = `version=$1 to=$2; shift 2
mkdir -p lists/partial tree "$to"
apt-get indextargets --format 'deb-src $(REPO_URI) $(RELEASE) main' 'Created-By: Packages' 'Origin: Debian' 'Codename: bookworm' | sort -u >sources.list
get() {
	apt-get -q -o Dir::State::lists="$PWD/lists" -o Dir::Cache="$PWD" -o APT::Sandbox::User="$(id -un)" \
		-o Dir::Etc::sourcelist="$PWD/sources.list" -o Dir::Etc::sourceparts=/dev/null "$@"
}
get update
get source --download-only --tar-only --only-source "linux=$version"
printf "linux-${version%-*}/%s\n" "$@" | tar -xJf linux_*.orig.tar.xz -C tree --strip-components=1 -T -
cp -r tree/. "$to"`

// earlySources returns a cached directory with those files of the early source.
func earlySources(t testing.TB, files []string) string {
	t.Helper()
	dir := filepath.Join(kittest.Cache(t).Dir, "sources", "linux_"+early)
	missing := func(file string) bool {
		_, err := os.Stat(filepath.Join(dir, file))
		return err != nil
	}
	if !slices.ContainsFunc(files, missing) {
		return dir
	}
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-ec", unpackEarly, "unpack", early, dir}, files...)...)
	cmd.Dir = t.TempDir()
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("fetch Debian's source package linux %s: %v: %s", early, err, out)
	}
	return dir
}
