package server

import (
	"context"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/view"
)

// RolloutPage returns what the web UI shows of a rollout, without the forecasts of Follow.
func (s *Server) RolloutPage(ctx context.Context, id string, q view.RolloutQuery) (view.Page, error) {
	page, err := look(ctx, s, func(o *owner) (p view.Page, _ error) {
		now, whole := s.clock.Now(), false
		if p.Status, _, whole = o.statusOf(id, now); !whole {
			return p, nil
		}
		err := o.safely(func() { // the page must still offer abort and revert
			r := o.state.Rollout(id)
			p.Record = view.RecordOf(r, now)
			p.Evidence, _ = explain.EvidenceOf(o.state, o.view, id, now)
			roster := o.roster(r, now)
			p.Hosts = view.RolloutSurvey(roster.Shown(p.Evidence.Events), r.Policy.Waves, q)
			for i := range o.withTimes(r, p.Hosts.Rows) {
				roster.ExplainWait(&p.Hosts.Rows[i])
			}
		})
		if err != nil {
			p.Status.Fault = err.Error()
		}
		return p, nil
	})
	if err == nil && page.Status.ID == "" { // archived or unknown
		page.Status, _, _, err = s.Follow(ctx, id, Nobody)
	}
	return page, err
}

// PreviewCommand returns what a command would do to a rollout. It changes nothing.
func (s *Server) PreviewCommand(ctx context.Context, who audit.Actor, id string, verb api.RolloutVerb) (view.Preview, error) {
	return look(ctx, s, func(o *owner) (view.Preview, error) {
		r, f := o.state.Rollout(id), view.Facts{Now: s.clock.Now()}
		if r == nil {
			return view.Preview{}, &RefusedError{Code: reason.NotFound, NotFound: true, Reason: "rollout " + id + " is archived or does not exist"}
		}
		f.Status, _, _ = o.statusOf(id, f.Now)
		f.Target = r.Policy.Target
		var rec state.Record
		var refused error
		_ = o.safely(func() { // an abort or revert works even if its checks panic
			rec, refused = command.Do(o.state, o.view.Inventory, state.Command{Verb: state.Verb(verb), Rollout: id, By: who.Name, Person: person(who)}, f.Now)
			if verb == api.VerbRevert {
				f.Overlap = explain.OverlapOf(o.state, o.view.Inventory, r)
			}
		})
		if rec.Command != nil {
			f.Overrides = rec.Command.Passes
		}
		p := view.PreviewOf(verb, f)
		p.Refused = asRefusal(refused)
		return p, nil
	})
}
