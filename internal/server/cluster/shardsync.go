package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// boardLimit bounds one errand to the board.
const boardLimit = 5 * time.Second

// KeepTurn is the least time between two posts of a shard.
const KeepTurn = 500 * time.Millisecond

// SyncerConfig configures a Syncer.
type SyncerConfig struct {
	Shard    plan.Name // "" if the fleet has no shards
	Board    store.Cluster
	Identity string // the name of this server's keys
	Now      func() time.Time
	Log      *slog.Logger
}

// Syncer carries the event loop's posts to the board, and those of other shards to the event loop.
// It has a goroutine of its own: a board that hangs keeps no patch from coming off.
type Syncer struct {
	cfg     SyncerConfig
	last    atomic.Pointer[plan.Board] // as it was read last; empty where there are no shards
	posts   chan plan.Post             // takes the one that is under way
	errands chan func()

	// The rest belongs to Run's goroutine.
	lease   *store.Lease
	receive func(board plan.Board, posted bool)
	store   *store.Board
	board   plan.Board
	own     plan.Entry // what the board has under this shard's name
	read    uint64     // the place up to which the board was read
}

// New returns a Syncer with an empty board.
func New(cfg SyncerConfig) *Syncer {
	c := &Syncer{cfg: cfg, posts: make(chan plan.Post, 1), errands: make(chan func()), board: plan.Board{Own: cfg.Shard}}
	c.last.Store(&plan.Board{Own: cfg.Shard})
	return c
}

// Board returns the board as it was read last.
func (c *Syncer) Board() *plan.Board { return c.last.Load() }

// Post queues a post. The caller sends no other until it has received a board with posted set.
func (c *Syncer) Post(p plan.Post) { c.posts <- p }

// Run keeps in touch with the other shards until ctx ends, and passes each reading to receive.
func (c *Syncer) Run(ctx context.Context, lease *store.Lease, receive func(board plan.Board, posted bool)) {
	c.lease, c.receive = lease, receive
	for again := true; again; again = task.Sleep(ctx, time.Second) {
		trouble := wire.Line(c.visit(ctx).Error(), plan.MaxReason)
		if trouble != c.board.Trouble && ctx.Err() == nil {
			c.cfg.Log.Error("cannot reach the other shards", "err", trouble)
		}
		c.board.Posted, c.board.Trouble = 0, trouble
		c.deliver(false)
	}
}

// visit uses the board until something fails.
func (c *Syncer) visit(ctx context.Context) error {
	cfg := c.cfg
	nc, err := cfg.Board.Dial(string(cfg.Shard), cfg.Log)
	if err != nil {
		return err
	}
	defer nc.Close()
	err = errand(ctx, func(ctx context.Context) (err error) {
		if c.store, err = store.OpenBoard(ctx, nc, cfg.Board.Replicas); err != nil {
			return err
		}
		return c.begin(ctx)
	})
	for err == nil {
		err = c.next(ctx)
	}
	return err
}

func errand(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, boardLimit)
	defer cancel()
	return do(ctx)
}

// begin reads the whole board, which may be a new one: shards that are missing there keep
// the turn until they have posted again. The lease is checked after that, so that a deposed
// leader never replaces the post of its successor.
func (c *Syncer) begin(ctx context.Context) error {
	for _, e := range c.board.Others {
		e.Seq = 0
		c.board = c.board.With(e)
	}
	c.own, c.read = plan.Entry{}, 0
	if err := c.fetch(ctx); err != nil {
		return err
	}
	if c.own.Identity != "" && c.own.Identity != c.cfg.Identity {
		return fmt.Errorf("the server at %s, which has a different identity, is already shard %s", c.own.URL, c.board.Own)
	}
	return c.lease.Check(ctx)
}

