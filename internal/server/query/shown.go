package query

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/server/view"
)

// ShowRollout converts a rollout's status for the API, with the emergency stop and the server's revert default.
func (s *Service) ShowRollout(st explain.Status, now time.Time) api.Rollout {
	r := view.RolloutOf(st, now)
	if len(r.RevertActs) > 0 {
		r.Acts = view.Acts(st, s.revertDefault())
	}
	if why, at := s.StopNotice(); why != "" && !st.Phase.Over() {
		r.Stopped, r.StoppedAt, r.ETA = why, at, "" // nobody knows when it goes on
		r.ETADone, r.ETAOver, r.ETAEarliest = time.Time{}, time.Time{}, time.Time{}
	}
	return r
}

// ShowRollouts is ShowRollout for a list, with the ended rollouts last.
func (s *Service) ShowRollouts(all []explain.Status) []api.Rollout {
	now := s.clock.Now()
	out := make([]api.Rollout, len(all))
	for i, st := range all {
		out[i] = s.ShowRollout(st, now)
	}
	return newestEnded(out)
}

func newestEnded(all []api.Rollout) []api.Rollout {
	open, ended := []api.Rollout{}, []api.Rollout{}
	for _, r := range all {
		if r.Ended {
			ended = append(ended, r)
		} else {
			open = append(open, r)
		}
	}
	slices.Reverse(ended)
	return append(open, ended...)
}

// ShowShortfalls converts shortfalls for the API.
func ShowShortfalls(short []explain.Shortfall) (out []api.Shortfall) {
	for _, x := range short {
		out = append(out, api.Shortfall{Code: string(x.Lacks[0].Code), Rollout: x.Rollout, Target: x.Target.String(), Hosts: x.Lacking(), Reason: x.Text, Attention: x.Attention})
	}
	return out
}
