package gate

import "github.com/afloat-project/afloat/internal/engine/policy"

// Allowance divides a policy's falseRevert among the rules that revert on
// statistical evidence. Each rule reverts a harmless rollout with at most its own
// probability, and the parts add up to falseRevert, so the whole gate does too.
type Allowance struct {
	Cap        float64 // the cap, over this rollout's hosts
	SharedCap  float64 // the cap, over all rollouts of the same live patch
	Evidence   float64 // the e-value of crashes
	Boots      float64 // the e-value of unexplained boots
	EarlyBoots float64 // unexplained boots in the first minutes
	Reboots    float64 // hosts that do not return from a reboot
	Metric     float64 // each metric that is compared with a control group
}

// AllowanceOf returns the allowance of a gate. The crash evidence gets what the
// other rules leave, so a policy pays for metrics only if it compares some.
func AllowanceOf(g policy.Gate) Allowance {
	total := g.Crashes.FalseRevert
	a := Allowance{Cap: 0.15 * total, SharedCap: 0.04 * total, Boots: 0.10 * total, EarlyBoots: 0.01 * total, Reboots: 0.15 * total}
	a.Evidence = total - a.Cap - a.SharedCap - a.Boots - a.EarlyBoots - a.Reboots
	compared := 0
	for _, m := range g.Metrics {
		if m.Ratio != 0 {
			compared++
		}
	}
	if compared > 0 {
		metrics := 0.25 * total
		a.Metric, a.Evidence = metrics/float64(compared), a.Evidence-metrics
	}
	return a
}

// atCount returns the part of an allowance that a counting rule may spend on
// its nth event, if it reverts from the first-th event on. Such a rule looks at every
// n, and first/(n(n+1)) adds up to 1 over all n >= first. The expected count only
// grows, so the chance that n events ever come too early is one Poisson tail.
func atCount(allowance float64, n, first int) float64 {
	if n < first {
		return 0
	}
	return allowance * float64(first) / (float64(n) * float64(n+1))
}
