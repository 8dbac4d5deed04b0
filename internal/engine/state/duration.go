package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// lasted is how many of the latest times of a class are kept.
const lasted = 64

// ActionDurations is how long an action has taken on hosts of one class of hardware, from
// admission to being in rotation and warm, newest last.
type ActionDurations struct {
	Action   wire.Action     `json:"action"`
	Hardware string          `json:"hardware,omitempty"`
	Times    []time.Duration `json:"times_ns"`
	// Expect is what planners count with, 0 for not known yet: P90 as it was
	// when it last moved by a quarter, so that they need not plan anew for each host.
	Expect time.Duration `json:"expect_ns,omitempty"`
}

// enough is how many hosts a usual time rests on at least.
const enough = 5

// expect follows P90.
func (t *ActionDurations) expect() (changed bool) {
	p90 := t.P90()
	if len(t.Times) < enough || 4*p90 > 3*t.Expect && 4*p90 < 5*t.Expect {
		return false
	}
	t.Expect = p90
	return true
}

// P90 is the time within which nine of ten were through. A forecast takes that
// and not the mean: to expect too little costs more than to expect too much.
func (t ActionDurations) P90() time.Duration {
	if len(t.Times) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(t.Times))
	return sorted[(len(sorted)*9-1)/10]
}

// took notes a host that has reached what it was ordered to be.
func (s *State) took(h *Host, m Move, at time.Time) {
	if m.To != rollout.Soaking || m.Booted == nil || h.Act == nil || h.Started.IsZero() {
		return
	}
	key := class(h.Act.Action, m.Booted.Hardware)
	t := s.times[key]
	t.Action, t.Hardware = h.Act.Action, m.Booted.Hardware
	if t.Times = append(t.Times, at.Sub(h.Started)); len(t.Times) > lasted {
		t.Times = slices.Delete(t.Times, 0, len(t.Times)-lasted)
	}
	if t.expect() {
		s.learned++
	}
	s.times[key] = t
}

func class(a wire.Action, hardware string) string { return string(a) + " on " + hardware }

// Takes is how long a rollout's action keeps a host out, 0 for not known. Of a
// live patch it is the reboot that comes of it: the other is over in seconds.
func (s *State) Takes(r *rollout.Rollout, l fleet.Labels) time.Duration {
	action := r.Policy.Target.Kind().Action
	if action == wire.ActionLive {
		action = wire.ActionReboot
	}
	return s.times[class(action, l["hardware"])].Expect
}

// ActionDurations lists how long actions have taken, by action and class.
func (s *State) ActionDurations() []ActionDurations {
	return slices.SortedFunc(maps.Values(s.times), func(a, b ActionDurations) int {
		return cmp.Or(cmp.Compare(a.Action, b.Action), cmp.Compare(a.Hardware, b.Hardware))
	})
}

// UsualBoot is what a reboot takes of which nothing is known, with drain and probes.
const UsualBoot = 10 * time.Minute

// OutFor is how long a host is out for the rollout's target. Its last boot took so long by
// its own word, which counts while nothing is known of its class.
func (s *State) OutFor(r *rollout.Rollout, l fleet.Labels, boot time.Duration) time.Duration {
	const live = 1500 * time.Millisecond
	if !r.Policy.Target.Disrupts() {
		return live
	}
	if d := s.Takes(r, l); d > 0 {
		return d
	}
	return max(UsualBoot, boot)
}

// RebootTakes is how long a reboot keeps a host out. For boot see OutFor.
func (s *State) RebootTakes(l fleet.Labels, boot time.Duration) time.Duration {
	return cmp.Or(s.times[class(wire.ActionReboot, l["hardware"])].Expect, max(UsualBoot, boot))
}
