package gate

import "github.com/afloat-project/afloat/internal/engine/policy"

// Care describes how the gate reacts to crashes in a rollout that is so small that one
// crash exceeds the cap. It returns "" for larger rollouts, and for package updates and restarts.
func Care(p *policy.Policy, n int) string {
	if p.Target.Userspace() {
		return ""
	}
	return CareOfAnyTarget(p, n)
}

// CareOfAnyTarget is Care without the exception for package updates and restarts. The API has this text.
func CareOfAnyTarget(p *policy.Policy, n int) string {
	if n == 0 || float64(n)*p.Gate.Crashes.Cap.Excess > 1 {
		return ""
	}
	reverts := "Reverts"
	if p.Gate.OnRevert == policy.RevertPause {
		reverts = "Pauses"
	}
	switch {
	case n > 1 && len(p.Waves) > 1 && p.Waves[0].Size == policy.Amount{N: 1}:
		return "Holds on the first crash. " + reverts + " on the second, or if the canary crashes."
	case n > 1:
		return "Holds on the first crash. " + reverts + " on the second, or if the first host crashes before another is changed."
	case p.Target.Disrupts():
		return reverts + " if the host crashes."
	}
	return reverts + " if the host crashes. Only holds if the patch has already passed a wave on other hosts."
}
