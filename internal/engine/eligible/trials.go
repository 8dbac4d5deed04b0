package eligible

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/admit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// need is what has to happen before a host may get an update without being its canary.
type need int

const (
	tested       need = iota
	anyCanary         // no host has passed with it
	groupCanary       // it restarts a service on the host, and none of the host's peers has passed with it
	secondCanary      // hosts have failed with it, so the whole fleet tries it on one host at a time
)

// trials decides which updates the hosts with one updateKey test, and which canaries they wait for.
type trials struct {
	*Terms
	key updateKey
	id  fleet.HostID
}

// restarts reports whether an update restarts a service on the host, whose peers have yet to pass with it.
func (t *trials) restarts(release packages.Release) bool {
	return slices.Contains(strings.Fields(t.key.restarts), string(release))
}

func (t *trials) needOf(release packages.Release) need {
	record, on := t.s.Updates.Of(release), t.key.list.Platform
	switch {
	case t.suspected(release), record.DisputedIn(t.Rollout, on, t.key.peers):
		return secondCanary
	case t.restarts(release):
		return groupCanary
	case !record.Passed(t.Rollout, on):
		return anyCanary
	}
	return tested
}

// canary returns the other host that is testing an update for this one, or nil. A host that is the
// first of its group goes side by side with the canaries of other groups.
func (t *trials) canary(release packages.Release, firstOfGroup bool) *rollout.Canary {
	var group *peers.Group
	switch n := t.needOf(release); {
	case n == tested:
		return nil
	case t.awaitsAnyHost(release):
	case n == groupCanary, n == anyCanary && firstOfGroup:
		group = &t.key.peers
	}
	c := t.s.CanaryFor(t.Rollout, t.key.list.Platform, release, group)
	if startsAgain := c != nil && c.Host == t.id && !c.Interrupted.IsZero(); !startsAgain {
		return c
	}
	// Two interrupted canaries must not wait for each other.
	if c = t.s.CanaryElsewhere(t.Rollout, t.key.list.Platform, release, group); c != nil && c.Interrupted.IsZero() {
		return c
	}
	return nil
}

// awaitsAnyHost reports whether a member of a pair or a quorum lets any other host test an update first.
func (t *trials) awaitsAnyHost(release packages.Release) bool {
	return t.key.guarded && !t.s.Updates.Of(release).Passed(t.Rollout, t.key.list.Platform)
}

// assign gives a choice its trial, or the wait for other hosts' trials.
func (t *trials) assign(c *choice) {
	firstOfGroup := slices.ContainsFunc(c.releases, func(release packages.Release) bool { return t.needOf(release) == groupCanary })
	var waits []packages.Release
	var awaited *rollout.Canary
	for _, release := range c.releases {
		if canary := t.canary(release, firstOfGroup); canary != nil {
			waits, awaited = append(waits, release), cmp.Or(awaited, canary)
		} else if t.needOf(release) != tested {
			c.trial = append(c.trial, release)
			firstInGroup := t.restarts(release) && t.s.Updates.Of(release).For(t.Rollout).Group(t.key.peers).Claims == 0
			c.first = c.first || firstInGroup
		}
		if t.restarts(release) && !t.awaitsAnyHost(release) {
			c.inGroup = append(c.inGroup, release)
		}
		if t.suspected(release) {
			c.suspects = append(c.suspects, release)
		}
	}
	if awaited == nil {
		return
	}
	names := make([]string, len(waits))
	for i, release := range waits {
		names[i] = string(release)
	}
	c.wait = Blocked(KindWave, "that host's soak is over", "%s is testing %s first", t.v.Name(awaited.Host), humanize.List(names, 3, len(names))).WithCode(reason.UpdateOnTrial)
	c.wait.Until = awaited.Until
}

