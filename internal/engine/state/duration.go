package state

import (
	"cmp"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// took notes a host that has reached what it was ordered to be.
func (s *State) took(h *Host, m Move, at time.Time) {
	if m.To != rollout.Soaking || m.Booted == nil || h.Act == nil || h.Started.IsZero() {
		return
	}
	if s.times.Add(h.Act.Action, m.Booted.Hardware, at.Sub(h.Started)) {
		s.learned++
	}
}

// Takes is how long a rollout's action keeps a host out, 0 for not known. Of a
// live patch it is the reboot that comes of it: the other is over in seconds.
func (s *State) Takes(r *rollout.Rollout, l fleet.Labels) time.Duration {
	action := r.Policy.Target.Kind().Action
	if action == wire.ActionLive {
		action = wire.ActionReboot
	}
	return s.times.Expect(action, l["hardware"])
}

// ActionDurations lists how long actions have taken, by action and class.
func (s *State) ActionDurations() []Class { return s.times.Sorted() }

// UsualBoot is what a reboot takes of which nothing is known, with drain and probes.
const UsualBoot = 10 * time.Minute

// OutFor is how long a host is out for the rollout's target. Its last boot took so long by
// its own word, which counts while nothing is known of its class.
func (s *State) OutFor(r *rollout.Rollout, l fleet.Labels, boot time.Duration) time.Duration {
	kind := r.Policy.Target.Kind()
	if !r.Policy.Target.Disrupts() {
		return wire.ActionLive.Kind().Takes
	}
	if d := s.Takes(r, l); d > 0 {
		return d
	}
	return cmp.Or(s.times[key(kind.Action, l["hardware"])].P90(), kind.Takes, max(UsualBoot, boot))
}

// RebootTakes is how long a reboot keeps a host out. For boot see OutFor.
func (s *State) RebootTakes(l fleet.Labels, boot time.Duration) time.Duration {
	return cmp.Or(s.times.Expect(wire.ActionReboot, l["hardware"]), max(UsualBoot, boot))
}
