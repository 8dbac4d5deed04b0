package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/engine/shards"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/task"
)

// boardLimit bounds one errand to the board.
const boardLimit = 5 * time.Second

// courier carries the owner's posts to the board, and those of other shards to the owner.
// It has a goroutine of its own: a board that hangs keeps no patch from coming off.
type courier struct {
	server *Server
	store  *store.Board
	board  shards.Board
	own    shards.Entry // what the board has under this shard's name
	read   uint64       // the place up to which the board was read
}

// exchange keeps in touch with the other shards until ctx ends.
func (s *Server) exchange(ctx context.Context) {
	c := &courier{server: s, board: *s.shard.board.Load()}
	for again := true; again; again = task.Sleep(ctx, time.Second) {
		trouble := wire.Line(c.visit(ctx).Error(), shards.MaxReason)
		if trouble != c.board.Trouble && ctx.Err() == nil {
			s.log.Error("cut off from the other shards", "err", trouble)
		}
		c.board.Posted, c.board.Trouble = 0, trouble
		c.deliver(ctx, false)
	}
}

// visit uses the board until something fails.
func (c *courier) visit(ctx context.Context) error {
	cfg := c.server.cfg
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
func (c *courier) begin(ctx context.Context) error {
	for _, e := range c.board.Others {
		e.Seq = 0
		c.board = c.board.With(e)
	}
	c.own, c.read = shards.Entry{}, 0
	if err := c.fetch(ctx); err != nil {
		return err
	}
	if c.own.Identity != "" && c.own.Identity != c.server.identity.Name() {
		return fmt.Errorf("the server at %s, which has other keys, is shard %s already", c.own.URL, c.board.Own)
	}
	return c.server.lease.Check(ctx)
}

// next does what comes next, and tells the owner how the board stands then.
func (c *courier) next(ctx context.Context) error {
	do, posts := c.follow, false
	select {
	case <-ctx.Done():
		return ctx.Err()
	case p := <-c.server.shard.posts:
		do, posts = func(ctx context.Context) error { return c.post(ctx, p) }, true
	case do := <-c.server.shard.errands:
		do(c)
	case <-c.store.Rings:
	case <-time.After(time.Second):
	}
	err := errand(ctx, do)
	if err != nil {
		c.board.Posted = 0
	}
	c.deliver(ctx, posts)
	return err
}

func (c *courier) post(ctx context.Context, p shards.Post) error {
	data, err := p.Encode()
	if err != nil { // a stop must get through all the same
		c.server.log.Error("the other shards get no counts", "err", err)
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
func (c *courier) follow(ctx context.Context) error {
	last := c.own.Seq
	err := c.fetch(ctx)
	if err == nil && c.own.Seq != last {
		return errors.New("another server has posted in its name")
	}
	return err
}

// fetch reads the board to its end.
func (c *courier) fetch(ctx context.Context) error {
	for len(c.board.Present()) < shards.MaxShards {
		p, err := c.store.After(ctx, c.read)
		if errors.Is(err, store.ErrNotFound) {
			return nil
		}
		if err != nil {
			return err
		}
		c.take(p)
	}
	return fmt.Errorf("there are more than %d shards", shards.MaxShards)
}

func (c *courier) take(p store.Posted) {
	c.read = p.Seq
	name, err := shards.ParseName(p.Shard)
	if err != nil {
		return // no server has that name
	}
	e := shards.Entry{Shard: name, Seq: p.Seq, Seen: c.server.clock.now()}
	if e.Post, err = shards.Decode(p.Data); err != nil {
		e.Unreadable = wire.Line(err.Error(), shards.MaxReason)
	}
	if name == c.board.Own {
		c.own = e
		return
	}
	c.board = c.board.With(e)
}

// deliver hands the board over; posted says that the owner's post is off the courier's hands.
func (c *courier) deliver(ctx context.Context, posted bool) {
	board := c.board
	c.server.shard.board.Store(&board)
	c.server.followBrake(ctx, board.Others)
	_ = c.server.hand(ctx, func(o *owner) { o.beside(board, posted) }) // else the server ends
}

// forget marks a shard as gone, unless it has posted meanwhile. What it found bad stays so.
func (c *courier) forget(ctx context.Context, e shards.Entry) error {
	data, err := shards.Post{Gone: true, Bad: e.Bad, Withdrawn: e.Withdrawn}.Encode()
	if err == nil {
		_, err = c.store.Replace(ctx, string(e.Shard), e.Seq, data)
	}
	return err
}
