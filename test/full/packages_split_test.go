package full

import (
	"testing"
	"time"
)

// TestPackagesSplitRevert reverts one update of a rollout: a package whose files had moved to two new packages.
func TestPackagesSplitRevert(t *testing.T) {
	f := packageFleet(t, 2)
	const takesOver = "Source: engine\nBreaks: engine (<< 2)\nReplaces: engine (<< 2)\n"
	u := f.offerWithPending(
		f.deb("engine", "1", "", map[string]string{"usr/bin/tool": "tool 1\n", "usr/bin/runtime": "runtime 1\n"}),
		f.deb("engine", "2", "Depends: engine-cli (= 2), engine-runtime (= 2)\n", map[string]string{}),
		f.deb("engine-cli", "2", takesOver, map[string]string{"usr/bin/tool": "tool 2\n"}),
		f.deb("engine-runtime", "2", takesOver, map[string]string{"usr/bin/runtime": "runtime 2\n"}))
	hasEngine := func(want string) {
		t.Helper()
		for _, h := range f.Hosts() {
			if got := f.script(h, `cat /usr/bin/tool /usr/bin/runtime; dpkg --verify engine; dpkg --audit
dpkg-query --show --showformat '${db:Status-Status} ${Package}=${Version}\n' 'engine*' | sed -n 's/^installed //p'`); got != want {
				t.Errorf("%s has\n%s\nwant\n%s", h.Name, got, want)
			}
		}
	}

	f.markDpkgLog()
	var id string
	f.losesNothing("rollout", func() { id = f.rollsOut(5 * time.Second) })
	hasEngine("tool 2\nruntime 2\nengine=2\nengine-cli=2\nengine-runtime=2")

	f.losesNothing("revert of one package", func() {
		f.afloat("rollout", "revert", id, "--package", "engine", "--reason", "the test asks for it")
		f.awaitUpdate("engine")
		f.untilRollout(20*time.Minute, id, f.allDone())
		f.must(f.Proxy().WaitAllUp(t.Context()))
	})
	hasEngine("tool 1\nruntime 1\nengine=1")
	f.hasVersions(u, u.newVersions, f.Hosts()...)
	f.statusNames("engine=2")

	// The other updates can still be reverted.
	f.losesNothing("revert of the rest", func() { f.reverts(id) })
	f.hasVersions(u, u.oldVersions, f.Hosts()...)
	f.historyMatchesDpkg(f.Hosts()[0])
	hasEngine("tool 1\nruntime 1\nengine=1")
}
