package server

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
	"github.com/afloat-project/afloat/internal/server/metrics"
)

// silencePoll is how soon a drain is noticed.
const silencePoll = time.Second

// silences is the state of SyncSilences.
type silences struct {
	silencer *metrics.Silencer
	failure  atomic.Pointer[string] // of the last round, nil for none
}

// keepSilences runs until ctx ends. Rollouts never wait for it: a page costs less than a missing fix.
func (s *Server) keepSilences(ctx context.Context) {
	if s.cfg.clock != nil {
		return // whoever moves a virtual clock calls SyncSilences
	}
	for s.SyncSilences(ctx) == nil && task.Sleep(ctx, silencePoll) {
	}
}

// SyncSilences brings Alertmanager in line with the drained hosts. It fails only if ctx or the server
// ends, and must not be called concurrently.
func (s *Server) SyncSilences(ctx context.Context) error {
	var rules map[string]policy.Silence
	var drains []metrics.Drain
	var acting bool
	err := tell(ctx, s, func(o *owner) { rules, acting = o.silenceRules() })
	if err != nil {
		return err
	}
	if acting {
		drains, err = s.silencedDrains(ctx, rules)
	}
	if s.silences.silencer == nil {
		s.silences.silencer = &metrics.Silencer{Alerts: s.cfg.Alerts, Fleet: s.identity.Name(), Unmanaged: s.cfg.Unmanaged, Hosts: s.enrolledHosts}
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
func (o *owner) silenceRules() (rules map[string]policy.Silence, acting bool) {
	rules = map[string]policy.Silence{}
	for _, r := range o.state.Rollouts() {
		if r.Policy.Silence.Enabled() {
			rules[r.ID], acting = r.Policy.Silence, acting || r.AnyActing()
		}
	}
	return rules, acting
}

func (s *Server) silencedDrains(ctx context.Context, rules map[string]policy.Silence) (all []metrics.Drain, err error) {
	now, wall := s.clock.Now(), s.clock.Wall()
	acting := func(o *owner) ([]fleet.HostID, int) { return o.view.MayBeActing(o.state), hostsPerStep }
	err = inSteps(ctx, s, acting, func(o *owner, id fleet.HostID) {
		h, d := o.hosts[id], o.state.Decided(id)
		if h == nil || !h.reg.Revoked.IsZero() || !d.Drained() || !rules[d.Rollout].Enabled() {
			return
		}
		drain := metrics.Drain{Host: h.enrolled(), Rollout: d.Rollout, Order: d.Act.Nonce}
		// A canceled order starts no drain, and a revert must not silence a host that is already lost.
		if d.Phase != rollout.Reverting || !d.Act.CalledOff && !o.offline(h, now) {
			drain.Until = wall.Add(rules[d.Rollout].Limit - now.Sub(d.Since))
		}
		all = append(all, drain)
	})
	return all, err
}

func (h *host) enrolled() metrics.Enrolled {
	return metrics.Enrolled{ID: h.reg.Host, Name: h.reg.Name, Labels: h.reg.Labels}
}

func (s *Server) enrolledHosts(ctx context.Context) (all []metrics.Enrolled, err error) {
	err = s.walk(ctx, func(_ *owner, h *host) { all = append(all, h.enrolled()) })
	return all, err
}

// SilenceAttention returns an attention item while silences fail.
func (s *Server) SilenceAttention() []api.Alert {
	if text := s.silences.failure.Load(); text != nil {
		return []api.Alert{{Code: string(reason.SilenceFailed), Text: *text, Do: "journalctl -u afloat"}}
	}
	return nil
}

// silenceWarnings returns why a policy's hosts would page although it silences them.
func (s *Server) silenceWarnings(ctx context.Context, p *policy.Policy) (warnings []string, err error) {
	if !p.Silence.Enabled() {
		return nil, nil
	}
	if err := s.cfg.Alerts.CheckSilences(ctx); err != nil {
		warnings = append(warnings, "warning: cannot read the silences in Alertmanager, so drained hosts may page: "+err.Error())
	}
	var all, selected []metrics.Enrolled
	if err := s.walk(ctx, func(_ *owner, h *host) {
		if all = append(all, h.enrolled()); p.Select.Matches(h.status.Labels) {
			selected = append(selected, h.enrolled())
		}
	}); err != nil {
		return nil, err
	}
	for _, rule := range p.Silence.PerLabel() {
		var names []string
		scope := metrics.NewScope(rule, all, s.cfg.Unmanaged)
		for _, h := range selected {
			if !scope.Unique(h) {
				names = append(names, h.Name)
			}
		}
		if len(names) > 0 {
			warnings = append(warnings, "warning: "+metrics.NotUnique(names, rule.By))
		}
	}
	return warnings, nil
}
