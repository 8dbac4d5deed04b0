package server

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// posting is what the owner knows of its posts.
type posting struct {
	underWay bool
	at       time.Time  // of the last one
	stop     *plan.Stop // that it told of
	// waiting run when the shard has the turn, or with the next post.
	waiting []func()
}

const (
	// keepTurn is the least time between two posts of a shard, postEvery the longest.
	keepTurn  = 500 * time.Millisecond
	postEvery = 3 * time.Second
)

// checkShard refuses labels that would put a host into another shard.
func (s *Server) checkShard(l fleet.Labels) error {
	own := s.cfg.Shard
	if value, named := l[own.Label()]; own != "" && named && value != own.Value() {
		return refuse(reason.WrongShard, "join the host to a server of that shard; run \"afloat status\" to list the shards", "cannot give a host in shard %s the label %s=%s, which belongs to another shard", own, own.Label(), value)
	}
	return nil
}

// beside takes over what the syncer has read.
func (o *owner) beside(b plan.Board, posted bool) {
	if o.posting.underWay = o.posting.underWay && !posted; o.posting.underWay {
		b.Posted = 0
	}
	o.dirty = o.dirty || b.PackagesTurn(o.looked) && !o.view.Board.PackagesTurn(o.looked)
	o.view.Beside(b)
}

// sure says that the state holds every admission that may be in the log.
func (o *owner) sure() bool { return !o.busy && o.failing.IsZero() && o.history.Leads() }

// postIfDue posts when the others must hear of this shard, whose turn it may be. done says that
// nothing is left to decide: then the turn is passed on.
func (o *owner) postIfDue(now time.Time, done bool) {
	if o.view.Board == nil || o.posting.underWay {
		return
	}
	wait := postEvery
	if !o.sure() {
		wait = 2 * postEvery // the store will answer in a moment, and then there are counts
	} else if done && o.view.Board.PackagesTurn(now) { // it includes the turn for budgets
		wait = keepTurn
	}
	if now.Sub(o.posting.at) >= wait || !o.posting.stop.Same(o.server.Stopped()) {
		o.post(now)
	}
}

func (o *owner) post(now time.Time) {
	for _, do := range o.posting.waiting {
		do()
	}
	p := o.view.At(o.state, now).Post(len(o.agentless) > 0)
	if !o.sure() {
		p.Answers, p.Packages.Incomplete = nil, "its store is not answering"
	}
	p.Identity, p.URL, p.Brake, p.Withdrawn = o.server.identity.Name(), o.server.URL(), o.server.brake.State(), o.withdrawals()
	o.posting = posting{underWay: true, at: now, stop: p.Stop}
	o.beside(*o.view.Board, false)
	o.server.shard.Post(p)
}

// askInTurn is ask for what takes a host out: it waits for the shard's turn, if that can come.
func askInTurn[T any](ctx context.Context, s *Server, fn func(*owner) (T, error)) (T, error) {
	if s.cfg.Shard == "" || s.shard.Board().Unknown(s.clock.Now()) != "" {
		return ask(ctx, s, fn)
	}
	ctx, cancel := context.WithTimeout(ctx, plan.Silent)
	defer cancel()
	reply := make(chan result[T], 1)
	_ = s.hand(ctx, func(o *owner) { // await says what has failed
		o.posting.waiting = append(o.posting.waiting, func() {
			if ctx.Err() == nil {
				v, err := answerSafely(o, fn)
				reply <- result[T]{v, err}
			}
		})
	})
	return await(ctx, s, reply)
}

// withdrawals are the bundles that were withdrawn last, with the reasons.
func (o *owner) withdrawals() map[bundle.Digest]string {
	out := map[bundle.Digest]string{}
	for _, e := range slices.SortedFunc(maps.Values(o.catalog), func(a, b store.CatalogEntry) int { return b.Withdrawn.Compare(a.Withdrawn) }) {
		if e.State == store.BundleWithdrawn && len(out) < plan.MaxBundles {
			out[e.Digest] = wire.Line(e.Reason, plan.MaxReason)
		}
	}
	return out
}

// followWithdrawals withdraws what another shard has withdrawn, until ctx ends.
func (s *Server) followWithdrawals(ctx context.Context) {
	for task.Sleep(ctx, time.Second) {
		due, _ := ask(ctx, s, func(o *owner) (map[bundle.Digest]string, error) { // else the server ends
			due := o.view.Board.Withdrawn()
			maps.DeleteFunc(due, func(d bundle.Digest, _ string) bool { return o.catalog[d].State != store.BundlePresent })
			return due, nil
		})
		for d, why := range due {
			if _, err := s.Withdraw(ctx, audit.ServerActor(), string(d), why); err != nil {
				s.log.Error("cannot withdraw a bundle that another shard withdrew; retrying", "bundle", d, "err", err)
			}
		}
	}
}

// shards are all of the fleet, this one first; none for a fleet that has none.
func (o *owner) shards() []api.Shard {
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
	return s.act(ctx, who, "shard.forget", wire.Line(name, plan.MaxReason), func() (string, error) {
		e, err := s.forgettable(plan.Name(name))
		if err != nil || why == "" {
			return "", cmp.Or(err, refuse(reason.InvalidRequest, "add --reason WHY", "cannot forget a shard without a reason"))
		}
		return why, s.shard.Forget(ctx, e)
	})
}

func (s *Server) forgettable(name plan.Name) (e plan.Entry, err error) {
	b := s.shard.Board()
	i := slices.IndexFunc(b.Others, func(e plan.Entry) bool { return e.Shard == name && !e.Gone })
	switch {
	case i < 0:
		return e, refuse(reason.NotFound, "run \"afloat status\" to list the shards", "cannot forget shard %.80q: no other shard has that name", name)
	case b.CutOff() != "":
		return e, refuse(reason.InvalidState, "", "cannot forget shard %s: %s", name, b.CutOff())
	case s.clock.Now().Sub(b.Others[i].Seen) <= plan.Silent:
		return e, refuse(reason.InvalidState, "stop the shard's servers first", "cannot forget shard %s: it was online within the last %s", name, humanize.Duration(plan.Silent))
	}
	return b.Others[i], nil
}

// syncShards passes the other shards' posts to the emergency stop and the event loop until ctx ends.
func (s *Server) syncShards(ctx context.Context) {
	s.shard.Run(ctx, s.lease, func(board plan.Board, posted bool) {
		if s.brake.Follow(board.Others) {
			go s.brake.Broadcast(ctx, s.fleet) // takes seconds at most
		}
		_ = s.hand(ctx, func(o *owner) { o.beside(board, posted) }) // else the server ends
	})
}
