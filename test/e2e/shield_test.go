package e2e

import (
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

// inSCTP is a CVE in the module sctp.
const inSCTP = "CVE-2026-68320"

// sockets are the family, type and protocol that make the kernel ask for a module.
var sockets = map[string][]string{"sctp": {"2", "1", "132"}, "can_raw": {"29", "3", "1"}, "can_bcm": {"29", "2", "2"}}

// TestShield: a user's socket() userLoads a module without a shield and not with one. The block goes
// by root's word; `make cves` also has it go with a revert and with the fix.
func TestShield(t *testing.T) {
	skipUnlessLong(t)
	w := newWorldOf(t, before)
	w.up(1, "--loadable", "sctp", "--loadable", "can_raw", "--loadable", "can_bcm", "--agent-flag=--proven-after=2s")
	data := w.file("kernel.afloat-cve")
	w.afloat("cve", "update", "--from", "testdata/kernel.afloat-cve", "--kernel", before, "-o", data, "--send")
	w.until("h1 to say what it has loaded", time.Minute, func() bool {
		return strings.Contains(w.afloat("shield", "--data", data, "--cve", inSCTP), "only 0d of module usage history (required: 30d)")
	})
	w.says("sctp_diag", "shield", "--data", data, "--cve", inSCTP, "--days", "0")
	w.says("btrfs is not a module that can be blocked", "rollout", "start", w.policy("never", "target: {shield: btrfs, unused: 0d}"))

	friday := w.policy("friday", "target: {cve: "+inSCTP+", unused: 0d}\ndeadline: 2099-01-02")
	w.says("h1: shield", "plan", friday)
	w.through(w.started("friday", friday))
	w.userLoads("sctp", false)
	w.blocks("sctp")
	w.says(cve.WhileBlocked, "cves", "--data", data, "--explain", inSCTP)

	blocked := "sctp"
	if os.Getenv("AFLOAT_CVES") != "" {
		w.liftsByRevertAndFix(friday)
		blocked = "can_bcm"
		w.through(w.started(blocked, w.policy(blocked, "target: {shield: can_bcm, unused: 0d}")))
		w.userLoads(blocked, false)
	}
	w.guest("h1", "afloat-agent", "unshield")
	w.blocks()
	w.userLoads(blocked, true)
	w.clean("h1")
}

// liftsByRevertAndFix goes on where the policy friday has blocked sctp.
func (w *world) liftsByRevertAndFix(friday string) {
	id := w.started("can_raw", w.policy("can_raw", "target: {shield: can_raw, unused: 0d}"))
	w.through(id)
	w.userLoads("can_raw", false)
	w.afloat("rollout", "revert", id, "--reason", "somebody needs it")
	w.blocks("sctp")
	w.userLoads("can_raw", true)

	w.afloat("bundle", "add", w.build(before, "sctp", "--cve", inSCTP, w.sctpFix()).file)
	w.says("live patch", "plan", friday) // that it gets one, or has it by now from the first rollout
	w.says("the deadline would be missed", "plan", w.policy("late", "target: {cve: "+inSCTP+"}\ndeadline: 2020-01-02"))
	w.through(w.started("fix", w.policy("fix", "target: {cve: "+inSCTP+"}\ndeadline: 2099-01-02")))
	w.blocks()
	w.userLoads("sctp", true)
	var e api.Exposure
	w.ask(&e, "exposure", inSCTP)
	if h := e.Hosts[0]; len(h.Periods) != 3 || h.Periods[0].Cover != api.CoverNone || h.Periods[1].Cover != api.CoverShield || h.Cover != api.CoverLivePatch || !h.Until.Equal(h.Periods[1].Since) {
		w.Errorf("the proof is %+v", h)
	}
	w.says("1 of 1 host protected", "exposure", inSCTP, "-o", "wide")
}

// sctpFix is the stable commit that fixes that CVE.
func (w *world) sctpFix() string {
	const file = "net/sctp/auth.c"
	diff, err := stabletest.Cutting{Add: 1, Remove: 1, At: []int{768}}.Diff(kittest.Open(w.T, before).Source(), stabletest.FixedSources(w.T, file), file)
	if err != nil {
		w.Fatal(err)
	}
	if err := os.WriteFile(w.file("sctp.patch"), diff, 0o644); err != nil {
		w.Fatal(err)
	}
	return w.file("sctp.patch")
}

// policy writes one with a single short wave.
func (w *world) policy(name, text string) string {
	file := w.file(name + ".yaml")
	if err := os.WriteFile(file, []byte("name: "+name+"\n"+text+"\nwaves: [{size: 100%, soak: 1s}]\n"), 0o644); err != nil {
		w.Fatal(err)
	}
	return file
}

func (w *world) says(want string, args ...string) {
	w.Helper()
	out, _ := w.try(args...)
	if w.Log(out); !strings.Contains(out, want) {
		w.Fatalf("afloat %s does not say %q", strings.Join(args, " "), want)
	}
}

// through waits until all hosts have what a rollout brings.
func (w *world) through(id string) {
	w.Helper()
	w.until("rollout "+id+" to end well", 3*time.Minute, func() bool {
		var r api.Rollout
		return w.ask(&r, "rollout", "status", id) && r.Good
	})
}

func (w *world) blocks(modules ...string) {
	w.Helper()
	w.until("h1 to block only: "+strings.Join(modules, " "), 2*time.Minute, func() bool {
		r, _ := w.report("h1")
		return r.Shield != nil && slices.Equal(r.Shield.Blocked, modules) && slices.Equal(r.Modules.Blocked, modules)
	})
}

// userLoads looks whether a user without rights gets a module loaded that is not.
func (w *world) userLoads(module string, want bool) {
	w.Helper()
	loaded := func() bool { return strings.Contains("\n"+w.guest("h1", "cat", "/proc/modules"), "\n"+module+" ") }
	was := loaded()
	said := w.guest("h1", append([]string{"lab-guest", "socket"}, sockets[module]...)...)
	if w.Logf("%s: %s", module, said); was || loaded() != want || !strings.HasPrefix(said, "uid 65534") {
		w.Fatalf("%s: loaded before %v, afterwards %v, want %v", module, was, loaded(), want)
	}
}
