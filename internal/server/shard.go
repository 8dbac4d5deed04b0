package server

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/shards"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/task"
)

// shard is what lies between the courier and the rest of a server.
type shard struct {
	board   atomic.Pointer[shards.Board] // as it was read last; empty where there are no shards
	posts   chan shards.Post             // takes the one that is under way
	errands chan func(*courier)
}

func newShard(name shards.Name) *shard {
	s := &shard{posts: make(chan shards.Post, 1), errands: make(chan func(*courier))}
	s.board.Store(&shards.Board{Own: name})
	return s
}

// posting is what the owner knows of its posts.
type posting struct {
	underWay bool
	at       time.Time // of the last one
	stop     *Stop     // that it told of
	// waiting run when the shard has the turn, or with the next post.
	waiting []func()
}

const (
	// keepTurn is the least time between two posts of a shard, postEvery the longest.
	keepTurn  = 500 * time.Millisecond
	postEvery = 3 * time.Second
)

// claimShard refuses to run the store of a shard as anything else: its hosts would start
// without a look at the others. With keep it notes which shard that is from now on.
func (f *front) claimShard(ctx context.Context, s *store.Store, keep bool) error {
	was, err := s.Kept(ctx, "shard")
	switch {
	case err != nil || string(was) == string(f.cfg.Shard):
		return err
	case len(was) > 0 && !f.cfg.LeaveShards:
		return &MovedError{fmt.Sprintf("these hosts are shard %s of a larger fleet", was),
			fmt.Sprintf("give --shard %s; --shard none makes them a fleet of their own; another shard needs its own state directory and NATS account", was)}
	case keep:
		return s.Keep(ctx, "shard", []byte(f.cfg.Shard))
	}
	return nil
}

// checkShard refuses labels that would put a host into another shard.
func (s *Server) checkShard(l fleet.Labels) error {
	own := s.cfg.Shard
	if value, named := l[own.Label()]; own != "" && named && value != own.Value() {
		return refuse("let the host join a server of that shard: afloat status lists them", "cannot give a host of shard %s the label %s=%s", own, own.Label(), value)
	}
	return nil
}

// beside takes over what the courier has read.
func (o *owner) beside(b shards.Board, posted bool) {
	if o.posting.underWay = o.posting.underWay && !posted; o.posting.underWay {
		b.Posted = 0
	}
	o.dirty = o.dirty || b.Turn() && !o.view.Board.Turn()
	o.view.Beside(b)
}

// sure says that the state holds every admission that may be in the log.
func (o *owner) sure() bool { return !o.busy && o.failing.IsZero() && o.history.leads() }

// postIfDue posts when the others must hear of this shard, whose turn it may be. done says that
// nothing is left to decide: then the turn is passed on.
func (o *owner) postIfDue(now time.Time, done bool) {
	if o.view.Board == nil || o.posting.underWay {
		return
	}
	wait := postEvery
	if !o.sure() {
		wait = 2 * postEvery // the store will answer in a moment, and then there are counts
	} else if done && o.view.Board.Turn() {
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
		p.Answers = nil
	}
	p.Identity, p.URL, p.Brake, p.Withdrawn = o.server.identity.Name(), o.server.URL(), o.server.brake.now(), o.withdrawals()
	o.posting = posting{underWay: true, at: now, stop: p.Stop}
	o.beside(*o.view.Board, false)
	o.server.shard.posts <- p
}

// askInTurn is ask for what takes a host out: it waits for the shard's turn, if that can come.
func askInTurn[T any](ctx context.Context, s *Server, fn func(*owner) (T, error)) (T, error) {
	if s.cfg.Shard == "" || s.shard.board.Load().Unknown(s.clock.now()) != "" {
		return ask(ctx, s, fn)
	}
	ctx, cancel := context.WithTimeout(ctx, shards.Silent)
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
		if e.State == store.BundleWithdrawn && len(out) < shards.MaxBundles {
			out[e.Digest] = wire.Line(e.Reason, shards.MaxReason)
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
				s.log.Error("not withdrawn yet", "bundle", d, "err", err)
			}
		}
	}
}

// followBrake stops this shard with the others, and lets it go on with them.
func (s *Server) followBrake(ctx context.Context, others []shards.Entry) {
	if s.brake.follow(others) {
		go s.braked(ctx) // takes seconds at most
	}
}

// awaitShards waits some seconds for no shard to be missing, and says which still are.
func (s *Server) awaitShards(ctx context.Context, missing func(*shards.Board) []string) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, haltWithin)
	defer cancel()
	for again := s.cfg.Shard != ""; again; again = len(names) > 0 && task.Sleep(ctx, 50*time.Millisecond) {
		names = missing(s.shard.board.Load())
	}
	return names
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
func (s *Server) ForgetShard(ctx context.Context, who audit.Actor, name, reason string) error {
	return s.act(ctx, who, "shard.forget", wire.Line(name, shards.MaxReason), func() (string, error) {
		e, err := s.forgettable(shards.Name(name))
		if err != nil || reason == "" {
			return "", cmp.Or(err, refuse("give --reason WHY", "cannot forget a shard without a reason"))
		}
		return reason, errand(ctx, func(ctx context.Context) error {
			done := make(chan error, 1)
			select {
			case s.shard.errands <- func(c *courier) { done <- c.forget(ctx, e) }:
				return <-done
			case <-ctx.Done():
				return fmt.Errorf("reach the other shards: %w", ctx.Err())
			}
		})
	})
}

func (s *Server) forgettable(name shards.Name) (e shards.Entry, err error) {
	b := s.shard.board.Load()
	i := slices.IndexFunc(b.Others, func(e shards.Entry) bool { return e.Shard == name && !e.Gone })
	switch {
	case i < 0:
		return e, refuse("afloat status lists them", "cannot forget %.80q: no other shard has that name", name)
	case b.CutOff() != "":
		return e, refuse("", "cannot forget shard %s: %s", name, b.CutOff())
	case s.clock.now().Sub(b.Others[i].Seen) <= shards.Silent:
		return e, refuse("stop its servers first", "cannot forget shard %s: it was heard within the last %s", name, shards.Silent)
	}
	return b.Others[i], nil
}
