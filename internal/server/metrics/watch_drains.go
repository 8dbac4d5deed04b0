package metrics

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/attention"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// silencePoll is how soon a drain is noticed.
const silencePoll = time.Second

// silences is the state of SyncSilences.
type silences struct {
	silencer *Silencer
	failure  atomic.Pointer[string] // of the last round, nil for none
}

// keepSilences runs until ctx ends. Rollouts never wait for it: a page costs less than a missing fix.
func (s *Watcher) keepSilences(ctx context.Context) {
	if s.simulated {
		return // whoever moves a virtual clock calls SyncSilences
	}
	for s.SyncSilences(ctx) == nil && task.Sleep(ctx, silencePoll) {
	}
}

// SyncSilences brings Alertmanager in line with the drained hosts. It fails only if ctx or the server
// ends, and must not be called concurrently.
func (s *Watcher) SyncSilences(ctx context.Context) error {
	var rules map[string]policy.Silence
	var drains []Drain
	var acting bool
	err := s.loop.Edit(ctx, func(f *loop.Editor) { rules, acting = silenceRules(f.Fleet) })
	if err != nil {
		return err
	}
	if acting {
		drains, err = s.silencedDrains(ctx, rules)
	}
	if s.silences.silencer == nil {
		s.silences.silencer = &Silencer{Alerts: s.alertmanager, Fleet: s.fleetName(), Unmanaged: s.unmanaged, Hosts: s.enrolledHosts}
	}
	if err == nil {
		err = s.silences.silencer.Sync(ctx, rules, drains, s.clock.Wall)
	}
	if err == nil {
		s.silences.failure.Store(nil)
	} else if ctx.Err() == nil && s.silences.failure.Swap(new(err.Error())) == nil {
		s.log.Warn("cannot silence alerts", "err", err)
	}
	return ctx.Err()
}

// silenceRules returns the rules of the rollouts that silence alerts, and whether one of them is changing a host.
func silenceRules(f *loop.Fleet) (rules map[string]policy.Silence, acting bool) {
	rules = map[string]policy.Silence{}
	for _, r := range f.State.Rollouts() {
		if r.Policy.Silence.Enabled() {
			rules[r.ID], acting = r.Policy.Silence, acting || r.AnyActing()
		}
	}
	return rules, acting
}

func (s *Watcher) silencedDrains(ctx context.Context, rules map[string]policy.Silence) (all []Drain, err error) {
	now, wall := s.clock.Now(), s.clock.Wall()
	acting := func(f *loop.Fleet) ([]fleet.HostID, int) { return f.Index.MayBeActing(f.State), loop.HostsPerStep }
	err = loop.InSteps(ctx, s.loop.WithIndex(nil), acting, func(f *loop.Fleet, id fleet.HostID) {
		h, d := f.Hosts.Host(id), f.State.Decided(id)
		if h == nil || !h.Enrolled() || !d.Drained() || !rules[d.Rollout].Enabled() {
			return
		}
		drain := Drain{Host: enrolledOf(h), Rollout: d.Rollout, Order: d.Act.Nonce}
		// A canceled order starts no drain, and a revert must not silence a host that is already lost.
		if d.Phase != rollout.Reverting || !d.Act.CalledOff && !h.Offline(now) {
			drain.Until = wall.Add(rules[d.Rollout].Limit - now.Sub(d.Since))
		}
		all = append(all, drain)
	})
	return all, err
}

func enrolledOf(h *contact.Host) Enrolled {
	return Enrolled{ID: h.ID(), Name: h.Name(), Labels: h.Registration().Labels}
}

func (s *Watcher) enrolledHosts(ctx context.Context) (all []Enrolled, err error) {
	err = s.loop.Walk(ctx, func(_ *loop.Fleet, h *contact.Host) { all = append(all, enrolledOf(h)) })
	return all, err
}

// SilenceAttention returns an attention item while silences fail.
func (s *Watcher) SilenceAttention() []api.Alert {
	if text := s.silences.failure.Load(); text != nil {
		return []api.Alert{attention.New(reason.SilenceFailed, "", *text)}
	}
	return nil
}

// SilenceWarnings returns why a policy's hosts would page although it silences them.
func (s *Watcher) SilenceWarnings(ctx context.Context, p *policy.Policy) (warnings []string, err error) {
	if !p.Silence.Enabled() {
		return nil, nil
	}
	if err := s.alertmanager.CheckSilences(ctx); err != nil {
		warnings = append(warnings, "warning: cannot read the silences in Alertmanager, so drained hosts may page: "+err.Error())
	}
	var all, selected []Enrolled
	if err := s.loop.Walk(ctx, func(_ *loop.Fleet, h *contact.Host) {
		if all = append(all, enrolledOf(h)); p.Select.Matches(h.Status().Labels) {
			selected = append(selected, enrolledOf(h))
		}
	}); err != nil {
		return nil, err
	}
	for _, rule := range p.Silence.PerLabel() {
		var names []string
		scope := NewScope(rule, all, s.unmanaged)
		for _, h := range selected {
			if !scope.Unique(h) {
				names = append(names, h.Name)
			}
		}
		if len(names) > 0 {
			warnings = append(warnings, "warning: "+NotUnique(names, rule.By))
		}
	}
	return warnings, nil
}
