package e2e

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/builder/kit/kittest"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/test/stabletest"
)

// inUse are modules that a virtual machine with containers has loaded, as far as the lab's guest takes them.
const inUse = `8021q af_packet_diag ata_generic ata_piix autofs4 binfmt_misc br_netfilter bridge cdrom configfs crc16 crc32_pclmul
crc32c_generic crct10dif_pclmul cryptd dm_mod drm evdev ext4 fat fuse garp hid hid_generic inet_diag ip6_tables
ip6table_filter ip_set ip_tables iptable_filter iptable_nat jbd2 joydev libata libcrc32c llc loop mbcache mrp netlink_diag
nf_conntrack nf_conntrack_netlink nf_defrag_ipv4 nf_defrag_ipv6 nf_nat nf_reject_ipv4 nf_tables nfnetlink nft_chain_nat
nft_compat nft_ct nft_limit nft_log nft_masq nft_nat nft_reject nls_ascii nls_cp437 overlay pcspkr psmouse scsi_common
scsi_mod sg sr_mod stp tcp_diag tls tun udp_diag unix_diag usb_common usbcore usbhid veth vfat virtio_balloon virtio_console
virtio_rng vxlan x_tables xfrm_algo xfrm_user xt_addrtype xt_comment xt_conntrack xt_mark xt_MASQUERADE xt_tcpudp`

// few are the commits of the short form: one for each kind of place, quick to build.
var few = []string{"CVE-2026-68184", "CVE-2026-46172", "CVE-2026-64563", "CVE-2026-46040"}

// answers is what `afloat cves -o json` says.
type answers struct {
	CVEs []cve.Row `json:"cves"`
}

func (a answers) in(c cve.Class) (out []cve.ID) {
	for _, r := range a.CVEs {
		if r.Class == c {
			out = append(out, r.ID)
		}
	}
	return out
}

// TestCVEs goes from the published CVEs to a host that has them fixed under load: the real stable
// commits are found, checked, tried and made one live patch. `make cves` takes all of them.
func TestCVEs(t *testing.T) {
	skipUnlessLong(t)
	all := os.Getenv("AFLOAT_CVES") != ""
	w := newWorldOf(t, before)
	k := kittest.Open(t, before)
	commits := stabletest.Commits(t, few...)
	if all {
		commits = stabletest.Commits(t)
	}
	listed := len(commits)
	branch, commits := w.stableBranch(commits)
	if len(commits)*10 < listed*9 {
		t.Fatalf("only %d of %d commits can be cut out: put others into stabletest/commits.json", len(commits), listed)
	}
	data := w.file("kernel.afloat-cve")
	w.afloat("cve", "update", "--from", "testdata/kernel.afloat-cve", "--kernel", before, "-o", data)

	flags := []string{"--memory", "512"}
	for m := range strings.FieldsSeq(inUse) {
		flags = append(flags, "--module", m)
	}
	last := "h1"
	if all {
		last = "h2"
	}
	w.up(int(last[1]-'0'), flags...)
	ask := func(more ...string) (a answers) {
		if !w.ask(&a, append([]string{"cves", "--data", data, "--all"}, more...)...) {
			t.Fatal("afloat cves does not answer")
		}
		return a
	}
	w.until("the host to say what it has loaded", time.Minute, func() bool { return len(ask().in(cve.NotLoaded)) > 0 })
	running := ask().in(cve.Runs)
	fmt.Println(strings.Count(w.guest("h1", "cat", "/proc/modules"), "\n"), "modules loaded")
	fmt.Println(w.afloat("cves", "--data", data))

	fix := func(name string, more ...string) string {
		args := []string{"cves", "--data", data, "--fix", "--all", "--commits", branch.Dir, "--trust-commits", "--signed", branch.Fixed, "--key", w.file("publisher"),
			"--name", name, "-o", w.file(name + "-%k.afloat")}
		if !all {
			args = append(args, "--no-boot-test")
		}
		fmt.Println(w.afloat(append(args, more...)...))
		file := w.file(name + "-" + k.Release() + ".afloat")
		w.afloat("bundle", "add", file)
		return file
	}
	var on []string
	if all { // half of them first: the next live patch goes on top of it
		tip := branch.Git("rev-parse", "HEAD")
		branch.Git("reset", "-q", "--hard", "half") // afloat reads the series' branch, whatever is checked out
		on = []string{"--on", fix("first")}
		w.served(func() {
			w.start("first", "first", "name=h1")
			w.until("h1 to run the first live patch", 5*time.Minute, func() bool { return len(ask("--host", "h1").in(cve.FixedLive)) > 0 })
		})
		branch.Git("reset", "-q", "--hard", tip)
	}
	early := len(ask("--host", "h1").in(cve.FixedLive))
	newest := fix("cumulative", on...)
	fixed := func(host string) int { return len(ask("--host", host).in(cve.FixedLive)) }
	id := ""
	w.served(func() {
		id = w.start("cumulative", "cumulative", "")
		w.until("all hosts to run the live patch, whatever they ran before", 5*time.Minute, func() bool {
			return fixed("h1") > early && fixed("h1") == fixed(last)
		})
	})
	w.clean("h1", last)

	live, having := ask().in(cve.FixedLive), 0
	for _, c := range commits {
		if slices.Contains(running, cve.ID(c.CVE)) {
			having++
		}
	}
	if len(live)*100 < having*80 && all || len(live) != 3 && !all {
		t.Errorf("of %d CVEs with a commit %d are fixed live", having, len(live))
	}
	w.owes(having - len(live))
	w.served(func() {
		w.afloat("rollout", "revert", id, "--reason", "to see the way back")
		w.until("the hosts to run what they ran before", 5*time.Minute, func() bool { return fixed("h1") == early && (last == "h1" || fixed(last) == 0) })
	})
	if all {
		w.ratios(last, newest)
	}
	fmt.Printf("cves_running %d\ncves_with_commit %d\ncves_fixed_live %d\ncves_left %d\n", len(running), having, len(live), len(running)-len(live))
}

// owes waits until what the live patch has left is in the debt, with a deadline.
func (w *world) owes(left int) {
	w.Helper()
	w.until(fmt.Sprint(left, " CVEs to be due"), time.Minute, func() bool {
		var debts []api.RebootDebt
		return w.ask(&debts, "debt") && len(debts) > 0 && len(debts[0].CVEs) >= max(left, 1) && debts[0].Due.After(debts[0].Since)
	})
	fmt.Println(w.afloat("debt"))
	w.says(", due ", "explain", "host", "h1")
}

// served does something under load, and goes on for a while: no request may fail.
func (w *world) served(do func()) {
	w.Helper()
	stop := w.load()
	do()
	time.Sleep(5 * time.Second)
	load := stop()
	if load.Requests == 0 || load.Failed > 0 {
		w.Errorf("%d of %d requests failed: %s", load.Failed, load.Requests, load.Kinds())
	}
	fmt.Printf("%d requests, %d failed, the slowest took %v\n", load.Requests, load.Failed, load.Max.Round(time.Millisecond))
}
