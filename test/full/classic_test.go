package full

import (
	"fmt"
	"path/filepath"
	"slices"
	"testing"
)

// classicFleet returns container hosts that take package updates with a short settling time.
func classicFleet(t *testing.T, hosts int, flags ...string) *fleet {
	t.Helper()
	return containers(t, hosts, slices.Concat(packagesFlags, []string{"--agent-flag=--settle-for=1s"}, flags)...)
}

// offer publishes an update, and waits until all hosts report it.
func (a *archive) offer(version string, build func(version string) string) {
	a.Helper()
	a.publish(build(version))
	a.everywhere("apt-get -q update")
	a.awaitUpdate(version)
}

// rollWithin starts a rollout of the pending updates in one wave, which only the given keys limit.
func (f *fleet) rollWithin(name, limits string) (id string) {
	f.Helper()
	return f.start(fmt.Sprintf("name: %s\ntarget: {packages: security}\nwaves: [{size: 100%%, soak: 0s}]\n%s\n", name, limits))
}

// debianFiles returns the files of Debian packages.
func (f *fleet) debianFiles(names ...string) []string {
	f.Helper()
	dir := f.TempDir()
	f.local(dir, "apt-get", append([]string{"download"}, names...)...)
	debs, err := filepath.Glob(dir + "/*.deb")
	f.must(err)
	return debs
}
