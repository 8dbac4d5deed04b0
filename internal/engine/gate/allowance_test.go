package gate

import (
	"math"
	"strconv"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func TestAllowanceAddsUpToFalseRevert(t *testing.T) {
	for compared := range 4 {
		g := policy.Gate{Crashes: policy.Crashes{FalseRevert: 0.02}, Metrics: []policy.Metric{{Max: 5}}}
		for range compared {
			g.Metrics = append(g.Metrics, policy.Metric{Ratio: 1.1})
		}
		a := AllowanceOf(g)
		sum := a.Cap + a.SharedCap + a.Evidence + a.Boots + a.EarlyBoots + a.Reboots + float64(compared)*a.Metric
		if math.Abs(sum-0.02) > 1e-12 || a.Evidence <= 0 {
			t.Errorf("%d metrics: %+v adds up to %v, want 0.02", compared, a, sum)
		}
	}
	for first := 1; first <= 2; first++ {
		sum := 0.0
		for n := range 100_000 {
			sum += atCount(1, n, first)
		}
		if sum > 1 || sum < 0.999 {
			t.Errorf("a rule that reverts from event %d on spends %v of its allowance", first, sum)
		}
	}
}

// TestRebootsKeepToTheirAllowance computes the exact probability that the rule ever
// reverts a harmless rollout during 400 reboots, of which 1 in 200 fails by chance.
func TestRebootsKeepToTheirAllowance(t *testing.T) {
	g := policy.Gate{Crashes: policy.Crashes{FalseRevert: 0.01}}
	var lost []Crash
	for i := range 16 {
		lost = append(lost, Crash{Host: fleet.HostID(strconv.Itoa(i))})
	}
	running, reverted := make([]float64, len(lost)), 0.0 // running[n]: n hosts lost and no revert yet
	running[0] = 1
	for boots := 1; boots <= 400; boots++ {
		for n := min(boots, len(lost)-1); n > 0; n-- {
			running[n] = running[n]*(1-usualLost) + running[n-1]*usualLost
			if f := reboots(g, Facts{Reboots: Reboots{Back: boots - n, Lost: lost[:n]}}); f != nil && f.Level == LevelRevert {
				reverted, running[n] = reverted+running[n], 0
			}
		}
		running[0] *= 1 - usualLost
	}
	if limit := 0.15 * g.Crashes.FalseRevert; reverted == 0 || reverted > limit {
		t.Errorf("reverts %.5f of harmless rollouts, want above 0 and at most %.5f", reverted, limit)
	}
}
