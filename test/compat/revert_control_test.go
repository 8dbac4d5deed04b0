package compat

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
)

// The last release in which pause and abort left a revert running, and the first in which they stopped it.
const lastKeepingReverts, firstStoppingReverts = "2452c9b0", "e6623aac"

func keepsReverts(release string) bool {
	i := slices.Index(releases, release)
	return i >= 0 && i <= slices.Index(releases, lastKeepingReverts)
}

// exitsAndSays runs a command, and checks its exit code and some of its output.
func (w *world) exitsAndSays(code int, text string, args ...string) {
	w.t.Helper()
	out, err := w.try(args...)
	got := 0
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		got = failed.ExitCode()
	} else {
		check(w.t, err)
	}
	if got != code || !strings.Contains(out, text) {
		w.t.Fatalf("afloat %v exits with %d, want %d and %q:\n%s", args, got, code, text, out)
	}
}

// badUpdates are three hosts that have version 2 of three packages, each from a rollout of its own.
type badUpdates struct {
	*world
	hosts    []*fakeHost
	rollouts map[string]string // by package
}

var badPackages = []string{"shop-a", "shop-b", "shop-c"}

func (w *world) installBadUpdates() badUpdates {
	w.afloat("keygen", "-o", "pub")
	b := badUpdates{world: w, rollouts: map[string]string{}}
	b.hosts = w.joinThree("packages", map[string]string{
		"var/lib/dpkg/status": "nginx 1\nshop-a 1\nshop-b 1\nshop-c 1\n",
		"var/lib/apt/lists":   "shop-a 2 security\nshop-b 2 security\nshop-c 2 security\n",
	})
	w.until("all hosts to report the updates", func() bool {
		pending := decode[api.UpdateReport](w.t, w.json("updates", "--select", "kind=packages")).Packages
		return len(pending) == len(badPackages) && pending[0].Hosts.Count == len(b.hosts)
	})
	for _, name := range badPackages {
		w.write("bad.yaml", fmt.Appendf(nil, "{name: %[1]s, select: kind=packages, target: {packages: [%[1]s]}, unavailable: 1, waves: [{size: 100%%, soak: 1s}]}", name))
		b.rollouts[name] = decode[api.Rollout](w.t, w.json("rollout", "start", "bad.yaml")).ID
		w.untilRollout(b.rollouts[name], api.RolloutComplete)
	}
	return b
}

// takeBackAndStop is a script that takes each update back, and then stops its rollout. The agents are
// off meanwhile, so that no revert can finish first.
func (b badUpdates) takeBackAndStop(code int, aborted, paused string) {
	for _, h := range b.hosts {
		h.kill()
	}
	b.afloat("rollout", "revert", b.rollouts["shop-a"], "--reason", "broken")
	b.exitsAndSays(code, aborted, "rollout", "abort", b.rollouts["shop-a"])
	b.afloat("rollout", "revert", b.rollouts["shop-b"], "--reason", "broken")
	b.exitsAndSays(code, paused, "rollout", "pause", b.rollouts["shop-b"])
	b.afloat("undo", "shop-c", "--yes", "--no-wait", "--reason", "broken")
	b.exitsAndSays(code, aborted, "rollout", "abort", b.rollouts["shop-c"])
	for _, h := range b.hosts {
		h.start()
	}
}

// keepers counts the hosts that still have the bad update of a package.
func (b badUpdates) keepers(name string) (n int) {
	for _, h := range b.hosts {
		n += strings.Count(string(b.read(h.name+"/var/lib/dpkg/status")), name+" 2")
	}
	return n
}

func (b badUpdates) expectReverted(names ...string) {
	b.t.Helper()
	for _, name := range names {
		b.untilRollout(b.rollouts[name], api.RolloutReverted)
		if n := b.keepers(name); n > 0 {
			b.t.Errorf("%d hosts keep the bad update of %s", n, name)
		}
	}
}

// expectStopped allows for the one host that each revert has started at once.
func (b badUpdates) expectStopped(names ...string) {
	b.t.Helper()
	for _, name := range names {
		b.until("the revert of "+name+" to stop", func() bool {
			undo := b.rollout(b.rollouts[name]).Undo
			return undo != nil && undo.Stop != "" && undo.Reverting == 0
		})
		if n := b.keepers(name); n < len(b.hosts)-1 {
			b.t.Errorf("only %d hosts keep %s after its revert was stopped", n, name)
		}
	}
}

