package remedy

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/peers"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// step is one new rollout.
type step struct {
	group
	// terms is its selector, and cell the same without a list of hosts.
	terms, cell terms
	limits      []limit
	spares      guards
	// groups are the peer groups that need a canary of their own.
	groups []peers.Group
	// before and after are the waves around those of the pace, which take the unordered hosts.
	before, after []namedWave
	unordered     int
	// takes is how long the change of a host takes, and leased how long other rollouts still soak on its hosts.
	takes, leased time.Duration
	bundles       []bundle.Digest
	// tests are the updates whose canary it provides, and awaits is how long it waits for those of earlier steps.
	tests  []trial
	awaits time.Duration
	// followed is set if a later step installs updates.
	followed bool
	out      api.FixStep
}

// draft returns what the engine would offer the hosts of a step.
func (p *planner) draft(s *step) (*eligible.Terms, error) {
	parsed, err := policy.Parse([]byte(p.write(s, s.defaultPace())))
	if err != nil {
		return nil, err
	}
	return eligible.NewTerms(p.State, p.Inventory, eligible.Draft(p.State, p.Inventory, parsed, p.Now), p.Now), nil
}

func (p *planner) addStep(s *step) error {
	if s.method == byLivePatch {
		p.continueLivePatch(s)
		p.guardLivePatch(s)
	}
	offers, err := p.draft(s)
	if err != nil {
		for _, h := range s.hosts {
			leave(&p.out.Left, h, reason.InvalidPolicy, fmt.Sprintf("no valid policy combines the fix with the safeguards of its stored policies: %v", err))
		}
		return nil
	}
	s.hosts = slices.DeleteFunc(s.hosts, func(h *host) bool { return !p.admit(s, offers, h) })
	if len(s.hosts) == 0 {
		return nil
	}
	s.orderHosts()
	s.limits = p.limitsOf(s)
	s.out.Change, s.out.Follows = p.change(s.out, s.hosts), s.guards.names()
	if freeze := s.guards.freeze(p.Inventory.Wall(p.Now)); freeze != "" && !p.emergency(s) {
		s.out.Blocked = &api.ErrorResponse{Code: string(reason.OutsideWindow), Error: "the " + freeze + " is in effect", Hint: emergencyHint}
	}
	if s.out.Blocked == nil {
		err = p.schedule(s)
	}
	p.out.Steps = append(p.out.Steps, s.out)
	return err
}

const emergencyHint = "an emergency passes that: add --emergency --reason WHY"

// continueLivePatch lets a step supersede the rollout that has brought the same live patch to fewer hosts.
func (p *planner) continueLivePatch(s *step) {
	for _, u := range p.underway {
		r := u.Rollout
		if !p.repeats(u) || r.Policy.Target.Action != policy.Live || r.Stopped() {
			continue
		}
		if r.OnlySoaks() || r.Policy.Select.Narrows(p.Select) {
			s.out.Supersedes, s.hosts, u.hosts = append(s.out.Supersedes, r.ID), append(s.hosts, u.hosts...), nil
		}
	}
}

// guardLivePatch finds the policies of a live patch. Its one rollout can have only the checks that all of its hosts share.
func (p *planner) guardLivePatch(s *step) {
	for _, g := range p.stored {
		switch own := terms(g.Select.Terms()); {
		case len(own.filter(p.hosts)) == len(p.hosts):
			s.guards = append(s.guards, g)
		case len(g.Checks) > 0 && len(own.filter(s.hosts)) > 0:
			p.warn("the live patch goes without the checks of policy %s, which has only some of the hosts; to use them, fix %s first", g.Name, g.Select)
		}
	}
}

