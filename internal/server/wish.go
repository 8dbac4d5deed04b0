package server

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// wish is an operator's command on its way: the owner decides on it when nothing
// else is being stored, and answers once the store has it.
type wish struct {
	ctx     context.Context // of the operator, who may have given up
	command state.Command
	answer  chan<- loop.Result[string] // takes the rollout's id without anybody waiting
}

// wish carries out a command and returns the rollout's id. It is refused while
// the store takes no decisions.
func (s *Server) wish(ctx context.Context, c state.Command) (string, error) {
	answer := make(chan loop.Result[string], 1)
	err := tell(ctx, s, func(o *owner) {
		if o.held != "" {
			answer <- loop.Result[string]{Err: errors.New("all rollouts are held: " + o.held)}
			return
		}
		o.wishes = append(o.wishes, &wish{ctx, c, answer})
	})
	if err != nil {
		return "", err
	}
	return loop.Await(ctx, s.Reader, answer)
}

// fulfil turns the oldest wish that is possible into a record, which is empty if
// there is none.
func (o *owner) fulfil(now time.Time) state.Record {
	ready := func(w *wish) bool { return !command.AwaitsShards(o.view.Inventory, w.command.Parsed, now) }
	for i := slices.IndexFunc(o.wishes, ready); i >= 0; i = slices.IndexFunc(o.wishes, ready) {
		w := o.wishes[i]
		o.wishes = slices.Delete(o.wishes, i, i+1)
		if o.turnsDown(w) {
			continue
		}
		w.command.Alone, w.command.Legacy = o.server.cfg.Alone, scope.HasLegacyRights(w.ctx)
		if w.command.Verb == state.Start && o.needsCopy() {
			o.beginAside(w, now)
			break
		}
		if r, err := o.commandRecord(w.command, now); o.accept(w, err) {
			return r
		}
	}
	return state.Record{}
}

// turnsDown ends a wish whose operator has given up, or that the emergency stop forbids. It reports whether it did.
func (o *owner) turnsDown(w *wish) bool {
	if w.ctx.Err() != nil {
		return true
	}
	if err := refusal.IfStopped(o.server.brake.Stopped()); err != nil && w.command.Verb == state.Start {
		w.answer <- loop.Result[string]{Err: err}
		return true
	}
	return false
}

// accept reports whether the record of a wish is to be stored. Otherwise it answers with the engine's refusal.
func (o *owner) accept(w *wish, refused error) bool {
	if refused != nil {
		w.answer <- loop.Result[string]{Err: refusal.From(refused)}
		return false
	}
	o.granted = w
	o.state.Expect(w.command)
	return true
}

// grant answers the wish that was stored, if it was one.
func (o *owner) grant(r state.Record) {
	if o.granted != nil {
		id := r.Command.Rollout
		if a := r.Command.Acceptance; a != nil {
			id = a.ID
		}
		answer := loop.Result[string]{Value: id}
		if opened := r.Command.Opens; opened != nil && !opened.Done {
			answer.Err = refusal.From(command.Deferred(*opened))
		}
		if r.Command.Verb == state.Block && id != "" {
			answer.Err = refusal.From(command.TooLate(*r.Command))
		}
		o.granted.answer <- answer
		o.granted = nil
	}
}

// deny answers all wishes while nothing is decided. What became of one that was
// being stored is not known then: the log will tell.
func (o *owner) deny() {
	o.dropAside()
	if o.granted != nil {
		o.wishes = append(o.wishes, o.granted)
	}
	for _, w := range o.wishes {
		w.answer <- loop.Result[string]{Err: errors.New("all rollouts are held: " + o.held)}
	}
	o.wishes, o.granted = nil, nil
}
