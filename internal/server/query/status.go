package query

import (
	"context"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Status describes the server, without Shortfalls. It fails when the event loop does not answer.
func (s *Service) Status(ctx context.Context) (api.Status, error) {
	v := api.Status{Version: s.version, Epoch: s.lease.Epoch(), CAHash: s.keys.CA().Hash(),
		Connected: s.edge.NATS.Connections()}
	v.Stopped, v.StoppedAt = s.StopNotice()
	v.HTTPS, v.NATS = s.edge.Addresses()
	v.WriteFailures, v.FailedWrites = s.writeFailures()
	s.topology.Describe(&v)
	status, err := loop.Ask(ctx, s.loop, func(f *loop.Fleet) (api.Status, error) {
		v.Hosts, v.Held, v.Shards, v.Beats = len(f.Inventory.ByID), f.Server.Held(), f.Server.Shards(), f.Hosts.Beats()
		return v, nil
	})
	if err == nil && scope.Of(ctx).Limited() {
		err = s.limitStatus(ctx, &status)
	}
	return status, err
}

// limitStatus replaces the counts of the whole fleet with those of a scope.
func (s *Service) limitStatus(ctx context.Context, v *api.Status) error {
	v.Hosts, v.Connected, v.Beats = 0, 0, 0
	v.Servers, v.Shards = slices.Clone(v.Servers), slices.Clone(v.Shards)
	for i := range v.Servers {
		v.Servers[i].Connected = 0
	}
	for i := range v.Shards {
		v.Shards[i].Hosts = 0
	}
	now := s.clock.Now()
	return s.loop.Walk(ctx, func(f *loop.Fleet, h *contact.Host) {
		v.Hosts++
		if !h.Agentless() && h.HasReported() && !h.Offline(now) {
			v.Connected++
		}
	})
}

// writeFailures returns the places to which the server cannot write, and how many writes have failed.
func (s *Service) writeFailures() (failing []api.WriteFailure, total uint64) {
	current, total := s.store.Failures.Current(time.Now())
	for _, f := range current {
		failing = append(failing, api.WriteFailure{Place: f.Place, Error: f.Err.Error()})
	}
	if s.store.CopyFailed() {
		failing = append(failing, api.WriteFailure{Place: "second copy", Error: "a write failed, so the copy is incomplete until the store is reopened"})
	}
	return failing, total
}

// StopNotice returns the emergency stop as text, and when it was set. Both are zero if there is none.
func (s *Service) StopNotice() (text string, at time.Time) {
	if stop := s.brake.Stopped(); stop != nil {
		return stop.String(), stop.At.UTC()
	}
	return "", time.Time{}
}