// later returns the suspects among some updates that a host leaves for later. It tries one at a time, so that a
// failure names its cause. While another host tries one, it waits and leaves none. h may be nil.
func (t *trials) later(releases []packages.Release, h *state.Host) []packages.Release {
	suspects := slices.DeleteFunc(slices.Clone(releases), func(release packages.Release) bool {
		no := h.Rejection(release)
		failedAmongOthers := no != nil && !no.At.IsZero() && !no.Evidence.Isolated
		undecided := failedAmongOthers && (no.Tries > 1 || !t.works(release))
		return !undecided && !t.suspected(release)
	})
	if len(suspects) < 2 || slices.ContainsFunc(suspects, func(release packages.Release) bool { return t.canary(release, false) != nil }) {
		return nil
	}
	slices.SortStableFunc(suspects, func(a, b packages.Release) int { return t.Rollout.Missed[a] - t.Rollout.Missed[b] })
	return suspects[1:]
}

// restartKey is what decides the result of restartedOn.
type restartKey struct {
	services *wire.Services
	peers    peers.Group
	on       packages.Platform
}

// restartedOn returns updateKey.restarts for a host.
func (e *Terms) restartedOn(h *inventory.HostStatus, on packages.Platform) string {
	u, r := e.updateTerms(), e.Rollout
	if h.Report.Services == nil || r.Policy.Packages.Then == packages.ThenNothing {
		return ""
	}
	key := restartKey{h.Report.Services, h.Peers, on}
	names, known := u.restarts[key]
	if known {
		return names
	}
	if len(u.restarts) >= maxChoices {
		clear(u.restarts)
	}
	var releases []string
	awaited := e.awaitedIn(h.Peers, on)
	for i := 0; len(awaited) > 0 && i < len(key.services.Units); i++ {
		if s := &key.services.Units[i]; s.Exempt == "" && !slices.ContainsFunc(r.Policy.Restarts.Never, s.Named) {
			for _, name := range slices.Concat(s.Owners, s.Uses) {
				releases = append(releases, awaited[name]...)
			}
		}
	}
	slices.Sort(releases)
	u.restarts[key] = strings.Join(slices.Compact(releases), " ")
	return u.restarts[key]
}

// awaitedIn returns the updates for which a peer group has had no canary, by the names of their packages.
func (e *Terms) awaitedIn(g peers.Group, on packages.Platform) map[string][]string {
	u, key := e.updateTerms(), restartKey{peers: g, on: on}
	if u.awaited[key] != nil {
		return u.awaited[key]
	}
	if len(u.awaited) >= maxChoices {
		clear(u.awaited)
	}
	byName := map[string][]string{}
	for _, x := range u.choosers.On(on).Entries {
		if !x.Dependency && e.s.Updates.Of(x.Release).AwaitsGroup(e.Rollout, on, g) {
			byName[x.Name] = append(byName[x.Name], string(x.Release))
		}
	}
	u.awaited[key] = byName
	return byName
}

// FirstOfGroup reports whether the task makes its host the first canary of a peer group in which it restarts a service.
func (o *Task) FirstOfGroup() bool { return o.first }

// GroupTrials returns the host's peer group, and the updates that have yet to pass a canary of that group.
func (o *Task) GroupTrials() (peers.Group, []packages.Release) { return o.Act().Peers, o.inGroup }

// Retries reports whether the task gives a host an update that is suspected, or has failed there. Both may be nil.
func (o *Task) Retries(h *state.Host) bool {
	return o != nil && (len(o.suspects) > 0 || slices.ContainsFunc(o.releases, func(release packages.Release) bool { return h.Rejection(release) != nil }))
}

// Extends reports whether a host has installed its whole order of a rollout, and the task has other updates. All may be nil.
func (o *Task) Extends(r *rollout.Rollout, x *state.Install) bool {
	installedAll := x != nil && x.Pick != "" && x.Lacks == ""
	if o == nil || r == nil || !installedAll {
		return false
	}
	installed := x.Pick.In(r.AllSets()).Releases()
	return slices.ContainsFunc(o.releases, func(release packages.Release) bool { return !slices.Contains(installed, release) })
}

