package explain

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// UpdateGroup is the hosts that get the same package updates, and wait for the same canaries.
type UpdateGroup struct {
	Untested plan.Untested
	Releases []string
	Hosts    []fleet.HostID
	// free is when the canaries that test its updates now have soaked.
	free time.Time
}

// Course is what a forecast needs from the state. Its times are those of the server's clock.
type Course struct {
	Groups []*UpdateGroup
	Busy   map[fleet.HostID]*plan.Busy
	// CanaryGroups counts the peer groups for whose canaries the default waves make room.
	CanaryGroups int
}

// CourseOf returns the course of a new rollout of a policy, under the limits of stored policies.
func CourseOf(s *state.State, v *inventory.Inventory, p *policy.Policy, stored []*policy.Limits, now time.Time) Course {
	r := eligible.Draft(s, v, p, now)
	finder, terms := newWaitFinder(s, v, r, p.Under(stored), now), eligible.NewTerms(s, v, r, now)
	out, needCanary := Course{Busy: map[fleet.HostID]*plan.Busy{}}, map[peers.Group]bool{}
	for _, id := range v.Hosts() {
		h := v.Host(id)
		var g *UpdateGroup
		if len(r.Sets) > 0 && p.Select.Matches(h.Labels) && offline(h, now) == nil {
			task, _ := terms.Offer(h, now)
			g = finder.group(task)
			if task != nil && task.FirstOfGroup() {
				needCanary[h.Peers] = true
				out.CanaryGroups = min(len(needCanary), peers.MaxGroups)
			}
		}
		if g != nil {
			if g.Hosts == nil {
				out.Groups = append(out.Groups, g)
			}
			g.Hosts = append(g.Hosts, id)
		}
		if busy := finder.busy(h, s.Decided(id), g); busy != nil {
			out.Busy[id] = busy
		}
	}
	return out
}

// waitFinder finds the canaries and leases that the hosts of one rollout wait for.
type waitFinder struct {
	s   *state.State
	v   *inventory.Inventory
	r   *rollout.Rollout
	now time.Time
	// memory is how long the rollout's limits count a start, and warm how long a return.
	memory, warm time.Duration
	byTask       map[*eligible.Task]*UpdateGroup
	byNames      map[string]*UpdateGroup
}

func newWaitFinder(s *state.State, v *inventory.Inventory, r *rollout.Rollout, limited *policy.Policy, now time.Time) *waitFinder {
	memory, warm := max(limited.MinInterval, limited.Rate.Per), time.Duration(0)
	for _, b := range limited.Budgets {
		memory, warm = max(memory, b.Starts.Per, b.Disruptions.Per), max(warm, b.Warm)
	}
	return &waitFinder{s, v, r, now, memory, warm, map[*eligible.Task]*UpdateGroup{}, map[string]*UpdateGroup{}}
}

// group returns the group of a task, or nil if the task is nil or installs no packages.
func (f *waitFinder) group(task *eligible.Task) *UpdateGroup {
	if g := f.byTask[task]; g != nil || task == nil || task.Set() == nil {
		return g
	}
	set := task.Set()
	g := &UpdateGroup{Untested: plan.Untested{Platform: set.Platform}}
	for _, release := range task.Releases() {
		g.Releases = append(g.Releases, string(release))
	}
	group, inGroup := task.GroupTrials()
	if len(inGroup) > 0 {
		g.Untested.Peers = group
	}
	key := fmt.Sprintf("%s %q %q %q", set.Platform, g.Releases, g.Untested.Peers, inGroup)
	if f.byNames[key] == nil {
		f.addCanaries(g, inGroup)
		f.byNames[key] = g
	}
	f.byTask[task] = f.byNames[key]
	return f.byNames[key]
}

// addCanaries notes the canaries that a group waits for, and those that it lacks. inGroup need one of its own peers.
// Such a group goes side by side with the others, so it waits for none of their canaries.
func (f *waitFinder) addCanaries(g *UpdateGroup, inGroup []packages.Release) {
	u := &g.Untested
	var among *peers.Group
	if len(inGroup) > 0 {
		among = &u.Peers
	}
	for _, name := range g.Releases {
		release := packages.Release(name)
		needsAny, needsPeer := f.s.Updates.Of(release).NeedsCanary(f.r, u.Platform), slices.Contains(inGroup, release)
		if c := f.s.CanaryFor(f.r, u.Platform, release, among); c != nil && (needsAny || needsPeer) {
			g.free = state.Later(g.free, f.passes(c))
		}
		if needsAny && f.r.CanaryOf(u.Platform, release) == nil {
			u.Releases = append(u.Releases, name)
		}
		if needsPeer && f.r.CanaryAmong(u.Platform, release, among) == nil {
			u.InGroup = append(u.InGroup, name)
		}
	}
}

// passes returns when a canary will have soaked.
func (f *waitFinder) passes(c *rollout.Canary) time.Time {
	seen, h := f.v.Host(c.Host), f.s.Decided(c.Host)
	if !c.Until.IsZero() || seen == nil || h == nil || f.s.Rollout(h.Rollout) == nil {
		return c.Until
	}
	return f.back(seen, h).Add(f.s.Rollout(h.Rollout).CanarySoak(h.Wave))
}

// back returns when a host will have finished its current action.
func (f *waitFinder) back(seen *inventory.HostStatus, h *state.Host) time.Time {
	return state.Later(f.now, h.Started.Add(f.s.OutFor(f.s.Rollout(h.Rollout), seen.Labels, seen.Report.BootTook())))
}

// busy returns how earlier orders affect a host, or nil. h and g may be nil.
func (f *waitFinder) busy(seen *inventory.HostStatus, h *state.Host, g *UpdateGroup) *plan.Busy {
	var b plan.Busy
	lease := f.s.LeaseOf(h, f.now)
	if lease.Phase.Acting() {
		b.Back = f.back(seen, h)
		lease.Until = b.Back.Add(lease.Holder.Policy.Waves[h.Wave].Soak)
	}
	b.Free = b.Back
	if lease.Holder != f.r && f.r.Policy.Urgency != policy.Emergency {
		b.Free = lease.Until
	}
	if g != nil {
		b.Free = state.Later(b.Free, g.free)
	}
	returned := (&index.Host{Status: seen, Decided: h}).InServiceSince()
	if b.Back.IsZero() && f.now.Sub(returned) < f.warm {
		b.Back = returned
	}
	if f.memory > 0 {
		for _, a := range h.Admissions() {
			switch {
			case f.now.Sub(a.At) > f.memory:
			case a.Rollout == f.r.ID:
				b.Started = append(b.Started, a.At)
			default:
				b.Disrupted = append(b.Disrupted, a.At)
			}
		}
	}
	if b.Back.IsZero() && !b.Free.After(f.now) && len(b.Started)+len(b.Disrupted) == 0 {
		return nil
	}
	return new(b)
}
