package sim

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

const kpatchPolicy = "name: v\ntarget: {vendor: kpatch}\nunavailable: 20%\n"

// levelsOf counts the hosts by their level, and adds up their boots after the first.
func levelsOf(w *world) (count map[string]int, reboots int) {
	count = map[string]int{}
	for i := range w.hosts {
		count[w.hosts[i].vendorLevel()]++
		reboots += w.hosts[i].boots - 1
	}
	return count, reboots
}

func TestHostsGetTheFrozenLevel(t *testing.T) {
	res, w := playPackages(t, Options{Policy: kpatchPolicy}, "join:20%@20h", "server-crash@62m+2m", "late:30%+2m")
	if got, reboots := levelsOf(w); res.Phase != rollout.PhaseComplete || got["1-1"] != 20 || reboots != 0 || w.archive.releases == 0 {
		t.Errorf("%s with levels %v and %d reboots, after %d newer levels", res.Phase, got, reboots, w.archive.releases)
	}
	for i := range w.hosts {
		if h := &w.hosts[i]; w.state.Host(h.id).Debt == nil {
			t.Errorf("%s owes no reboot", h.id)
		}
	}
}

func TestVendorDebtIsPaid(t *testing.T) {
	_, w := playPackages(t, Options{Policy: kpatchPolicy + "debt: {reboot: within 7d}\n"})
	if got, reboots := levelsOf(w); got["1-1"] != 20 || reboots != 20 {
		t.Errorf("levels %v after %d reboots, want one reboot of each host", got, reboots)
	}
}

func TestRevertedLevelIsBlocked(t *testing.T) {
	const policy = "name: v\ntarget: {vendor: kpatch, level: 1-7}\nunavailable: 20%\n"
	res, w := playPackages(t, Options{Policy: policy, Also: []Start{{policy, 24 * time.Hour}}}, "bad-package")
	if got, _ := levelsOf(w); res.Phase != rollout.PhaseReverted || res.Unhealthy != 1 || got[""] != 20 {
		t.Errorf("%s with %d broken hosts and levels %v", res.Phase, res.Unhealthy, got)
	}
	if !slices.ContainsFunc(res.Moments, func(m Moment) bool { return strings.Contains(m.Text, "level 1-7 is blocked since rollout r1") }) {
		t.Errorf("the second start was not refused: %v", res.Moments)
	}
}

func TestLevelThatDoesNotLoadHolds(t *testing.T) {
	res, _ := playPackages(t, Options{Policy: kpatchPolicy, Horizon: 24 * time.Hour}, "apply-fails")
	if res.Running != 0 || !strings.Contains(res.Hold.Text+res.Reason, "the kernel runs no live patch") {
		t.Errorf("%s on %d hosts: %v %s", res.Phase, res.Running, res.Hold, res.Reason)
	}
}

// The checker tests the budget of the reboots, and that no reverted host would load the level again.
func TestVendorRolloutsRevertAtAnyMoment(t *testing.T) {
	for _, vendor := range []string{"kpatch", "canonical"} {
		for _, at := range []string{"3s", "12s", "40s", "70s", "11m"} {
			policy := strings.Replace(kpatchPolicy, "kpatch", vendor, 1) + "waves: [{size: 100%}]\n"
			res, w := playPackages(t, Options{Policy: policy}, "revert@"+at, "late:30%+1m")
			if got, reboots := levelsOf(w); res.Phase != rollout.PhaseReverted || got[""] != 20 || vendor == "kpatch" && reboots > 0 {
				t.Errorf("%s, revert at %s: %s with levels %v and %d reboots", vendor, at, res.Phase, got, reboots)
			}
		}
	}
}

func TestVendorRevertAfterALaterRestart(t *testing.T) {
	const restart = "name: s\ntarget: {restart: app.service}\nunavailable: 20%\nwaves: [{size: 100%}]\n"
	res, w := playPackages(t, Options{Policy: kpatchPolicy, Also: []Start{{restart, 8 * time.Hour}}}, "revert@485m")
	if got, _ := levelsOf(w); res.Phase != rollout.PhaseReverted || got[""] != 20 {
		t.Errorf("%s with levels %v", res.Phase, got)
	}
}

func TestLiveRevertUsesNoBudget(t *testing.T) {
	res, _ := playPackages(t, Options{Policy: kpatchPolicy + "debt: {reboot: within 7d}\n"}, "revert@3d")
	if res.Phase != rollout.PhaseReverted || len(res.Budgets) != 1 || res.Budgets[0].Most > res.Budgets[0].Limit {
		t.Errorf("%s with the budgets %+v", res.Phase, res.Budgets)
	}
}

func TestHostThatUndidAChangeItselfCountsAsReverted(t *testing.T) {
	for _, policy := range []string{kpatchPolicy, "name: p\ntarget: {packages: [nginx]}\nunavailable: 20%\n"} {
		for _, fault := range []string{"bad-package", "bad-package+3m"} {
			res, w := playPackages(t, Options{Policy: policy}, fault)
			for i := range w.hosts {
				if h := w.state.Decided(w.hosts[i].id); res.Phase != rollout.PhaseReverted || h != nil && h.RevertFailed() {
					t.Fatalf("%s%s: %s: %s", policy, fault, res.Phase, res.Reason)
				}
			}
		}
	}
}
