package explain

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// FrozenDebt returns a warning if a freeze would push reboots that a live patch puts off past their
// deadline, or "". patching is the forecast of the live patch for the same hosts and start.
func FrozenDebt(p *policy.Policy, hosts []plan.Work, patching Forecast, from time.Time, stored ...*policy.Limits) string {
	if p.Debt.Reboot == 0 || len(patching.Times) == 0 {
		return ""
	}
	own := p.RebootPolicy()
	sample := state.UsualBoot + own.Waves[0].Soak
	own.Waves = own.Waves[1:] // the sample is added to the time
	reboots := own.Under(stored)
	if len(reboots.Freezes)+len(reboots.FrozenBy) == 0 {
		return ""
	}
	work, due := slices.Clone(hosts), make([]time.Duration, len(hosts))
	for i := range work {
		work[i].Done, work[i].Takes, work[i].Harmless = true, state.UsualBoot, false
	}
	for _, s := range patching.Times {
		work[s.Host].Done, due[s.Host] = false, s.Back+p.Debt.Reboot
	}
	late := func(under *policy.Policy) (n int, end time.Duration) {
		begin := patching.Over + sample
		for _, s := range Ahead(under, work, from.Add(begin)).Times {
			if end = max(end, begin+s.Back); begin+s.Back > due[s.Host] {
				n++
			}
		}
		return n, end
	}
	unfrozen := *reboots
	unfrozen.Freezes, unfrozen.FrozenBy = nil, nil
	n, end := late(reboots)
	if anyway, sooner := late(&unfrozen); n == 0 || n == anyway && end == sooner {
		return ""
	}
	return fmt.Sprintf("a freeze delays the reboots: %s would miss the deadline of %s, and the last would reboot at %s",
		fleet.Count(n), humanize.Duration(p.Debt.Reboot), stamp(from.Add(end)))
}
