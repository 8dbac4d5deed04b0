package server

import (
	"context"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/notify"
)

func (s *Server) notifierConfig(to notify.Channel) notify.Config {
	briefing := func() notify.Briefing {
		if b := s.briefing.Load(); b != nil {
			return *b
		}
		return nil
	}
	return notify.Config{To: to, Fleet: s, Trail: s.recorder, Briefing: briefing, Progress: watchedProgress{s}, Log: s.log}
}

// SetBriefing gives the notifiers the source of attention items and summaries.
func (s *Server) SetBriefing(b notify.Briefing) { s.briefing.Store(&b) }

// OpenNotifier returns a notifier that the caller updates, as on a virtual clock.
func (s *Server) OpenNotifier(to notify.Channel) (*notify.Notifier, error) {
	return notify.Open(s.notifierConfig(to))
}

// RolloutName implements notify.Fleet.
func (s *Server) RolloutName(ctx context.Context, id string) (string, error) {
	st, _, _, err := s.Follow(ctx, id, Nobody)
	return st.Name, err
}

// CodeOf implements notify.Fleet.
func (s *Server) CodeOf(ctx context.Context, r audit.Record) reason.Code {
	code := auditlog.CodeOf(ctx, s.store.Events, r)
	if code == "" && (r.What == notify.EventReverting || r.What == notify.EventReverted) { // the cause of a revert never changes
		code, _ = ask(ctx, s, func(o *owner) (reason.Code, error) { // without a code, the message is still worth sending
			if of := o.state.Rollout(r.Target); of != nil {
				return of.StopCode(), nil
			}
			return "", nil
		})
	}
	return code
}

// OverdueHosts implements notify.Fleet.
func (s *Server) OverdueHosts(ctx context.Context) (map[string]int, error) {
	debts, err := s.Debts(ctx)
	hosts := map[string]int{}
	for _, d := range debts {
		if d.Overdue {
			hosts[d.Rollout]++
		}
	}
	return hosts, err
}

// NeedAlerts implements notify.Fleet.
func (s *Server) NeedAlerts(ctx context.Context) ([]api.Alert, error) {
	snapshot, err := s.Needs(ctx, fleet.Selector{})
	if err != nil {
		return nil, err
	}
	var overview api.Overview
	snapshot.Attention(&overview)
	return overview.Needs, nil
}

// RolloutAlerts implements notify.Fleet.
func (s *Server) RolloutAlerts(ctx context.Context, now time.Time) (notify.RolloutAlerts, error) {
	feeds := s.Feeds.Alerts(now)
	return ask(ctx, s, func(o *owner) (notify.RolloutAlerts, error) {
		alerts := notify.AlertsOf(o.state, now, time.Since(s.clock.Now().Round(0)))
		alerts.Firing = append(alerts.Firing, feeds...)
		return alerts, nil
	})
}
