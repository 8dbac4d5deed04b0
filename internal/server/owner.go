package server

import (
	"context"
	"log/slog"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/measure"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/store"
)

// owner is the event loop: the one goroutine that decides and writes. Nothing else touches its fields.
type owner struct {
	server *Server
	store  *store.Store
	log    *slog.Logger
	epoch  uint64

	// What is known. state follows from the history and nothing else.
	state   *state.State
	history store.History
	view    *index.View
	hosts   *contact.Roster
	shelf   *catalog.Shelf
	meter   measure.Meter

	// What waits for the loop. editor is what the subsystems' functions get.
	work    <-chan func()
	planned <-chan loop.Planned
	editor  *loop.Editor
	readers []loop.Planned // wait for the index
	wishes  []*wish        // not decided yet, oldest first
	granted *wish          // the one that is being stored
	copies  []copying
	// dirty is set if something has changed on which a decision may rest.
	dirty bool
	// These count the steps of an update of the index, for decisions and for readers. preparing is set while another is due.
	indexSteps, readerSteps int
	preparing               bool
	// sweeping is set while the history has more hosts to visit.
	sweeping bool
	// moves counts what was heard or decided, for those who follow rollouts.
	moves uint64

	// Deciding. restored is when the state was restored from a backup, until its policies are suspended.
	scheduler command.Scheduler
	// schedulerRests is until when the scheduler makes no attempt, after one on a copy that came to nothing.
	schedulerRests time.Time
	aside          *aside // nil unless a decision is being made on a copy
	// inPlace is the size of the largest fleet for which no decision needs a copy.
	inPlace   int
	restored  time.Time
	overtaken overtaken
	posting   posting
	// looked is when the loop last looked at the clock, and calendar what the wall clock showed.
	looked   time.Time
	calendar plan.Calendar

	// Storing. busy is set from requested until answers gets the store's answer.
	busy      bool
	requested time.Time
	answers   chan func() error
	pending   []decided // applied and not audited yet
	// held is why nothing is decided now, or "", and failing since when the store takes nothing.
	held    string
	failing time.Time
	// saved is the sequence of the newest snapshot, whole that of the newest one
	// that is known to be, every how many events lie between two.
	saved, whole, every uint64
	changes             int // of hosts, since the newest

	// Sending.
	permits  permits
	upcoming index.Upcoming
	fallback *fallbackBlocks // nil until a host asks

	// checkRecord is nil except in a simulated server, and afterEvent except in a benchmark.
	checkRecord RecordCheck
	afterEvent  func()
}

const (
	// tickEvery is how often the loop looks at the clock.
	tickEvery = time.Second
	// settleFor lets more reports come in before a turn decides on all of them.
	settleFor = 20 * time.Millisecond
	// overslept is a gap between two looks at the clock after which the
	// process was stopped, not idle.
	overslept = 15 * tickEvery
)

// run is the event loop. It returns nil when ctx ends, and an error when it may not go on.
func (o *owner) run(ctx context.Context) error {
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	soon := time.NewTimer(0)
	defer soon.Stop()
	waiting := true // soon is running
	ready := make(chan struct{})
	close(ready)
	defer o.rest()
	for {
		if o.afterEvent != nil {
			o.afterEvent()
		}
		if o.dirty && !waiting {
			soon.Reset(settleFor)
			waiting = true
		}
		var nextStep, nextSweep <-chan struct{}
		if o.preparing {
			nextStep = ready
		}
		if o.sweeping {
			nextSweep = ready
		}
		select {
		case <-ctx.Done():
			return nil
		case do := <-o.work:
			do()
			if o.dirty {
				o.moves++
			}
			if len(o.wishes) == 0 || o.busy {
				continue
			}
		case q := <-o.planned:
			o.readers = append(o.readers, q)
			o.serveReaders()
			continue
		case answer := <-o.answers:
			o.moves++
			if err := o.holdDeciding(answer(), o.server.clock.Now()); err != nil {
				return err
			}
			if o.held != "" {
				continue // the next tick asks again
			}
		case <-nextStep:
			o.preparing = false
		case <-nextSweep:
			o.sweep()
			continue
		case <-soon.C:
			waiting = false
		case <-tick.C:
		}
		o.serveReaders() // first, because the turn may admit hosts, and they would wait again
		o.dirty = false
		if err := o.turn(ctx, o.server.clock.Now()); err != nil {
			return err
		}
	}
}

// sweep shows the history some more hosts. It keeps the time of the last turn, because only a turn notices a stall.
func (o *owner) sweep() { o.sweeping = o.server.Reports.SweepStep(o.fleetAt(o.looked)) }

// rest waits for what the store was asked: its time is bounded.
func (o *owner) rest() {
	if o.busy {
		<-o.answers
	}
}

// ask runs fn in the event loop and returns what it returned.
func ask[T any](ctx context.Context, s *Server, fn func(*owner) (T, error)) (T, error) {
	return loop.Change(ctx, s.loop, func(*loop.Editor) (T, error) { return fn(s.owner) })
}

// tell is ask without a result.
func tell(ctx context.Context, s *Server, fn func(*owner)) error {
	return s.loop.Edit(ctx, func(*loop.Editor) { fn(s.owner) })
}

// Wake implements contact.Loop.
func (o *owner) Wake() { o.dirty = true }

// LastTurn implements contact.Loop.
func (o *owner) LastTurn() time.Time { return o.looked }

// Held implements loop.Server.
func (o *owner) Held() string { return o.held }

// Moves implements loop.Server.
func (o *owner) Moves() uint64 { return o.moves }