// admit counts a host in its step if the engine would take it, and reports whether it would.
func (p *planner) admit(s *step, offers *eligible.Terms, h *host) bool {
	task, b := offers.Offer(h, h.Heard)
	if task == nil || b != nil && b.Kind == eligible.KindHas {
		c := blocked(b, h)
		if b.Kind == eligible.KindHas {
			c = unable(reason.FixLeftOut, "a rollout would not change it: %s", b.Reason)
		}
		leave(&p.out.Left, h, c.code, c.why)
		return false
	}
	count(&s.out, h, remedyOf(task.Does(), offers.Rollout.Policy))
	if b != nil && (b.AwaitsLease() || b.Code == reason.UpdateOnTrial) && b.Until.After(p.Now) {
		s.leased = max(s.leased, b.Until.Sub(p.Now))
		if len(p.hosts) == 1 && !p.Emergency {
			p.warn("%s has to wait: %s; --emergency cuts that short", h.Name, b.Reason)
		}
	}
	if task.FirstOfGroup() && len(s.groups) < peers.MaxGroups {
		s.groups = appendNew(s.groups, h.Peers)
	}
	p.canaries.note(s, p.platformOf(h), task.Untested())
	if d := task.Bundle(); d != "" && !slices.Contains(s.bundles, d) {
		s.bundles = append(s.bundles, d)
		p.checkBundle(s, d)
	}
	return true
}

// checkBundle keeps a fix from passing the hold or pause of another rollout of the same patch set.
func (p *planner) checkBundle(s *step, d bundle.Digest) {
	m := p.Inventory.Catalog[d].Manifest
	sameSet := func(other bundle.Digest) bool { return p.Inventory.Catalog[other].Manifest.Name == m.Name }
	for _, r := range p.State.Rollouts() {
		if r.Stopped() && !r.AwaitsApproval() && !r.Phase.Ending() && slices.ContainsFunc(r.Bundles, sameSet) {
			s.out.Blocked = stopped(r)
		}
	}
	if m.Reboot != "" {
		p.warn("the publisher of live patch %s asks for a reboot soon after it, which the rollout will start", m.Name)
	}
}

// schedule sets the pace and the policy of a step, or the reason why it cannot move.
func (p *planner) schedule(s *step) error {
	usual := s.defaultPace()
	atDefault, err := p.try(s, usual)
	if err != nil {
		return err
	}
	s.out.Blocked = obstacle(atDefault)
	if s.out.Blocked != nil {
		return nil
	}
	for _, t := range atDefault.Times {
		s.takes = max(s.takes, t.Back-t.At)
	}
	if s.method == byKernelUpdate {
		s.takes = max(s.takes, state.UsualBoot)
	}
	// The forecast also knows the stored budgets and the canaries of updates. What it adds comes off the time for the next try.
	const tries = 4
	within := p.Within - s.awaits
	pace, expected, available := usual, atDefault, within
	for try := 0; p.Within > 0 && try < tries; try++ {
		if try == tries-1 {
			available = 0
		}
		pace = p.canaries.limit(s, s.paceWithin(available))
		if expected, err = p.try(s, pace); err != nil {
			return err
		}
		if expected.Done <= within {
			break
		}
		available = s.duration(pace) - (expected.Done - within) - heartbeat
	}
	for i, delay := range crashDelays {
		if len(p.out.Costs) == i {
			p.out.Costs = append(p.out.Costs, api.FixCost{AfterS: delay.Seconds()})
		}
		p.out.Costs[i].Hosts += s.harm(expected.Forecast, pace.soak, delay)
		p.out.Costs[i].AtDefault += s.harm(atDefault.Forecast, usual.soak, delay)
	}
	p.canaries.add(s, pace)
	p.noteDuration(s, pace, expected)
	p.noteConsequences(s, expected)
	return nil
}

func (p *planner) try(s *step, pace pace) (Preview, error) {
	s.out.Policy, s.out.Pace = p.write(s, pace), s.describePace(pace)
	return p.preview(s.out.Policy, s.out.Supersedes)
}

// obstacle returns why a rollout would change no host now, or nil.
func obstacle(expected Preview) *api.ErrorResponse {
	switch no := expected.Refused; {
	case no == nil && len(expected.Times) > 0:
		return nil
	case no == nil:
		return &api.ErrorResponse{Code: string(cmp.Or(expected.StuckCode, reason.HostsNotReady)), Error: cmp.Or(expected.Stuck, "no host is available"),
			Hint: "bring back or revoke the hosts that are down, or change the limit in the stored policy"}
	case no.Code == string(reason.RolloutConflict):
		no.Hint = `wait for that rollout, or end it with "afloat rollout abort --keep-revert"`
	case no.Code == string(reason.ErrorBudgetLow) || no.Code == string(reason.ErrorBudgetUnknown):
		no.Hint = emergencyHint
	}
	return expected.Refused
}

