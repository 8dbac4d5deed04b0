package identity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Up to release 0.2.0, users of the local socket needed a second operator only to start a rollout. A server
// that comes straight from such a release keeps that rule until it is tightened. The first start decides,
// and stores the answer under socketRightsName, so that it follows the data into backups and clusters.
const (
	socketRightsName = "socket-rights"
	socketLegacy     = "legacy"
	socketTightened  = "tightened"
)

// The versions of log records and snapshots that release 0.3.0 introduced.
const firstTightRecord, firstTightSnapshot = 8, 5

// SocketHasLegacyRights reports whether users of the local socket have the rights of scope.WithLegacyRights.
func (s *Manager) SocketHasLegacyRights() bool { return s.legacySocket.Load() }

// TightenSocket subjects the users of the local socket to today's rules. It cannot be undone.
func (s *Manager) TightenSocket(ctx context.Context, who audit.Actor, why string) error {
	if !s.SocketHasLegacyRights() {
		return nil
	}
	return s.auditor.Act(ctx, who, "access.tighten", "socket-users", func() (string, error) {
		if err := s.store.Keep(ctx, socketRightsName, []byte(socketTightened)); err != nil {
			return "", err
		}
		s.legacySocket.Store(false)
		return why, nil
	})
}

// HasSocketRights reports whether LoadSocketRights has run on a store, as it does in every leader from release 0.3.1 on.
func HasSocketRights(ctx context.Context, st *store.Store) (bool, error) {
	rights, err := st.Kept(ctx, socketRightsName)
	return len(rights) > 0, err
}

// LoadSocketRights reports whether users of the local socket have legacy rights. It must run before this server keeps intents or appends to the rollout log, because
// both look like traces of release 0.3.0.
func LoadSocketRights(ctx context.Context, st *store.Store, dir *statedir.Dir) (legacy bool, _ error) {
	rights, err := st.Kept(ctx, socketRightsName)
	if err != nil {
		return false, err
	}
	if len(rights) == 0 {
		traces, err := findReleaseTraces(ctx, st, dir)
		if err != nil {
			return false, fmt.Errorf("find the release that last ran this server: %w", err)
		}
		rights = []byte(traces.socketRights())
		if err := st.Keep(ctx, socketRightsName, rights); err != nil {
			return false, err
		}
	}
	return string(rights) == socketLegacy, nil
}

// releaseTraces tell whether release 0.3.0 has run a server. No release up to that one stored its number.
type releaseTraces struct {
	// used is set if any release has led with this store.
	used bool
	// tight is set if something was written by 0.3.0 or later.
	tight bool
	// lastLeaderOld is set if the last leader wrote a record or snapshot of 0.2.0 or earlier.
	lastLeaderOld bool
	// sameDirectory is set if the last leader used this state directory. An idle 0.3.0 leaves its only
	// trace there, and neither a backup nor the other servers of a cluster need have it.
	sameDirectory bool
}

// socketRights grants the wider rights only on proof.
func (t releaseTraces) socketRights() string {
	proven := t.sameDirectory || t.lastLeaderOld
	if t.used && !t.tight && proven {
		return socketLegacy
	}
	return socketTightened
}

func findReleaseTraces(ctx context.Context, st *store.Store, dir *statedir.Dir) (releaseTraces, error) {
	restore, err := dir.Restored()
	if err != nil {
		return releaseTraces{}, err
	}
	t := releaseTraces{tight: auditlog.HasKeptIntents(dir.Root), sameDirectory: restore.At.IsZero() && !dir.Has(cluster.NodeFile)}
	if t.tight {
		return t, nil
	}
	// Damage proves nothing here. The event loop repairs or reports it when it loads the state.
	snap, err := st.LoadSnapshot(ctx, math.MaxUint64)
	if err != nil && snap.Seq == 0 {
		return t, err
	}
	var header struct {
		Version int `json:"version"`
	}
	t.used = snap.Seq > 0
	if json.Unmarshal(snap.Data, &header) == nil {
		t.wrote(header.Version >= firstTightSnapshot)
	}
	err = st.Events.Replay(ctx, snap.Seq, t.takeEvent)
	if st.Short || errors.Is(err, store.ErrLost) {
		t.used, t.lastLeaderOld = true, false
		return t, nil
	}
	return t, err
}

func (t *releaseTraces) takeEvent(_ uint64, data []byte) error {
	t.used, t.lastLeaderOld = true, false // each leader begins with an event that has no record
	var e store.Event
	if json.Unmarshal(data, &e) == nil && e.Record != nil {
		t.wrote(e.Record.Version >= firstTightRecord)
	}
	return nil
}

func (t *releaseTraces) wrote(tight bool) { t.tight, t.lastLeaderOld = t.tight || tight, !tight }
