package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

const weeklyPolicy = "name: weekly\ntarget: {packages: security}\npackages: {then: restart-or-reboot}\nunavailable: 20%\n"

// playPackages runs with the checker on, and returns the world as it ended.
func playPackages(t *testing.T, o Options, faults ...string) (res Result, w *world) {
	t.Helper()
	for _, text := range faults {
		f, err := ParseFault(text)
		if err != nil {
			t.Fatal(err)
		}
		o.Faults = append(o.Faults, f)
	}
	o.Fleet, o.Check, o.doubt, o.step = Generated(20), true, true, func(at *world) { w = at }
	o.Fleet.Groups[0].CrashesPerYear, o.Fleet.Groups[1].CrashesPerYear = 0, 0
	res, err := Run(o)
	if err != nil || len(res.Broken) > 0 {
		t.Fatalf("%v: %v %v", faults, err, res.Broken)
	}
	return res, w
}

// installedOf counts the hosts by their version of a package.
func installedOf(w *world, name string) map[string]int {
	count := map[string]int{}
	for i := range w.hosts {
		count[w.hosts[i].pkgs.version(name)]++
	}
	return count
}

func TestHostsGetTheFrozenVersions(t *testing.T) {
	res, w := playPackages(t, Options{Policy: weeklyPolicy}, "join:20%@20h", "server-crash@62m+2m", "late:30%+2m")
	if res.Phase != rollout.PhaseComplete || res.Running != 20 || res.Counted != 0 {
		t.Fatalf("%s on %d hosts, %d crashes: %s", res.Phase, res.Running, res.Counted, res.Reason)
	}
	if newest := w.archive.candidate(1, w.archive.releases); newest != "1.1-1" || installedOf(w, "libssl3")["1.0-1"] != 20 {
		t.Errorf("the archive has libssl3 %s, hosts have %v", newest, installedOf(w, "libssl3"))
	}
	if got := installedOf(w, "tzdata"); got[oldVersion] != 20 {
		t.Errorf("tzdata is no security update, but hosts have %v", got)
	}
	for i := range w.hosts {
		if h := &w.hosts[i]; h.boots != 2 {
			t.Errorf("%s booted %d times, want once more for libc6", h.id, h.boots)
		}
	}
}

func TestBadPackageIsBlockedUntilItIsFixed(t *testing.T) {
	const policy = "name: web\ntarget: {packages: [nginx]}\nunavailable: 20%\n"
	res, w := playPackages(t, Options{Policy: policy, Also: []Start{{policy, 24 * time.Hour}, {policy, 9 * 24 * time.Hour}}}, "bad-package")
	if res.Phase != rollout.PhaseReverted || res.Code != reason.RuleUpdateUnhealthy || res.Unhealthy != 2 {
		t.Fatalf("%s (%s) with %d broken hosts", res.Phase, res.Code, res.Unhealthy)
	}
	if !slices.ContainsFunc(res.Moments, func(m Moment) bool {
		return strings.Contains(m.Text, "nothing to install: nginx=1.0-1: blocked since rollout r1")
	}) {
		t.Errorf("the second start was not refused: %v", res.Moments)
	}
	if got := installedOf(w, "nginx"); got["1.1-1"] != 20 || !slices.Equal(res.Later, []int{0, 20}) {
		t.Errorf("hosts have nginx %v, later rollouts reached %v", got, res.Later)
	}
}

// The checker tests the budget on the way back, too.
func TestLateFailuresCostOnlyTheBadUpdate(t *testing.T) {
	policy := weeklyPolicy + "waves: [{select: zone=z0, soak: 1m}, {size: 100%}]\n"
	res, w := playPackages(t, Options{Policy: policy}, "bad-package+6m?zone=z1")
	if res.Phase != rollout.PhaseComplete || installedOf(w, "curl")["1.0-1"] != 20 || res.Unhealthy < 2 || res.StillUnhealthy > 0 || !w.state.UpdateBlocked("nginx=1.0-1") {
		t.Errorf("%s after %d hosts, which have nginx %v: %s", res.Phase, res.Exposed, installedOf(w, "nginx"), res.Reason)
	}
}

func TestCheckerSeesABlockedUpdate(t *testing.T) {
	w := begun(t, Options{Policy: weeklyPolicy, Fleet: Generated(5), Check: true})
	w.check.before(state.Record{Updates: []state.UpdateEvent{{Kind: state.UpdateBlocked, Release: "nginx=1.0-1"}}})
	if w.turn(); len(w.out.Broken) == 0 || !strings.Contains(w.out.Broken[0], "nginx=1.0-1") {
		t.Errorf("the checker found %v", w.out.Broken)
	}
}

func TestCheckerSeesAnUpdateThatARulingBinds(t *testing.T) {
	const release = "nginx=1.0-1"
	proof := verdict.Evidence{Failures: 2, Cures: 2, Isolated: true}
	trial := []packages.Release{release}
	for name, c := range map[string]struct {
		ruling verdict.Ruling
		trial  []packages.Release
		broken bool
	}{
		"suspect on trial":      {verdict.Ruling{Failed: []peers.Group{"web"}}, trial, false},
		"suspect without trial": {verdict.Ruling{Failed: []peers.Group{"web"}}, nil, true},
		"proven fault":          {verdict.Ruling{Evidence: proof, Failed: []peers.Group{"web"}}, trial, true},
		"spared group":          {verdict.Ruling{Evidence: proof, Spared: []peers.Group{"web"}}, nil, false},
	} {
		w := begun(t, Options{Policy: weeklyPolicy, Fleet: Generated(5), Check: true})
		w.state.BadTargets[state.UpdateKey(release)] = state.Bad{Ruling: &c.ruling}
		w.check.checkRuling(w.state.Rollout("r1"), state.Move{Act: &state.Act{Peers: "web"}, Trial: c.trial}, release)
		if broken := len(w.out.Broken) > 0; broken != c.broken {
			t.Errorf("%s: the checker found %v", name, w.out.Broken)
		}
	}
}

func TestPackageRolloutsEndAtAnyMoment(t *testing.T) {
	for at := 10 * time.Second; at < 6*time.Minute; at += 25 * time.Second {
		policy := weeklyPolicy + "waves: [{size: 100%}]\n"
		res, w := playPackages(t, Options{Policy: policy, Seed: uint64(at)}, "revert@"+at.String(), "late:30%+1m")
		if got := installedOf(w, "nginx"); res.Phase != rollout.PhaseReverted || got[oldVersion] != 20 {
			t.Errorf("revert at %s: %s, hosts have nginx %v", at, res.Phase, got)
		}
		if res, w = playPackages(t, Options{Policy: policy, Seed: uint64(at)}, "abort@"+at.String(), "late:30%+1m"); res.Phase != rollout.PhaseAborted || !w.over() {
			t.Errorf("abort at %s: %s, over: %v", at, res.Phase, w.over())
		}
	}
}

func TestRevertAfterALaterRestart(t *testing.T) {
	const restart = "name: s\ntarget: {restart: app.service}\nunavailable: 20%\nwaves: [{size: 100%}]\n"
	res, w := playPackages(t, Options{Policy: weeklyPolicy, Also: []Start{{restart, 8 * time.Hour}}}, "revert@485m")
	if got := installedOf(w, "nginx"); res.Phase != rollout.PhaseReverted || got[oldVersion] != 20 {
		t.Errorf("%s, hosts have nginx %v", res.Phase, got)
	}
}
