package client

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/nats-io/nkeys"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	renewRetryMin = 10 * time.Second
	renewRetryMax = time.Hour
)

// renewLoop gets a new JWT when two thirds of the present one's life are over,
// or when the server turns the present one down.
func (l *Link) renewLoop(ctx context.Context) {
	pause := renewRetryMin
	for {
		if wait.For(ctx, l.refused, renewAt(l.identity(), time.Now())); ctx.Err() != nil {
			return
		}
		err := l.renew(ctx)
		if err == nil {
			pause = renewRetryMin
			continue
		}
		if ctx.Err() == nil {
			l.log.Warn("cannot renew the host's credentials; retrying", "err", err, "again", pause)
		}
		if wait.Sleep(ctx, pause) != nil {
			return
		}
		pause = min(2*pause, renewRetryMax)
	}
}

// renewAt is how long to wait from now.
func renewAt(id Identity, now time.Time) time.Duration {
	life := id.Expires.Sub(id.Issued)
	if life <= 0 { // this host's clock is far off: the server will say when it is time
		return renewRetryMax
	}
	return max(0, id.Issued.Add(life*2/3).Sub(now))
}

// prove proves with the host's key that it is still the host.
func (l *Link) prove(ctx context.Context) (reply wire.RenewReply, err error) {
	id := l.identity()
	pair, err := nkeys.FromSeed([]byte(id.Seed))
	if err != nil {
		return reply, err
	}
	public, err := pair.PublicKey()
	if err != nil {
		return reply, err
	}
	var nonce wire.Nonce
	if err := l.web.exchange(ctx, http.MethodGet, wire.PathNonce, nil, &nonce); err != nil {
		return reply, err
	}
	skew := skewText(time.Since(nonce.Now))
	sig, err := pair.Sign(wire.RenewBytes(id.Host, public, nonce.Nonce))
	if err != nil {
		return reply, err
	}
	req := wire.RenewRequest{Version: wire.Version, Host: id.Host, NKey: public, Nonce: nonce.Nonce, Sig: sig, Revoked: id.Revoked(l.o.State)}
	if id.Enrollment.Digest != "" {
		req.Enrollment = &id.Enrollment.Record
	}
	err = l.web.post(ctx, wire.PathRenew, req, &reply)
	l.noteStanding(err)
	l.contact.proved(err)
	switch {
	case err != nil && skew != "":
		return reply, fmt.Errorf("%w (%s)", err, skew)
	case err != nil:
		return reply, err
	case reply.Version != wire.Version || reply.JWT == "":
		return reply, fmt.Errorf("the server's reply is incomplete")
	}
	return reply, nil
}

// renew gets a new JWT, and keeps it.
func (l *Link) renew(ctx context.Context) error {
	reply, err := l.prove(ctx)
	if err != nil {
		return fmt.Errorf("renew credentials: %w", err)
	}
	l.storing.Lock()
	defer l.storing.Unlock()
	id := l.identity()
	id.JWT, id.Issued, id.Expires = reply.JWT, time.Now().UTC(), reply.Expires
	if reply.Enrollment != nil {
		id.Enrollment = *reply.Enrollment
	}
	if err := id.Store(l.o.State); err != nil {
		return fmt.Errorf("renew credentials: %w", err)
	}
	l.mu.Lock()
	l.id = id
	l.mu.Unlock()
	l.log.Info("renewed the host's credentials", "expires", id.Expires)
	return nil
}
