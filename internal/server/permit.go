package server

import (
	"crypto/ed25519"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	// permitTTL is how long a host may go on starting new work without a fresh
	// permit: the longest that a halt takes to reach a host that hears nothing.
	permitTTL = time.Minute
	// permitPeriod is how long one signature is given out.
	permitPeriod = 15 * time.Second
)

// permits signs each rollout's permit once per period, not per host.
type permits struct {
	seq    uint64
	issued map[string]issued
}

type issued struct {
	signed wire.Signed
	at     time.Time
	key    ed25519.PrivateKey
}

// permit returns the rollout's permit of this period.
func (o *owner) permit(rollout string, now time.Time) (*wire.Signed, error) {
	key := o.orderKey()
	if p, ok := o.permits.issued[rollout]; ok && now.Sub(p.at) < permitPeriod && p.key.Equal(key) {
		return &p.signed, nil
	}
	o.permits.seq++
	signed, err := wire.Sign(key, wire.ContextPermit, wire.Permit{
		Version: wire.Version, Rollout: rollout, Epoch: o.epoch, Seq: o.permits.seq, TTL: permitTTL,
	})
	if err != nil {
		return nil, err
	}
	o.permits.issued[rollout] = issued{signed: signed, at: now, key: key}
	return &signed, nil
}

// Permitted reports whether a host may start what a rollout has ordered.
func (o *owner) Permitted(rollout string, id fleet.HostID) bool {
	return rollout != "" && o.hosts.SharedSince(id).IsZero() && o.held == "" && o.server.Stopped() == nil && o.state.PermitsHost(rollout, id)
}
