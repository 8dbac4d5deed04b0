package full

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/builder/publish"
	"github.com/afloat-project/afloat/internal/lab"
	"github.com/afloat-project/afloat/test/stabletest"
)

// The boot test is off, because it would find the crash.
const lonePublisher = `key: publisher
feed: feed
state: state
kernels: [%s]
cveData: kernel.afloat-cve
stable: %[2]s
source: %[2]s
keepPackages: false
bootTest: false
`

// follower is a guest without a server, and the publisher whose feed it follows.
type follower struct {
	*unattended
	h *lab.Host
}

// TestFollow types one command. Then it only changes the outside world, and reads.
func TestFollow(t *testing.T) {
	onlyInASuite(t)
	u := &unattended{branch: stabletest.NewBranch(t, stabletest.Commits(t, realFixes[:2]...), "fs/proc/version.c")}
	u.fleet = boot(t, 1, "--bare", "--debian", "12", "--install", recommended)
	u.builder = &buildMachine{f: u.fleet, dir: t.TempDir(), branch: u.branch, newer: "none"}
	f := follower{u, u.Hosts()[0]}
	f.afloat("publisher", "keygen", "-o", f.builder.file("publisher"))
	f.builder.write("publish.yaml", fmt.Appendf(nil, lonePublisher, kernel, f.branch.Dir))
	first := f.publish(func() { f.pick(realFixes[0]) })
	web := httptest.NewServer(http.FileServer(http.Dir(f.builder.file("feed"))))
	defer web.Close()
	f.put(f.h, "agent.deb", "../../bin/afloat-agent.deb")
	f.put(f.h, "publisher.pub", f.builder.file("publisher.pub"))
	f.script(f.h, "dpkg -i /root/agent.deb")

	f.script(f.h, "afloat-agent follow --interval 5s --publisher-key /root/publisher.pub "+strings.Replace(web.URL, "127.0.0.1", "10.0.2.2", 1))
	f.untilRuns(first)

	var bad string
	crashing := f.publish(func() {
		bad = f.commit("panics.patch", "proc: check the reader of the version")
		f.branch.Announce(badFix, bad, fixedIn)
	})
	f.untilRuns(crashing)
	f.reboot(f.h, "systemd-run --on-active=2 cat /proc/version")
	f.untilRuns(first)
	f.untilScript(f.h, "cat /proc/version; afloat-agent status | grep 'failed patch'; afloat-agent history | grep failed")

	f.reboot(f.h, "systemctl --no-block reboot")
	f.untilRuns(first)

	repaired := f.publish(func() {
		f.branch.Git("revert", "--no-commit", bad)
		f.branch.Git("commit", "-qm", fmt.Sprintf("proc: do not panic\n\nFixes: %.12s (\"proc: check the reader of the version\")\n", bad))
		f.pick(realFixes[1])
	})
	f.untilRuns(repaired)
	f.untilScript(f.h, "cat /proc/version; ! afloat-agent status | grep 'failed patch'")

	f.afloat("publisher", "withdrawals", "--sign-key", f.builder.file("publisher"), "-o", f.builder.file("withdrawals"), "--withdraw", repaired)
	settings, err := os.ReadFile(f.builder.file("publish.yaml"))
	f.must(err)
	f.builder.write("publish.yaml", append(settings, "withdrawals: withdrawals\n"...))
	f.publish(func() {})
	f.untilRuns(first)

	f.reboot(f.h, "grub-reboot '"+strings.Split(f.script(f.h, entries), "\n")[1]+"'; reboot")
	f.untilScript(f.h, "afloat-agent status | grep 'is retired'; afloat-agent history | grep 'is retired'")
	t.Log(f.script(f.h, "afloat-agent status; afloat-agent history"))
}

// publish changes the stable branch, runs the publisher, and returns the digest of its newest bundle.
func (f follower) publish(commit func()) string {
	f.Helper()
	f.builder.release(commit)
	if out, err := f.builder.run(f.Context()); err != nil {
		f.Fatalf("afloat publish: %v\n%s", err, out)
	}
	return string(decode[publish.Status](f.fleet, "publish", "status", "--config", f.builder.file("publish.yaml")).Kernels[0].Digest)
}

func (f follower) untilRuns(digest string) {
	f.Helper()
	short := strings.TrimPrefix(digest, "sha256:")[:12]
	f.untilScript(f.h, "afloat-agent status >/tmp/status; grep 'patch is active' /tmp/status; grep 'bundle "+short+", enabled' /tmp/status; grep -x 1 /sys/kernel/livepatch/*/enabled")
}
