package full

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/test/stabletest"
)

const (
	shieldPolicy = `name: live
target: {live: latest, feed: kernel, unused: 0d}
schedule: continuous
feed: {shield: never, exploited: {shield: now}}
waves: [{size: 100%, soak: 0s}]
unavailable: 100%
debt: {reboot: within 1d, bootSample: 1 within 10s}
timeouts: {drain: 10m, boot: 15m, stuck: 30m}
`
	// openSocket opens a CAN broadcast socket as an unprivileged user, which makes the kernel load can_bcm.
	openSocket = `setpriv --reuid 65534 --regid 65534 --clear-groups perl -e 'print socket(my $s, 29, 2, 2) ? "opened" : "refused"'`
	// exploitedCVE is invented, and so is its fix, which changes a struct.
	exploitedCVE = "CVE-2099-0002"
	bcmSource    = "net/can/bcm.c"
)

// TestShield follows an exploited CVE from the publisher's refusal to a shield, and from the fixed
// kernel to the end of that shield. After the set-up, the test only changes the outside world and reads.
func TestShield(t *testing.T) {
	u := setUpShield(t)
	h := u.Hosts()[0]
	socket := func() string { return u.script(h, openSocket) }
	if got := socket(); got != "opened" {
		t.Fatalf("control: without a shield, the socket is %s", got)
	}
	u.script(h, "rmmod can_bcm can")

	u.publishRefusedFix()
	published := time.Now()
	u.poll("the shield", func() bool {
		return slices.ContainsFunc(decode[[]api.Rollout](u.fleet, "rollout", "list"), func(r api.Rollout) bool { return r.Good })
	})
	shielded := time.Since(published)
	if got := socket(); got != "refused" {
		t.Fatalf("with the shield, the socket is %s", got)
	}

	u.reboot(h, fmt.Sprintf("mv /hidden/%[1]s /lib/modules && mv /hidden/vmlinuz-%[1]s /boot", u.newer))
	u.poll("the shield to be lifted", func() bool { return socket() == "opened" })
	if got := u.script(h, "uname -r"); got != u.newer {
		t.Errorf("the shield was lifted on kernel %s, want %s", got, u.newer)
	}
	t.Log(u.afloat("rollout", "list"))
	fmt.Printf("shield: can_bcm was blocked %.0f s after the feed listed the CVE, and loads again on %s\n", shielded.Seconds(), u.newer)
}

func setUpShield(t *testing.T) *unattended {
	t.Helper()
	onlyInASuite(t)
	dir := t.TempDir()
	key := filepath.Join(dir, "publisher")
	u := &unattended{branch: stabletest.NewBranch(t, nil, bcmSource), fleet: boot(t, 1)}
	u.afloat("publisher", "keygen", "-o", key)
	u.hideNewerKernel()
	u.poll("the host to report no newer kernel, whose kit the publisher would fetch", func() bool {
		report := decode[[]api.Host](u.fleet, "host", "list")[0].Report
		return report != nil && report.Pending.Kernel == ""
	})
	u.builder = u.newBuildMachine(dir, u.newer, u.branch)
	settings, err := os.ReadFile(u.builder.file("publish.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	u.builder.write("publish.yaml", append(settings, "exploited: catalog.json\n"...))
	u.afloat("feed", "add", u.builder.url, "--name", "kernel", "--key", key+".pub", "--interval", "10s")
	u.builder.write("policy.yaml", []byte(shieldPolicy))
	u.afloat("apply", u.builder.file("policy.yaml"))
	return u
}

// publishRefusedFix releases the CVE and its fix, and runs the publisher once, as its timer would.
func (u *unattended) publishRefusedFix() {
	path := filepath.Join(u.branch.Dir, bcmSource)
	source, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, []byte(strings.Replace(string(source), "struct bcm_op {\n", "struct bcm_op {\n\tlong users;\n", 1)), 0o600)
	}
	if err != nil {
		u.Fatal(err)
	}
	at := u.builder.release(func() {
		u.branch.Git("commit", "-qam", "can: bcm: count the users of an operation")
		u.branch.Announce(exploitedCVE, u.branch.Git("rev-parse", "HEAD"), fixedIn)
	})
	u.builder.write("catalog.json", fmt.Appendf(nil, `{"dateReleased": %q, "count": 1, "vulnerabilities": [{"cveID": %q, "dateAdded": %q}]}`,
		at.Format(time.RFC3339), exploitedCVE, at.Format(time.DateOnly)))
	out, err := u.builder.run(u.Context())
	u.Log(out)
	for _, want := range []string{"left to a reboot: 1", "--module can_bcm", "kernel " + fixedIn} {
		if err != nil || strings.Count(out, want) != 1 {
			u.Fatalf("afloat publish (error: %v) must print %q once", err, want)
		}
	}
}
