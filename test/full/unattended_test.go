package full

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/test/stabletest"
)

const (
	canarySoak = 20 * time.Second

	followFeed = `name: live
target: {live: latest, feed: kernel}
schedule: continuous
feed: {minAge: 0s}
waves: [{name: canary, size: 1, soak: %s}, {size: 100%%, soak: 0s}]
unavailable: 1
debt: {reboot: within 1d, bootSample: 1 within 10s, kernel: installed}
timeouts: {drain: 10m, boot: 15m, stuck: 30m}
`
	// fixedIn is the version after the guests' kernel, so any newer kernel has all the fixes.
	fixedIn = "6.1.171"
	// badFix is an invented CVE. Its fix breaks stat64 on disks, and the boot test runs from memory.
	badFix = "CVE-2099-0001"
)

// realFixes arrive in this order: two in the first batch, then one with each later batch.
// The last one is in library code, which no live patch can change.
var realFixes = []string{"CVE-2026-46040", "CVE-2026-46172", "CVE-2026-64114", "CVE-2026-64563"}

// unattended is a fleet that follows the feed of a build machine. After the set-up, the test only
// changes the outside world and reads.
type unattended struct {
	*fleet
	builder *buildMachine
	branch  *stabletest.Branch
	// newer is the fixed kernel, which is hidden from the hosts until the last step.
	newer string
}

// TestUnattended follows fixes from a stable branch to a patched and finally rebooted fleet.
func TestUnattended(t *testing.T) {
	u := setUpUnattended(t)
	defer u.builder.startTimer()()
	var first, repaired time.Duration
	load := u.under(func() {
		first = u.firstBatch()
		repaired = u.repair(u.badBatch())
		u.payDebt()
	})
	t.Log(u.afloat("rollout", "list"))
	if load.Failed > 0 || load.Requests == 0 {
		t.Errorf("%d of %d requests failed: %s", load.Failed, load.Requests, load.Kinds())
	}
	control := u.under(func() {
		u.afloat("lab", "fault", u.Hosts()[0].Name, "power-off")
		u.pause(5 * time.Second)
	})
	if control.Failed == 0 {
		t.Errorf("control: none of %d requests failed when a host lost power", control.Requests)
	}
	fmt.Printf("unattended: %d failed requests of %d (control: %d of %d); from commit to patched fleet, soaks subtracted: %.0f s, and %.0f s for the repair\n",
		load.Failed, load.Requests, control.Failed, control.Requests, first.Seconds(), repaired.Seconds())
}

func setUpUnattended(t *testing.T) *unattended {
	t.Helper()
	onlyInASuite(t)
	dir := t.TempDir()
	key := filepath.Join(dir, "publisher")
	(&fleet{T: t, env: os.Environ()}).afloat("publisher", "keygen", "-o", key)
	u := &unattended{branch: stabletest.NewBranch(t, stabletest.Commits(t, realFixes...), "arch/x86/kernel/sys_ia32.c")}
	u.fleet = boot(t, 3, "--publisher-key", key+".pub")
	u.hideNewerKernel()
	u.builder = u.newBuildMachine(dir, u.newer, u.branch)
	u.afloat("feed", "add", u.builder.url, "--name", "kernel", "--key", key+".pub", "--interval", "10s")
	u.builder.write("policy.yaml", fmt.Appendf(nil, followFeed, canarySoak))
	u.afloat("apply", u.builder.file("policy.yaml"))
	return u
}

func (u *unattended) hideNewerKernel() {
	u.newer = u.script(u.Hosts()[0], otherKernel)
	for _, h := range u.Hosts() {
		u.script(h, fmt.Sprintf("mkdir /hidden && mv /boot/vmlinuz-%[1]s /lib/modules/%[1]s /hidden && systemctl restart afloat-agent", u.newer))
	}
}

