package server

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
)

// posting is what the owner knows of its posts.
type posting struct {
	underWay bool
	at       time.Time  // of the last one
	stop     *plan.Stop // that it told of
	// waiting run when the shard has the turn, or with the next post.
	waiting []func()
}

// postEvery is the longest time between two posts of a shard.
const postEvery = 3 * time.Second

// beside takes over what the syncer has read.
func (o *owner) beside(b plan.Board, posted bool) {
	if o.posting.underWay = o.posting.underWay && !posted; o.posting.underWay {
		b.Posted = 0
	}
	o.dirty = o.dirty || b.PackagesTurn(o.looked) && !o.view.Board.PackagesTurn(o.looked)
	o.view.Beside(b)
}

// sure says that the state holds every admission that may be in the log, and that no decision is under way.
func (o *owner) sure() bool {
	return !o.busy && o.aside == nil && o.failing.IsZero() && o.history.Leads()
}

// postIfDue posts when the others must hear of this shard, whose turn it may be. done says that
// nothing is left to decide: then the turn is passed on.
func (o *owner) postIfDue(now time.Time, done bool) {
	if o.view.Board == nil || o.posting.underWay {
		return
	}
	wait := postEvery
	if o.aside != nil {
		wait = plan.Silent - postEvery // a post would pass the turn on, and raise doubts in the other shards
	} else if !o.sure() {
		wait = 2 * postEvery // the store will answer in a moment, and then there are counts
	} else if done && o.view.Board.PackagesTurn(now) { // it includes the turn for budgets
		wait = cluster.KeepTurn
	}
	stopChanged := !o.posting.stop.Same(o.server.Stopped())
	if stopChanged || now.Sub(o.posting.at) >= wait && o.prepare(now) {
		o.post(now)
	}
}

func (o *owner) post(now time.Time) {
	for _, do := range o.posting.waiting {
		do()
	}
	p := o.view.At(o.state, now).Post(o.hosts.HasAgentless())
	if !o.sure() {
		p.Answers, p.Packages.Incomplete = nil, "its store is not answering"
	}
	if o.aside != nil {
		p.Packages.Incomplete = "it is still deciding on the start of a run"
	}
	p.Identity, p.URL, p.Brake, p.Withdrawn = o.server.identity.Name(), o.server.URL(), o.server.brake.State(), o.shelf.Withdrawals()
	o.posting = posting{underWay: true, at: now, stop: p.Stop}
	o.beside(*o.view.Board, false)
	o.server.shard.Post(p)
}

// inTurn runs a function that may take a host out. It waits for the shard's turn, if that can come.
func (s *Server) inTurn(ctx context.Context, do func(*loop.Editor)) error {
	if s.cfg.Shard == "" || s.shard.Board().Unknown(s.clock.Now()) != "" {
		return s.loop.Planned().Edit(ctx, do)
	}
	ctx, cancel := context.WithTimeout(ctx, plan.Silent)
	defer cancel()
	done := make(chan loop.Result[struct{}], 1)
	_ = tell(ctx, s, func(o *owner) { // Await says what has failed
		o.posting.waiting = append(o.posting.waiting, func() {
			if ctx.Err() == nil {
				done <- loop.Result[struct{}]{Err: o.safely(func() { do(o.editor) })}
			}
		})
	})
	_, err := loop.Await(ctx, s.Reader, done)
	return err
}

// Shards are all of the fleet, this one first; none for a fleet that has none.
func (o *owner) Shards() []api.Shard {
	if fault := o.server.simulatedFaults().Shard; fault != "" {
		return []api.Shard{{Name: "region=other", Trouble: fault}}
	}
	b := o.view.Board
	if b == nil {
		return nil
	}
	out := []api.Shard{{Name: string(b.Own), URL: o.server.URL(), Hosts: len(o.view.ByID), Own: true, Trouble: b.CutOff()}}
	for _, e := range b.Present() {
		one := api.Shard{Name: string(e.Shard), URL: e.URL, Hosts: e.Hosts}
		if b.CutOff() == "" {
			one.Trouble = b.Doubt(e, o.looked)
		}
		out = append(out, one)
	}
	return out
}

// ForgetShard lets the other shards go on without one that is silent. It is back with its next post.
func (s *Server) ForgetShard(ctx context.Context, who audit.Actor, name, why string) error {
	return s.auditor.Act(ctx, who, "shard.forget", wire.Line(name, plan.MaxReason), func() (string, error) {
		e, err := s.forgettable(plan.Name(name))
		if err != nil || why == "" {
			return "", cmp.Or(err, refusal.New(reason.InvalidRequest, "add --reason WHY", "cannot forget a shard without a reason"))
		}
		return why, s.shard.Forget(ctx, e)
	})
}

func (s *Server) forgettable(name plan.Name) (e plan.Entry, err error) {
	b := s.shard.Board()
	i := slices.IndexFunc(b.Others, func(e plan.Entry) bool { return e.Shard == name && !e.Gone })
	switch {
	case i < 0:
		return e, refusal.New(reason.NotFound, "run \"afloat status\" to list the shards", "cannot forget shard %.80q: no other shard has that name", name)
	case b.CutOff() != "":
		return e, refusal.New(reason.InvalidState, "", "cannot forget shard %s: %s", name, b.CutOff())
	case s.clock.Now().Sub(b.Others[i].Seen) <= plan.Silent:
		return e, refusal.New(reason.InvalidState, "stop the shard's servers first", "cannot forget shard %s: it was online within the last %s", name, humanize.Duration(plan.Silent))
	}
	return b.Others[i], nil
}

// syncShards passes the other shards' posts to the emergency stop and the event loop until ctx ends.
func (s *Server) syncShards(ctx context.Context) {
	s.shard.Run(ctx, s.lease, func(board plan.Board, posted bool) {
		if s.brake.Follow(board.Others) {
			go s.brake.Broadcast(ctx, s.fleet) // takes seconds at most
		}
		_ = s.loop.Post(ctx, func() { s.owner.beside(board, posted) }) // else the server ends
	})
}
