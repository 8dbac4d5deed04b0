package identity

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
)

const (
	// sweepEvery is how often the server looks for hosts that have gone offline.
	sweepEvery = 15 * time.Second
	// KeepRemoved is how long the record of a removed ephemeral host is kept. It revokes the host's
	// credential and enrollment record, and counts as a use of its token, so it must outlast all three.
	KeepRemoved = max(enrol.UserLife, enrol.RecordLife, enrol.MaxTTL) + 24*time.Hour
	// PurgeEvery is how often such records are deleted.
	PurgeEvery = 24 * time.Hour
)

// Run calls SweepHosts until ctx ends.
func (s *Manager) Run(ctx context.Context) {
	for task.Sleep(ctx, sweepEvery) {
		if err := s.SweepHosts(ctx); err != nil && ctx.Err() == nil {
			s.log.Warn("cannot remove offline ephemeral hosts or end pauses; retrying", "err", err)
		}
	}
}

// SweepHosts records which hosts are offline, removes the ephemeral ones whose time is up, and ends pauses.
// The server does this by itself every few seconds of real time.
func (s *Manager) SweepHosts(ctx context.Context) error {
	s.sweeping.Lock()
	defer s.sweeping.Unlock()
	due, resumed, err := s.findDue(ctx)
	if err != nil {
		return err
	}
	if err := s.endPauses(ctx, resumed); err != nil {
		return err
	}
	for _, reg := range due {
		why := fmt.Sprintf("ephemeral host %s was offline for more than %s", reg.Name, humanize.Duration(reg.Ephemeral))
		if err := s.auditor.Act(ctx, audit.ServerActor(), "host.remove", string(reg.Host), func() (string, error) {
			_, err := s.markRevoked(ctx, reg.Host, enrol.ByTimeout)
			return why, err
		}); err != nil {
			return err
		}
	}
	if len(due) > 0 || s.readmitted {
		if err := s.shutOut(ctx); err != nil {
			return err
		}
		s.readmitted = false
	}
	return s.purgeRemoved(ctx)
}

// findDue returns the ephemeral hosts whose time is up, and the hosts whose pause is over. None is due while the fleet has
// permanent hosts and no host is online, because the server itself is then likely to be cut off.
func (s *Manager) findDue(ctx context.Context) (due []enrol.Registration, resumed []fleet.HostID, err error) {
	ids, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) ([]fleet.HostID, error) { return f.Inventory.Hosts(), nil })
	if err != nil {
		return nil, nil, err
	}
	var permanent, online bool
	for part := range slices.Chunk(ids, loop.HostsPerStep) {
		err := s.loop.Edit(ctx, func(f *loop.Editor) {
			now := s.clock.Now()
			for _, id := range part {
				h := f.Hosts.Host(id)
				if h == nil || !h.Enrolled() || h.Agentless() {
					continue
				}
				f.Roster.NoteOffline(h, now)
				if s.pauseIsOver(h.Registration()) {
					resumed = append(resumed, id)
				}
				permanent = permanent || h.Registration().Ephemeral == 0 && h.HasReported()
				online = online || h.SeenSinceLoad() && !h.Offline(now)
				if h.Registration().Ephemeral > 0 && f.Hosts.OfflineFor(h, h.Registration().Ephemeral, now) {
					due = append(due, h.Registration())
				}
			}
		})
		if err != nil {
			return nil, nil, err
		}
	}
	if permanent && !online {
		due = nil
	}
	return due, resumed, nil
}

// purgeRemoved deletes the records of ephemeral hosts that were removed long ago.
func (s *Manager) purgeRemoved(ctx context.Context) error {
	now := s.clock.Now()
	if now.Sub(s.purged) < PurgeEvery {
		return nil
	}
	old, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (old []fleet.HostID, err error) {
		wall := s.clock.Wall()
		for id := range f.Inventory.Departed {
			if wall.Sub(f.Hosts.Host(id).Registration().Revoked) > KeepRemoved && f.State.Decided(id) == nil {
				old = append(old, id)
			}
		}
		return old, nil
	})
	if err != nil {
		return err
	}
	if s.purged = now; len(old) == 0 {
		return nil
	}
	if err := s.store.DeleteHosts(ctx, old); err != nil {
		return err
	}
	return s.loop.Edit(ctx, func(f *loop.Editor) {
		for _, id := range old {
			s.uses.Forget(f.Hosts.Host(id).Registration())
			f.Roster.Purge(id)
		}
	})
}
