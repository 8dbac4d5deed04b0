package rollout

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// Canary is a host that tests updates before any other host of the rollout gets them.
type Canary struct {
	Host     fleet.HostID       `json:"host"`
	Platform packages.Platform  `json:"platform"`
	Releases []packages.Release `json:"releases"`
	// Peers is the group that it stands for.
	Peers peers.Group `json:"peers,omitempty"`
	// Until is when its soak ends. It is zero while the host is still installing.
	Until time.Time `json:"until,omitzero"`
	// Interrupted is when another update failed on the host, or the zero time. The host undoes its whole
	// set and then installs Releases again, so that no further host is exposed to them without a verdict.
	Interrupted time.Time `json:"interrupted,omitzero"`
}

// RetestBy returns until when other hosts wait for an interrupted canary to start again. The time
// counts from when a wave could last begin to take it.
func (r *Rollout) RetestBy(c Canary) time.Time {
	times := []time.Time{c.Interrupted}
	for i, w := range r.Waves {
		if times = append(times, w.Closed); r.AdmissionClosed(i) {
			times = append(times, r.SoakEnd(i))
		}
	}
	return slices.MaxFunc(times, time.Time.Compare).Add(MaxCanarySoak)
}

// MaxCanarySoak limits how long other hosts wait for a canary. The wave's own soak still follows.
const MaxCanarySoak = time.Hour

// CanarySoak returns how long a canary of wave i must run its updates: the longest soak up to that wave.
// The last wave often has none, but an update that first appears there is as untested as in the first.
func (r *Rollout) CanarySoak(i int) time.Duration {
	var soak time.Duration
	for _, w := range r.Policy.Waves[:i+1] {
		soak = max(soak, w.Soak)
	}
	return min(soak, MaxCanarySoak)
}

// CanarySoaks reports whether a canary has installed its updates, and other hosts wait for its soak.
func (r *Rollout) CanarySoaks() bool {
	return slices.ContainsFunc(r.Canaries, func(c Canary) bool { return !c.Until.IsZero() })
}

// CanaryOf returns a canary that is testing an update, or nil.
func (r *Rollout) CanaryOf(on packages.Platform, release packages.Release) *Canary {
	return r.CanaryAmong(on, release, nil)
}

// CanaryAmong is CanaryOf for the canaries of one peer group, or of any if that is nil.
func (r *Rollout) CanaryAmong(on packages.Platform, release packages.Release, group *peers.Group) *Canary {
	for i := range r.Canaries {
		if c := &r.Canaries[i]; c.Platform.Same(on) && (group == nil || c.Peers == *group) && slices.Contains(c.Releases, release) {
			return c
		}
	}
	return nil
}

// CanaryOn returns the trial of a host, or nil.
func (r *Rollout) CanaryOn(id fleet.HostID) *Canary {
	if i := slices.IndexFunc(r.Canaries, func(c Canary) bool { return c.Host == id }); i >= 0 {
		return &r.Canaries[i]
	}
	return nil
}

// UpdateSoak returns how long the agents of wave i repeat all their health checks after an update.
func (r *Rollout) UpdateSoak(i int) time.Duration {
	return max(r.Policy.Waves[i].Soak, r.CanarySoak(i))
}

// TakeCanary removes a host from the canaries, and reports whether it was one.
func (r *Rollout) TakeCanary(id fleet.HostID) (Canary, bool) {
	i := slices.IndexFunc(r.Canaries, func(c Canary) bool { return c.Host == id })
	if i < 0 {
		return Canary{}, false
	}
	c := r.Canaries[i]
	r.Canaries = slices.Concat(r.Canaries[:i], r.Canaries[i+1:])
	return c, true
}

// elusiveAfter is how many canaries may fail to install an update before hosts stop waiting for it.
const elusiveAfter = 3

// Elusive reports whether canaries keep leaving an update out. Hosts that waited for each of them
// would be updated one at a time.
func (r *Rollout) Elusive(release packages.Release) bool { return r.Missed[release] >= elusiveAfter }

// Proven reports whether a package rollout is past its watch period. From then on, whatever happens
// to one host changes nothing for the others.
func (r *Rollout) Proven(now time.Time) bool {
	within := r.Policy.Gate.Crashes.Cap.Within
	return len(r.Sets) > 0 && r.Phase == PhaseComplete && len(r.Canaries) == 0 && now.Sub(r.Since) >= within && now.Sub(r.Tested) >= within
}
