package full

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/test/compat/compattest"
)

// agentPackage repacks the agent's real package as another version. edit is a shell script that
// runs among its files.
func (f *fleet) agentPackage(version, edit string) (deb string) {
	f.Helper()
	dir := f.TempDir()
	files, deb := filepath.Join(dir, "files"), filepath.Join(dir, "agent.deb")
	f.local("", "dpkg-deb", "--raw-extract", "../../bin/afloat-agent.deb", files)
	f.local(files, "sh", "-ec", edit+"\nrm -f DEBIAN/md5sums\nsed -i 's/^Version:.*/Version: "+version+"/' DEBIAN/control")
	f.local("", "dpkg-deb", "--build", "--root-owner-group", "-Znone", files, deb)
	return deb
}

func (f *fleet) versionOn(h *lab.Host, name string) string {
	f.Helper()
	return f.script(h, "dpkg-query --show --showformat '${Version} ${Status}' "+name)
}

func (f *fleet) hasPackage(h *lab.Host, name, version string) {
	f.Helper()
	if got := f.versionOn(h, name); got != version+" install ok installed" {
		f.Errorf("%s has %s %s, want %s", h.Name, name, got, version)
	}
}

func (f *fleet) reportOf(h *lab.Host) api.Report {
	f.Helper()
	var hosts []api.Host
	f.must(json.Unmarshal([]byte(f.local("", "../../bin/afloat", "host", "list", "-o", "json")), &hosts))
	if i := slices.IndexFunc(hosts, func(x api.Host) bool { return x.Name == h.Name }); i >= 0 && hosts[i].Report != nil {
		return *hosts[i].Report
	}
	return api.Report{}
}

// updateHost offers packages to one host, and starts a rollout of them once it reports a version.
func (f *fleet) updateHost(h *lab.Host, version string, debs ...string) (id string) {
	f.Helper()
	f.script(h, f.newArchive(debs...).subscribe())
	policy := fmt.Sprintf("name: %[1]s\ntarget: {packages: security}\nselect: name=%[1]s\nwaves: [{size: 100%%, soak: 0s}]\n", h.Name)
	f.await(h.Name+" reports version "+version, func() bool {
		out, _ := f.try("rollout", "plan", f.policyFile(policy))
		return strings.Contains(out, " "+version)
	})
	return f.start(policy)
}

func (f *fleet) watchdogIsGone(h *lab.Host) {
	f.Helper()
	f.await("the watchdog has removed itself from "+h.Name, func() bool {
		return f.script(h, "find /etc/systemd/system /usr/libexec -name 'afloat-agent-watchdog*'") == ""
	})
}

const (
	agentExits      = `printf '#!/bin/sh\necho broken agent >&2\nexit 1\n' >usr/bin/afloat-agent`
	agentIsMissing  = `rm usr/bin/afloat-agent` // the restart fails, and the old agent is already stopped
	agentHasNoRoute = `sed -i 's/^RestrictAddressFamilies=.*/IPAddressDeny=any\nRestrictAddressFamilies=AF_UNIX/' usr/lib/systemd/system/afloat-agent.service`
)