// next does what comes next, and tells the event loop how the board stands then.
func (c *Syncer) next(ctx context.Context) error {
	do, posts := c.follow, false
	select {
	case <-ctx.Done():
		return ctx.Err()
	case p := <-c.posts:
		do, posts = func(ctx context.Context) error { return c.post(ctx, p) }, true
	case do := <-c.errands:
		do()
	case <-c.store.Rings:
	case <-time.After(time.Second):
	}
	err := errand(ctx, do)
	if err != nil {
		c.board.Posted = 0
	}
	c.deliver(posts)
	return err
}

func (c *Syncer) post(ctx context.Context, p plan.Post) error {
	data, err := p.Encode()
	if err != nil { // a stop must get through all the same
		c.cfg.Log.Error("cannot publish budget counts to the other shards", "err", err)
		p.Asks, p.Answers = nil, nil
		if data, err = p.Encode(); err != nil {
			return err
		}
	}
	if c.own.Seq, err = c.store.Replace(ctx, string(c.board.Own), c.own.Seq, data); err != nil {
		return err
	}
	if err := c.follow(ctx); err != nil {
		return err
	}
	if c.read >= c.own.Seq { // else a node that is behind has answered
		c.board.Posted, c.board.Trouble = c.own.Seq, ""
	}
	return nil
}

// follow reads what is new, none of which may be another's post under this shard's name.
func (c *Syncer) follow(ctx context.Context) error {
	last := c.own.Seq
	err := c.fetch(ctx)
	if err == nil && c.own.Seq != last {
		return errors.New("another server is publishing under this shard's name")
	}
	return err
}

// fetch reads the board to its end.
func (c *Syncer) fetch(ctx context.Context) error {
	for len(c.board.Present()) < plan.MaxShards {
		p, err := c.store.After(ctx, c.read)
		if errors.Is(err, store.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		c.take(p)
	}
	return fmt.Errorf("too many shards (limit: %d)", plan.MaxShards)
}

func (c *Syncer) take(p store.Posted) {
	c.read = p.Seq
	name, err := plan.ParseName(p.Shard)
	if err != nil {
		return // no server has that name
	}
	e := plan.Entry{Shard: name, Seq: p.Seq, Seen: c.cfg.Now()}
	if e.Post, err = plan.Decode(p.Data); err != nil {
		e.Unreadable = wire.Line(err.Error(), plan.MaxReason)
	}
	if name == c.board.Own {
		c.own = e
		return
	}
	c.board = c.board.With(e)
}

// deliver hands the board over; posted says that the event loop's post is off the syncer's hands.
func (c *Syncer) deliver(posted bool) {
	board := c.board
	c.last.Store(&board)
	c.receive(board, posted)
}

// forget marks a shard as gone, unless it has posted meanwhile. What it found bad stays so.
func (c *Syncer) forget(ctx context.Context, e plan.Entry) error {
	data, err := plan.Post{Gone: true, Bad: e.Bad, Withdrawn: e.Withdrawn}.Encode()
	if err == nil {
		_, err = c.store.Replace(ctx, string(e.Shard), e.Seq, data)
	}
	return err
}

// Forget has Run's goroutine mark a shard as gone.
func (c *Syncer) Forget(ctx context.Context, e plan.Entry) error {
	return errand(ctx, func(ctx context.Context) error {
		done := make(chan error, 1)
		select {
		case c.errands <- func() { done <- c.forget(ctx, e) }:
			return <-done
		case <-ctx.Done():
			return fmt.Errorf("reach the other shards: %w", ctx.Err())
		}
	})
}

// Await waits some seconds for no shard to be missing, and says which still are.
func (c *Syncer) Await(ctx context.Context, missing func(*plan.Board) []string) (names []string) {
	ctx, cancel := context.WithTimeout(ctx, HaltWithin)
	defer cancel()
	for again := c.cfg.Shard != ""; again; again = len(names) > 0 && task.Sleep(ctx, 50*time.Millisecond) {
		names = missing(c.Board())
	}
	return names
}
