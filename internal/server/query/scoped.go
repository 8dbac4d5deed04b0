package query

import (
	"context"
	"errors"

	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// rolloutIn returns a rollout, or nil if it is unknown or could select a host outside the scope.
func rolloutIn(f *loop.Fleet, sc scope.Scope, id string) *rollout.Rollout {
	if r := f.State.Rollout(id); r != nil && sc.Covers(r.Policy.Select) {
		return r
	}
	return nil
}

// Redact returns a response without the names and IDs of the hosts outside the context's scope.
func Redact[T any](ctx context.Context, s *Service, response T) (none T, _ error) {
	sc := scope.Of(ctx)
	if !sc.Limited() {
		return response, nil
	}
	words := scope.WordsIn(response)
	hidden, err := s.hiddenAmong(ctx, sc, words)
	if err != nil {
		return none, err
	}
	return scope.Redact(response, hidden), nil
}

// hiddenAmong returns the words that identify a host outside the scope, and none inside it.
func (s *Service) hiddenAmong(ctx context.Context, sc scope.Scope, words scope.Words) (scope.Hidden, error) {
	hidden, own := scope.Hidden{IDs: scope.Words{}, Names: scope.Words{}}, scope.Words{}
	err := s.loop.WalkRegistered(ctx, func(h *contact.Host) {
		if id := string(h.ID()); words[id] && !h.In(sc) {
			hidden.IDs[id] = true
		}
		for _, word := range scope.WordsOfName(h.Name()) {
			switch {
			case !words[word]:
			case h.In(sc):
				own[word] = true
			default:
				hidden.Names[word] = true
			}
		}
	})
	for word := range own {
		delete(hidden.Names, word)
	}
	return hidden, err
}

// RedactRefusal is Redact for the error of a request. Other errors than refusals name no hosts.
func (s *Service) RedactRefusal(ctx context.Context, err error) error {
	refused, ok := errors.AsType[*problem.RefusedError](err)
	if !ok || !scope.Of(ctx).Limited() {
		return err
	}
	if refused.Code == reason.NotFound { // it repeats the request, and redacting that would confirm a guessed name
		return err
	}
	redacted, err := Redact(ctx, s, *refused)
	if err != nil {
		return err
	}
	if redacted.Code == reason.NoMatchingHosts { // its hint suggests labels from the whole fleet
		redacted.Hint = `run "afloat host list" to see the hosts' labels`
	}
	return &redacted
}
