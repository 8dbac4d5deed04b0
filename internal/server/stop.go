package server

import (
	"context"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/refusal"
)

// Stopped says by whose order everything is stopped, nil if it is not.
func (s *Server) Stopped() *plan.Stop { return s.brake.Stopped() }

// StopAll keeps everything new from happening in the whole fleet, going back
// included, until ResumeAll. Hosts that cannot be reached have no permit a minute later.
func (s *Server) StopAll(ctx context.Context, who audit.Actor, reason string) (api.StopResult, error) {
	stop := cluster.NewStop(who, reason, s.Stopped())
	return s.brakeBy(ctx, who, stop.Reason, stop), nil
}

// ResumeAll lifts StopAll.
func (s *Server) ResumeAll(ctx context.Context, who audit.Actor, why string) (api.StopResult, error) {
	if s.Stopped() == nil {
		return api.StopResult{}, refusal.New(reason.InvalidState, "to resume one rollout, run \"afloat rollout resume ID\"", "nothing to resume: no emergency stop is in effect")
	}
	if hold := s.storeHold(); hold != "" {
		return api.StopResult{}, refusal.Unrecordable("fleet.resume", hold)
	}
	return s.brakeBy(ctx, who, why, nil), nil
}

// brakeBy sets the brake, and waits for hosts and other shards to hear of it.
func (s *Server) brakeBy(ctx context.Context, who audit.Actor, reason string, stop *plan.Stop) api.StopResult {
	s.brake.Set(stop, s.shard.Board().Others, who, reason)
	msg := "emergency stop is on"
	if stop == nil {
		msg = "emergency stop is lifted"
	}
	s.log.Warn(msg, "stopped", stop != nil, "by", who.String(), "reason", reason)
	h := s.brake.Broadcast(ctx, s.fleet)
	h.Shards = s.shard.Await(ctx, func(b *plan.Board) []string { return b.Behind(s.brake.State(), s.clock.Now()) })
	return h
}