// noteDuration adds a step to the time of the plan. A forecast sees neither the other steps nor the soaks of other rollouts.
func (p *planner) noteDuration(s *step, pace pace, expected Preview) {
	takes, cause := expected.Done, "the fastest safe pace is "+s.out.Pace
	if s.method.drains() && len(s.guards) > 0 {
		cause += ", within the limits of policy " + some(s.guards.names())
	}
	if cautious := p.Within > 0 || s.method == byKernelUpdate; cautious && expected.Left == 0 {
		takes = max(takes, s.duration(pace))
	}
	if s.awaits > 0 {
		takes, cause = takes+s.awaits, cause+", after the canary of an earlier rollout of the fix"
	}
	for _, l := range s.limits {
		if key := l.key(); l.rate.Zero() {
			p.busy[key] += time.Duration(len(expected.Times)) * s.takes / time.Duration(l.parallel(pace))
			takes = max(takes, p.busy[key])
		}
	}
	if s.leased+s.takes > takes {
		takes, cause = s.leased+s.takes, "hosts wait for the soak of another rollout, which only an emergency cuts short"
	}
	if takes <= p.out.Takes() {
		return
	}
	p.out.TakesS = takes.Seconds()
	if p.Within > 0 && takes > p.Within {
		p.out.Late = fmt.Sprintf("%s cannot be met: %s", policy.Span(p.Within), cause)
	}
}

func (p *planner) noteConsequences(s *step, expected Preview) {
	if expected.Stuck != "" {
		s.out.Waiting = expected.Left
		p.warn("%s cannot start for now: %s", fleet.Count(expected.Left), expected.Stuck)
	}
	restarts := cmp.Or(expected.Restarts, &api.RolloutRestarts{})
	for _, u := range restarts.Restarted {
		s.out.Restarts = append(s.out.Restarts, u.Unit)
	}
	for _, u := range restarts.Stale {
		if !restart.Negligible(u.Unit, reason.Code(u.Code)) {
			p.warn("%s keeps its old code on %s: %s", u.Unit, fleet.Count(u.Hosts), restart.Why(reason.Code(u.Code)))
		}
	}
	for _, g := range s.guards.pacing(s.method) {
		if waits := p.skippedWaits(s, g); len(waits) > 0 {
			p.warn("the fix does not wait for the %s of policy %s", strings.Join(waits, ", "), g.Name)
		}
	}
	if s.method == byVendor && p.subject.kind == aKernelCVE {
		p.warn("%s tells only afterwards whether its newest live patch fixes %s", s.vendor, p.subject.name)
	}
	if s.method.updates() {
		p.noteStoppedUpdates(s)
	}
	p.out.Warnings = appendNew(p.out.Warnings, expected.Warnings...)
}

// noteStoppedUpdates warns if a step installs an update of a held or paused rollout. That does not
// block the step, because the rollout may have stopped for another of its updates.
func (p *planner) noteStoppedUpdates(s *step) {
	wanted := map[packages.Release]bool{}
	for _, h := range s.hosts {
		for _, u := range p.pendingOn(h) {
			wanted[u.Release()] = true
		}
	}
	for _, r := range p.State.Rollouts() {
		if !r.Stopped() || r.AwaitsApproval() || r.Phase.Ending() {
			continue
		}
		for _, release := range r.Releases() {
			if wanted[release] {
				p.warn("the fix installs %s although its %s", release, stopped(r).Error)
			}
		}
	}
}

// skippedWaits returns the keys by which a policy would delay the change, and which a fix does not take over.
func (p *planner) skippedWaits(s *step, g *guard) (keys []string) {
	for key, set := range map[string]bool{
		"windows":         len(g.AllWindows()) > 0,
		"minInterval":     g.MinInterval > 0,
		"packages.minAge": s.method.updates() && g.Packages.MinAge > 0,
		"packages.from":   s.method.updates() && g.Packages.From != "",
		"wave approvals":  slices.ContainsFunc(g.Waves, func(w policy.Wave) bool { return w.Approval }),
		"freeze":          guards{g}.freeze(p.Inventory.Wall(p.Now)) != "",
	} {
		if set {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}
