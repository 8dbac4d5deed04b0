package remedy

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// canaryShare divides the time of a fix into the longest soak of a canary that other steps wait for.
const canaryShare = 4

// trial is what one canary tests for all rollouts.
type trial struct {
	platform packages.Platform
	release  packages.Release
}

// canaries tracks how the steps of a plan wait for each other. Their forecasts cannot, because no step has started.
type canaries struct {
	maxSoak time.Duration
	// passes is when each canary has soaked, counted from the start of the fix.
	passes map[trial]time.Duration
	// awaited is set once a step waits for the canary of another.
	awaited bool
}

// note records the untested updates of one host of a step.
func (c *canaries) note(s *step, on packages.Platform, untested []packages.Release) {
	for _, release := range untested {
		key := trial{on, release}
		if passes, taken := c.passes[key]; taken {
			s.awaits, c.awaited = max(s.awaits, passes), true
		} else {
			s.tests = appendNew(s.tests, key)
		}
	}
}

// limit shortens the soaks of a step whose canary later steps may wait for.
func (c *canaries) limit(s *step, p pace) pace {
	if s.followed && len(s.tests) > 0 {
		p.soak = min(p.soak, max(s.shortestSoak(), c.maxSoak.Truncate(heartbeat)))
	}
	return p
}

// add records the canaries of a step that will start.
func (c *canaries) add(s *step, p pace) {
	for _, key := range s.tests {
		c.passes[key] = s.awaits + s.takes + p.soak + heartbeat
	}
}
