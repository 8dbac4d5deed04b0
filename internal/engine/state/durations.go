package state

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/wire"
)

// Class is how long an action has taken on one class of hardware, from admission until the host
// was in rotation and warm. Snapshots store it.
type Class struct {
	Action   wire.Action `json:"action"`
	Hardware string      `json:"hardware,omitempty"`
	// Times has the newest last.
	Times []time.Duration `json:"times_ns"`
	// Expect is the estimate for planners, or 0 if there is none yet. It follows P90 only when that
	// moves by a quarter, so that planners are not rebuilt for each host.
	Expect time.Duration `json:"expect_ns,omitempty"`
}

// An estimate rests on the last minTimes to maxTimes hosts.
const minTimes, maxTimes = 5, 64

// P90 returns the 90th percentile. Forecasts use it, because an underestimate costs more than an overestimate.
func (c Class) P90() time.Duration {
	if len(c.Times) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(c.Times))
	return sorted[(len(sorted)*9-1)/10]
}

// Table has all classes. Snapshots store its keys.
type Table map[string]Class

func key(a wire.Action, hardware string) string { return string(a) + " on " + hardware }

// Add records one host's time, and reports whether the estimate changed.
func (t Table) Add(a wire.Action, hardware string, took time.Duration) (changed bool) {
	c := t[key(a, hardware)]
	c.Action, c.Hardware, c.Times = a, hardware, append(c.Times, took)
	c.Times = slices.Delete(c.Times, 0, max(0, len(c.Times)-maxTimes))
	p90 := c.P90()
	if changed = len(c.Times) >= minTimes && (4*p90 <= 3*c.Expect || 4*p90 >= 5*c.Expect); changed {
		c.Expect = p90
	}
	t[key(a, hardware)] = c
	return changed
}

// Expect returns the estimate for an action, or 0 if there is none.
func (t Table) Expect(a wire.Action, hardware string) time.Duration {
	return t[key(a, hardware)].Expect
}

// Sorted returns the classes by action and hardware.
func (t Table) Sorted() []Class {
	return slices.SortedFunc(maps.Values(t), func(a, b Class) int {
		return cmp.Or(cmp.Compare(a.Action, b.Action), cmp.Compare(a.Hardware, b.Hardware))
	})
}
