package server

import (
	"context"
	"errors"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// in reports whether a host, which may be nil or revoked, is in a scope.
func (h *host) in(sc scope.Scope) bool {
	if h == nil {
		return false
	}
	return !sc.Limited() || h.status != nil && sc.Has(h.status.Labels)
}

// hostsIn returns those of the hosts that are in a scope. It does not change ids.
func (o *owner) hostsIn(sc scope.Scope, ids []fleet.HostID) []fleet.HostID {
	if !sc.Limited() {
		return ids
	}
	return slices.DeleteFunc(slices.Clone(ids), func(id fleet.HostID) bool { return !o.hosts[id].in(sc) })
}

// rolloutIn returns a rollout, or nil if it is unknown or could select a host outside the scope.
func (o *owner) rolloutIn(sc scope.Scope, id string) *rollout.Rollout {
	if r := o.state.Rollout(id); r != nil && sc.Covers(r.Policy.Select) {
		return r
	}
	return nil
}

// limitStatus replaces the counts of the whole fleet with those of a scope.
func (s *Server) limitStatus(ctx context.Context, v *api.Status) error {
	v.Hosts, v.Connected, v.Beats = 0, 0, 0
	v.Servers, v.Shards = slices.Clone(v.Servers), slices.Clone(v.Shards)
	for i := range v.Servers {
		v.Servers[i].Connected = 0
	}
	for i := range v.Shards {
		v.Shards[i].Hosts = 0
	}
	now := s.clock.Now()
	return s.walk(ctx, func(o *owner, h *host) {
		v.Hosts++
		if !h.reg.Agentless() && !h.told.IsZero() && !o.offline(h, now) {
			v.Connected++
		}
	})
}

// Redact returns a response without the names and IDs of the hosts outside the context's scope.
func Redact[T any](ctx context.Context, s *Server, response T) (none T, _ error) {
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
func (s *Server) hiddenAmong(ctx context.Context, sc scope.Scope, words scope.Words) (scope.Hidden, error) {
	hidden, own := scope.Hidden{IDs: scope.Words{}, Names: scope.Words{}}, scope.Words{}
	err := s.walkRegistered(ctx, func(h *host) {
		if id := string(h.reg.Host); words[id] && !h.in(sc) {
			hidden.IDs[id] = true
		}
		for _, word := range scope.WordsOfName(h.reg.Name) {
			switch {
			case !words[word]:
			case h.in(sc):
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
func (s *Server) RedactRefusal(ctx context.Context, err error) error {
	refused, ok := errors.AsType[*RefusedError](err)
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

// PrivateMetrics reports whether /metrics requires an API key.
func (s *Server) PrivateMetrics() bool { return s.cfg.PrivateMetrics }
