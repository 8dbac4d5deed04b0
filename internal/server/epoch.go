package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// overtaken is what hosts have shown of epochs above this leader's: the store
// lost its tail, or was restored, and they refuse what this leader signs.
type overtaken struct {
	proven uint64 // the highest that this server's own key has signed
	raised time.Time
}

const (
	// raiseEvery bounds how often epochs are raised, whoever proves what.
	raiseEvery = 10 * time.Second
	// saneEpoch is no epoch that a server has come to by itself.
	saneEpoch = 1 << 62
)

// provenEpoch is the epoch that a host proves to have accepted, 0 for none.
func (s *Server) provenEpoch(ctx context.Context, id fleet.HostID, request []byte) uint64 {
	if len(request) == 0 {
		return 0
	}
	var q wire.OrdersRequest
	err := wire.Decode(request, &q)
	if err == nil && q.Accepted == nil {
		return 0
	}
	var d wire.Desired
	if err == nil {
		d, err = s.openOwnOrder(*q.Accepted, id)
	}
	if err == nil && d.Epoch >= saneEpoch {
		err = fmt.Errorf("epoch %d has this server's signature, but no server issued it: the server's key may be stolen", d.Epoch)
	}
	if err != nil {
		s.recorder.Refused(audit.Entry{Who: audit.HostActor(string(id)), What: "host.epoch", Target: string(id), Reason: err.Error()})
		return 0
	}
	return d.Epoch
}

func (o *owner) prove(epoch uint64) {
	if epoch > o.overtaken.proven {
		o.overtaken.proven = epoch
		o.dirty = true
	}
}

// raise begins a higher epoch when a host has proven one, and says whether it did.
// What hosts merely say moves nothing, however many say it: one machine may be many hosts.
func (o *owner) raise(ctx context.Context, now time.Time) bool {
	x := &o.overtaken
	if !x.raised.IsZero() && now.Sub(x.raised) < raiseEvery {
		return false
	}
	to := x.proven
	if to <= o.epoch {
		return false
	}
	lease := o.server.lease
	o.request(ctx, func(ctx context.Context) func() error {
		ctx, cancel := context.WithTimeout(ctx, store.RequestLimit)
		defer cancel()
		epoch, err := lease.Raise(ctx, to)
		return func() error { return o.raised(epoch, to, now, err) }
	}, func() {})
	return true
}

// raised notes the epoch that the store gave; it begins with its entry in the log.
func (o *owner) raised(epoch, to uint64, now time.Time, err error) error {
	if errors.Is(err, store.ErrConflict) {
		return fmt.Errorf("%w: %w", store.ErrLaterEpoch, err)
	}
	if err != nil {
		o.held = "the store cannot start an epoch (leader term) newer than the hosts have seen: " + err.Error()
		o.log.Warn("cannot start a new epoch; retrying", "to", to, "err", err)
		return nil // the next tick tries again
	}
	o.log.Warn("hosts have seen a newer epoch than the store, as happens after a restore; started a new epoch", "seen", to, "epoch", epoch)
	o.overtaken.raised = now
	o.history.Epoch = epoch
	return nil
}