// firstBatch returns the time from the commits to the patched fleet, without the soak.
func (u *unattended) firstBatch() time.Duration {
	committed := u.builder.release(func() {
		u.pick(realFixes[0])
		u.pick(realFixes[1])
	})
	u.untilFixed(realFixes[:2]...)
	took := time.Since(committed) - canarySoak
	u.wantHistories("A", "A", "A")
	return took
}

// badBatch returns the hash of the bad commit, once its canary runs the first patch again.
func (u *unattended) badBatch() (bad string) {
	u.builder.release(func() {
		u.pick(realFixes[2])
		bad = u.commit("stat64-on-disks.patch", "x86/ia32: reject unrepresentable files in stat64")
		u.branch.Announce(badFix, bad, fixedIn)
	})
	var reverted api.Rollout
	u.poll("a rollout to be reverted", func() bool {
		all := decode[[]api.Rollout](u.fleet, "rollout", "list")
		at := slices.IndexFunc(all, func(r api.Rollout) bool { return r.State == api.RolloutReverted })
		if at >= 0 {
			reverted = all[at]
		}
		return at >= 0
	})
	if d, err := u.status(reverted.ID); err != nil || !strings.Contains(reasons(d), "start a 32-bit program") {
		u.Errorf("rollout %s was reverted for another reason (%v):\n%s", reverted.ID, err, reasons(d))
	}
	u.untilFixed(realFixes[:2]...)
	u.wantHistories("A", "A", "ABA")
	u.Log(u.afloat("policy", "list"))
	return bad
}

// repair returns the time from the corrected commit to the patched fleet, without the soak.
func (u *unattended) repair(bad string) time.Duration {
	committed := u.builder.release(func() {
		u.commit("stat64-repaired.patch", fmt.Sprintf("x86/ia32: allow stat64 on disks again\n\nFixes: %.12s (\"x86/ia32: reject unrepresentable files in stat64\")\n", bad))
		u.pick(realFixes[3])
	})
	u.untilFixed(append(slices.Clone(realFixes[:3]), badFix)...)
	took := time.Since(committed) - canarySoak
	u.wantHistories("ABAC", "AC", "AC")
	for _, h := range u.Hosts() {
		if said := u.script(h, "afloat-agent probe"); strings.Contains(said, "failed") {
			u.Errorf("%s with the repaired patch:\n%s", h.Name, said)
		}
	}
	return took
}

// payDebt lets the fixed kernel appear on the hosts, and waits until they run it.
func (u *unattended) payDebt() {
	u.poll("all hosts to owe a reboot for "+realFixes[3], func() bool {
		debts := decode[[]api.RebootDebt](u.fleet, "host", "debt")
		return len(debts) == len(u.Hosts()) && !slices.ContainsFunc(debts, func(d api.RebootDebt) bool {
			return !strings.Contains(d.Kernel, u.Hosts()[0].Kernel.Release) || !slices.Contains(d.CVEs, realFixes[3])
		})
	})
	since := time.Now()
	for _, h := range u.Hosts() {
		u.script(h, fmt.Sprintf("mv /hidden/%[1]s /lib/modules && mv /hidden/vmlinuz-%[1]s /boot", u.newer))
	}
	for left := len(u.Hosts()) - 1; left >= 0; left-- {
		u.poll(fmt.Sprintf("at most %d hosts to owe a reboot", left), func() bool { return len(decode[[]api.RebootDebt](u.fleet, "host", "debt")) <= left })
	}
	u.poll("the reboots to end", func() bool {
		all := decode[[]api.Rollout](u.fleet, "rollout", "list")
		return !slices.ContainsFunc(all, func(r api.Rollout) bool {
			return r.Phases[string(api.HostRebooting)]+r.Phases[string(api.HostVerifying)] > 0
		})
	})
	for _, h := range u.Hosts() {
		if got := u.script(h, "uname -r; ls /sys/kernel/livepatch"); got != u.newer {
			u.Errorf("%s runs and has loaded %q, want %s alone", h.Name, got, u.newer)
		}
	}
	log, err := os.ReadFile(filepath.Join(u.Dir(), "haproxy.log"))
	if err != nil {
		u.Fatal(err)
	}
	// Counting two servers makes any time with two hosts out of rotation an outage.
	down, err := downtimeInLog(string(log), 2, since, time.Now())
	if err != nil || down.outage > 0 || len(down.drained) != len(u.Hosts()) {
		u.Errorf("drained: %v; two hosts out of rotation for %s (budget: 1); %v", down.drained, down.outage, err)
	}
}