// TestPauseAndAbortDuringRevert runs the same script on a new server, and on the state that each release left.
func TestPauseAndAbortDuringRevert(t *testing.T) {
	for _, origin := range append([]string{"new"}, since(lastKeepingReverts)...) {
		t.Run(origin, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, today(t))
			if origin != "new" {
				w.unpack("release-" + origin + "/state.tgz")
			}
			w.serve()
			if origin != "new" {
				w.afloat("resume", "--all") // the fixtures have an emergency stop
			}
			b := w.installBadUpdates()
			if keepsReverts(origin) {
				b.takeBackAndStop(1, "its revert continues", "its revert continues")
				b.expectReverted(badPackages...)
				return
			}
			b.takeBackAndStop(0, "the revert is called off", "the revert is paused")
			b.expectStopped(badPackages...)
			w.afloat("rollout", "resume", b.rollouts["shop-b"])
			b.expectReverted("shop-b")
			b.expectStopped("shop-a", "shop-c")
		})
	}
}

// hasRevertDefault checks the setting on today's server, and that its doctor mentions "keep".
func (g *guardedServer) hasRevertDefault(want string) {
	g.t.Helper()
	if got := decode[map[string]string](g.t, g.json("server", "revert-default"))["revert"]; got != want {
		g.t.Fatalf("the revert default is %q, want %q", got, want)
	}
	out, _ := g.try("server", "doctor") // other checks depend on the machine
	if strings.Contains(out, "server revert-default") != (want == "keep") {
		g.t.Errorf("the revert default is %q, but the doctor prints:\n%s", want, out)
	}
}

// keepsRevertDefault checks the setting at today's first start, after a restart, and after a restore.
func (g *guardedServer) keepsRevertDefault(want string) {
	g.t.Helper()
	g.hasRevertDefault(want)
	g.runs("today")
	g.hasRevertDefault(want)
	g.restores()
	g.hasRevertDefault(want)
}

func TestRevertDefaultIsDecidedOnce(t *testing.T) {
	tested := since(lastKeepingReverts)
	if full() {
		tested = releases
	}
	for _, origin := range append([]string{"new"}, tested...) {
		t.Run(origin, func(t *testing.T) {
			t.Parallel()
			g := newGuardedServer(t)
			if origin != "new" {
				g.unpack("release-" + origin + "/state.tgz")
			}
			first, other := "stop", "keep"
			if keepsReverts(origin) {
				first, other = other, first
			}
			g.runs("today")
			g.keepsRevertDefault(first)
			g.afloat("server", "revert-default", other)
			g.keepsRevertDefault(other)
		})
	}
}

// TestStoredRevertDefault starts today's server on a default that only the store's record of it shows.
func TestStoredRevertDefault(t *testing.T) {
	g := newGuardedServer(t)
	g.unpack("revert-default-1/state.tgz")
	g.runs("today")
	g.hasRevertDefault("keep")
}

// TestRevertDefaultAcrossUpgrades runs releases that decide nothing, and so write no log record.
func TestRevertDefaultAcrossUpgrades(t *testing.T) {
	if !full() {
		t.Skip("builds earlier releases: make compat runs it")
	}
	for name, c := range map[string]struct {
		ran  []string
		want string
	}{
		"0.3.0":                    {[]string{lastKeepingReverts}, "keep"},
		"0.3.1":                    {[]string{firstStoppingReverts}, "stop"},
		"0.3.0, then 0.3.1":        {[]string{lastKeepingReverts, firstStoppingReverts}, "stop"},
		"0.3.0, today, then 0.3.1": {[]string{lastKeepingReverts, "today", firstStoppingReverts}, "keep"},
	} {
		for way, upgrade := range map[string]func(*guardedServer){
			"in place":      func(g *guardedServer) { g.runs("today") },
			"from a backup": (*guardedServer).restores,
		} {
			t.Run(name+" "+way, func(t *testing.T) {
				g := newGuardedServer(t)
				for _, release := range c.ran {
					g.runs(release)
				}
				upgrade(g)
				g.hasRevertDefault(c.want)
			})
		}
	}
}

// TestOlderServersRefuseRevertFlags gives today's flags to the releases that each know only one meaning.
func TestOlderServersRefuseRevertFlags(t *testing.T) {
	if !full() {
		t.Skip("builds earlier releases: make compat runs it")
	}
	for _, release := range []string{lastKeepingReverts, firstStoppingReverts} {
		t.Run(release, func(t *testing.T) {
			g := newGuardedServer(t)
			g.runs(release)
			g.server = today(t)
			for _, flag := range []string{"--keep-revert", "--stop-revert"} {
				g.exitsAndSays(1, "the server is too old for "+flag, "rollout", "abort", "r1", flag)
			}
		})
	}
}