// TestAgentUpdate updates the agent's own package together with another, on one host for each fault.
func TestAgentUpdate(t *testing.T) {
	cases := []struct {
		name, edit string
		reboot     bool
	}{
		{name: "works"},
		{name: "exits", edit: agentExits},
		{name: "is missing", edit: agentIsMissing},
		{name: "does not connect, and the host reboots", edit: agentHasNoRoute, reboot: true},
	}
	all := containers(t, len(cases), packagesFlags...)
	all.newArchive().installShop("1.0.1")
	before, _, _ := strings.Cut(all.versionOn(all.Hosts()[0], "afloat-agent"), " ")
	ids := make([]string, len(cases))
	for i, c := range cases {
		version := fmt.Sprint("9.0.", i)
		ids[i] = all.updateHost(all.Hosts()[i], version, all.agentPackage(version, c.edit), all.shop("1.0.2", shopWorks))
	}
	for i, c := range slices.Backward(cases) { // the reboot must come before its watchdog's verdict
		t.Run(c.name, func(t *testing.T) {
			f, h, version := &fleet{t, all.Lab, all.env}, all.Hosts()[i], fmt.Sprint("9.0.", i)
			if c.reboot {
				f.await("the new agent is installed", func() bool { return f.versionOn(h, "afloat-agent") == version+" install ok installed" })
				f.powerCycle(h, func() error { return nil })
				f.hasPackage(h, "afloat-agent", version)
			}
			var result *api.UpdateResult
			f.await("the host reports the result", func() bool { result = f.reportOf(h).UpdateResult; return result != nil })
			f.finishes(ids[i], condition{"it is over, and not reverted", func(d api.RolloutDetail) bool { return complete.met(d) || inState(api.RolloutIncomplete).met(d) }})
			f.watchdogIsGone(h)
			f.runsShop("1.0.2", h)
			if c.edit == "" {
				f.hasPackage(h, "afloat-agent", version)
				return
			}
			f.hasPackage(h, "afloat-agent", before)
			out := result.LeftOut
			if len(out) != 1 || out[0].Code != string(reason.PackageUnhealthy) || len(out[0].Packages) != 1 || out[0].Packages[0].Version != version || result.UnitLog == "" {
				t.Errorf("the host reports %+v; want the agent's package as the only culprit, with its log", result)
			}
			f.script(h, "dpkg --verify afloat-agent | { ! grep /usr/bin/; }")
		})
	}
}

// TestReleasedAgentUpdatesPackages runs the unmodified agents of the first and the latest releases with package
// updates, on real apt and today's server. Each agent then installs today's, which reverts itself.
func TestReleasedAgentUpdatesPackages(t *testing.T) {
	for _, release := range []string{"6429702a", "2452c9b0", "e6623aac"} {
		t.Run(release, func(t *testing.T) { releasedAgentUpdatesPackages(t, release) })
	}
}

func releasedAgentUpdatesPackages(t *testing.T, release string) {
	f := containers(t, 1, packagesFlags...)
	h := f.Hosts()[0]
	program, err := compattest.Agent(release)
	f.must(err)
	unit := filepath.Join(f.TempDir(), "unit")
	f.must(os.WriteFile(unit, []byte(f.local("", "git", "show", release+":internal/agent/agentcmd/afloat-agent.service")+"\n"), 0o644))
	f.put(h, "old.deb", f.agentPackage("0.0.1", "cp "+program+" usr/bin/afloat-agent; cp "+unit+" usr/lib/systemd/system/afloat-agent.service"))
	f.script(h, "dpkg -i /root/old.deb; rm /root/old.deb")
	runsRelease := func(want bool) {
		f.await(fmt.Sprint("the released agent runs: ", want), func() bool { return strings.HasSuffix(f.reportOf(h).Agent, release) == want })
	}
	revert := func(id string) {
		f.afloat("rollout", "revert", id, "--reason", "test")
		f.finishes(id, reverted)
	}
	runsRelease(true)
	f.newArchive().installShop("1.0.1")

	id := f.updateHost(h, "1.0.2", f.shop("1.0.2", shopWorks))
	f.finishes(id, complete)
	f.runsShop("1.0.2", h)
	revert(id)
	f.runsShop("1.0.1", h)

	f.finishes(f.updateHost(h, "1.0.3", f.shop("1.0.3", shopCrashes)), reverted)
	f.runsShop("1.0.1", h)

	// The two agents hand the journal over in the middle of the update, and back in the middle of its revert.
	id = f.updateHost(h, "9.0.0", f.agentPackage("9.0.0", ""), f.shop("1.0.4", shopWorks))
	f.finishes(id, complete)
	runsRelease(false)
	f.runsShop("1.0.4", h)
	revert(id)
	runsRelease(true)
	f.hasPackage(h, "afloat-agent", "0.0.1")
	f.runsShop("1.0.1", h)
	f.watchdogIsGone(h)
}