// exposesFault returns a blocker if an order would restart the service that another rollout has left down on
// one of the host's peers, with and without its updates. That rollout is held, because they may all have the fault.
func (e *Terms) exposesFault(h *inventory.HostStatus, set *packages.Set) *Blocker {
	if e.Rollout.Policy.Urgency == policy.Emergency {
		return nil
	}
	for _, r := range e.stopped {
		leftHostDown := r.Hold.Rule == gate.RuleDown && r.ID != e.Rollout.ID
		if !leftHostDown || !r.Policy.Select.Matches(h.Labels) {
			continue
		}
		for _, f := range r.Findings {
			peerStaysDown := f.Evidence.Persisted && f.Peers == h.Peers && r.Broke(f.Host)
			if peerStaysDown && e.restartsUnit(h, set, f.Evidence.Symptom.Unit) {
				b := Blocked(KindHold, "rollout "+r.ID+" continues", "may have the fault that rollout %s has exposed on %s", r.ID, e.v.Name(f.Host))
				b.StoppedBy = r.ID
				return b
			}
		}
	}
	return nil
}

// restartsUnit reports whether a set restarts a unit on a host, or any if that is "".
func (e *Terms) restartsUnit(h *inventory.HostStatus, set *packages.Set, unit string) bool {
	if e.Rollout.Policy.Packages.Then == packages.ThenNothing {
		return false
	}
	names := make([]string, len(set.Packages))
	for i, p := range set.Packages {
		names[i] = p.Name
	}
	restarted := e.Rollout.Policy.Restarts.Forecast(h.Report.Services.List(), names).Restart
	if unit == "" {
		return len(restarted) > 0
	}
	return slices.Contains(restarted, unit)
}

// dueBlocks returns the blocks that keep updates out of a new run of a policy. A block that the
// run may test, or that spares some of its hosts, keeps them only from the hosts that it binds.
func dueBlocks(s *state.State, v *inventory.Inventory, p *policy.Policy, now time.Time) state.Blocks {
	next, wanted := &rollout.Rollout{ID: s.NextID(), Policy: p, Started: now.Add(v.Lead)}, map[packages.Release]bool{}
	if stored := s.Standing[p.Name]; stored != nil {
		next.Limited = stored.Limited
	}
	return s.Blocks().Except(func(release packages.Release, bad state.Bad) bool {
		block := bad.In(next)
		if !block.Due() && bad.Ruling.BindsAll() {
			return false
		}
		if _, known := wanted[release]; !known {
			wanted[release] = anyHostTakes(s, v, p, release, block)
		}
		return wanted[release]
	})
}

// anyHostTakes reports whether a selected host lacks an update, and neither a block nor its own failure rules that out.
func anyHostTakes(s *state.State, v *inventory.Inventory, p *policy.Policy, release packages.Release, block admit.Block) bool {
	lacks := map[*packages.List]bool{nil: false}
	for id, h := range v.ByID {
		l := v.Updates.List(h.Report.Updates.Digest)
		if _, known := lacks[l]; !known {
			lacks[l] = Lacks(l, release)
		}
		if !lacks[l] || !p.Select.Matches(h.Labels) {
			continue
		}
		if admit.Decide(admit.Case{Peers: h.Peers, Blocks: []admit.Block{block}}).Access == admit.Blocked {
			continue
		}
		if f := s.Decided(id).Rejection(release).In(nil); f == nil || f.Undecided() {
			return true
		}
	}
	return false
}

// Lacks reports whether a host with a list of pending updates could install one of some updates. l may be nil.
func Lacks(l *packages.List, releases ...packages.Release) bool {
	for i := 0; l != nil && i < len(l.Updates); i++ {
		u := &l.Updates[i]
		installed := cmp.Or(u.SourceInstalled, u.Installed)
		improves := func(release packages.Release) bool {
			return release.Source() == u.Release().Source() && l.Format.Compare(installed, release.Version()) < 0
		}
		if upgradable(u) && (slices.Contains(releases, u.Release()) || slices.ContainsFunc(releases, improves)) {
			return true
		}
	}
	return false
}

// upgradable reports whether a pending update replaces an installed package that the host's administrator does not hold.
func upgradable(u *packages.Update) bool { return u.Installed != "" && !u.Held }