// pick adds the real fix of a CVE to the branch, with a record that names its hash.
func (u *unattended) pick(id string) {
	u.Helper()
	hash, err := u.branch.Pick(stabletest.Commits(u.T, id)[0])
	if err != nil {
		u.Fatal(err)
	}
	u.branch.Announce(id, hash, fixedIn)
}

func (u *unattended) commit(patch, message string) (hash string) {
	u.Helper()
	diff, err := os.ReadFile(filepath.Join("testdata", patch))
	if err != nil {
		u.Fatal(err)
	}
	return u.branch.Commit(diff, message)
}

// untilFixed waits until every host runs a live patch for exactly these CVEs, by the feed's CVE data.
func (u *unattended) untilFixed(want ...string) {
	u.Helper()
	want = slices.Sorted(slices.Values(want))
	u.poll(fmt.Sprint("all hosts to have the fixes of ", want), func() bool {
		var list struct{ CVEs []cve.Row }
		if out, _ := u.try("cve", "list", "--all", "-o", "json"); json.Unmarshal([]byte(out), &list) != nil {
			return false // the server has no CVE data yet
		}
		var fixed []string
		for _, row := range list.CVEs {
			if n := row.Hosts[cve.FixedLive]; n == len(u.Hosts()) {
				fixed = append(fixed, string(row.ID))
			} else if n > 0 {
				return false
			}
		}
		slices.Sort(fixed)
		return slices.Equal(fixed, want)
	})
}

// wantHistories compares the live patches that each kernel has enabled, from its own log.
// A is the first patch that any host got, B the second, and so on. The order of the hosts does not matter.
func (u *unattended) wantHistories(want ...string) {
	u.Helper()
	var logs [][]string
	for _, h := range u.Hosts() {
		logs = append(logs, u.enabledPatches(h))
	}
	slices.SortFunc(logs, func(a, b []string) int { return len(b) - len(a) })
	var known, got []string
	for _, log := range logs {
		history := ""
		for _, patch := range log {
			if !slices.Contains(known, patch) {
				known = append(known, patch)
			}
			history += string("ABCDEFGH"[slices.Index(known, patch)%8])
		}
		got = append(got, history)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		u.Fatalf("the hosts have enabled the patches %v, want %v: %v", got, want, logs)
	}
}

func (u *unattended) enabledPatches(h *lab.Host) []string {
	u.Helper()
	return strings.Fields(u.script(h, `dmesg | sed -n "s/.*livepatch: enabling patch '\(.*\)'/\1/p"`))
}

// poll waits until a condition holds. It gives up when the publisher has failed.
func (u *unattended) poll(what string, met func() bool) {
	u.Helper()
	ok := false
	var idle standstill
	held := func() bool {
		var stopped api.Rollout
		for _, r := range decode[[]api.Rollout](u.fleet, "rollout", "list") {
			if r.State == api.RolloutHeld || r.State == api.RolloutPaused {
				stopped = r
			}
		}
		return idle.lasts(stopped, time.Now())
	}
	polltest.Within(patience, 3*time.Second, func() bool { ok = met(); return ok || u.Failed() || held() })
	if !ok {
		var told strings.Builder
		for _, command := range []string{"status", "feed list", "policy list", "rollout list"} {
			out, _ := u.try(strings.Fields(command)...) // status exits with an error if anything needs attention
			told.WriteString(out)
		}
		u.Fatalf("gave up waiting for %s:\n%s", what, &told)
	}
}
