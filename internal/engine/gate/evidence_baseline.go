package gate

import "github.com/afloat-project/afloat/internal/engine/policy"

// hoursPerYear is that of a year of 365 days, as in "crashes per host-year".
const hoursPerYear = 365 * 24

// Baseline is how many crashes a healthy host has in a year, at the upper end of what is
// known about that: past rates drift with load, hardware and season. Excess below it is
// the control arm's job. It must be measured through the same Filter that counts a
// rollout's crashes.
type Baseline float64

// BaselineOf is that of a policy.
func BaselineOf(c policy.Crashes) Baseline { return Baseline(c.Baseline * c.Spread) }

// Expected is the mean number of crashes in so many host-hours.
func (b Baseline) Expected(hostHours float64) float64 { return float64(b) * hostHours / hoursPerYear }
