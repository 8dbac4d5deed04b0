package full

import (
	"fmt"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/lab"
)

// TestPackagesLateHost has a host join after three runs of a policy: one with Debian's security
// updates, one that was reverted, and one with only shop. It gets what the first and the last have proven.
func TestPackagesLateHost(t *testing.T) {
	f := packageFleet(t, 2, "--bare")
	early, late := f.Hosts()[0], f.Hosts()[1]
	f.startServer()
	f.join(early)
	u := f.downloadPending()
	a := f.newArchive()
	a.installShop("1.0.1")
	f.afloat("apply", f.policyFile(fmt.Sprintf(shopPolicy, "weekly", "1s")))
	run := func(version, behavior string, want condition) {
		t.Helper()
		a.publish(u.files(f.shop(version, behavior))...)
		f.everywhere(a.subscribe())
		f.awaitUpdate(version)
		started := f.nextRollout()
		f.afloat("policy", "run", "weekly")
		f.finishes(started(), want)
	}
	run("1.0.2", shopWorks, complete)
	run("1.0.3", shopCrashes, reverted)
	run("1.0.4", shopWorks, complete)
	f.hasVersions(u, u.oldVersions, late)

	f.losesNothing("catching up", func() {
		f.join(late)
		f.untilRollout(20*time.Minute, "r3", condition{"it covers both hosts", func(d api.RolloutDetail) bool {
			return d.Coverage != nil && d.Coverage.Covered == len(f.Hosts())
		}})
	})
	f.hasVersions(u, u.newVersions, f.Hosts()...)
	f.runsShop("1.0.4", f.Hosts()...)
	if hosts := f.everUnpacked("1.0.3"); len(hosts) != 1 || hosts[0] != early.Name {
		t.Errorf("the broken version reached %v, want only %s", hosts, early.Name)
	}
}

// join installs the agent on a host of a bare lab, with package updates enabled.
func (f *fleet) join(h *lab.Host) {
	f.Helper()
	token := decode[api.CreatedToken](f, "token", "create", "--mode", "act")
	keys, err := f.Publishers()
	f.must(err)
	f.must(h.Join(f.Context(), lab.Join{Server: token.Server, Token: token.Token, Publishers: keys, RunFlags: []string{"--packages", "--updates-refresh=0"}}))
}
