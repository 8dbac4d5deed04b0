package gate

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/engine/policy"
)

// Care says in a sentence what protects a rollout to so few hosts that statistics show
// nothing, "" if there are enough. With so few, a single crash is above the hard cap.
func Care(p *policy.Policy, n int) string {
	if n == 0 || float64(n)*p.Gate.Crashes.Cap.Excess > 1 {
		return ""
	}
	if n == 1 {
		return careForOne(p)
	}
	then := "a second one takes it off everywhere"
	if p.Gate.OnRevert == policy.RevertPause {
		then = "a second one pauses it"
	}
	waves := fmt.Sprintf("%d waves", len(p.Waves))
	if len(p.Waves) == 1 {
		waves = "1 wave"
	}
	return fmt.Sprintf("%s are too few for statistics, so each counts: it goes out in %s, one host that crashes stops it at once, and %s, as does the first host while no other has it", hosts(n), waves, then)
}

// careForOne is Care where there is no second host.
func careForOne(p *policy.Policy) string {
	then := "takes it off again"
	if p.Gate.OnRevert == policy.RevertPause {
		then = "pauses it"
	}
	if !p.Target.Disrupts() {
		then += " unless other hosts have proven the patch"
	}
	return "1 host is too few for statistics: a crash stops it at once, and " + then
}
