package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// Each host keeps a signed record of its registration, and shows it when it renews its credentials.
// Orders name the current record by its digest, and an agent with another one renews. So a
// restored server sees each record that it did not issue itself before it replaces that record.

const (
	// revocationKeepers is about how many hosts keep the newest revocations in their records.
	revocationKeepers = 32
	// recordWait is how long a join or renewal waits for the event loop. Neither depends on it.
	recordWait = 5 * time.Second
)

// revocations are the newest ones by operators, and their digest.
type revocations struct {
	list   []wire.Revocation
	digest string
}

// revocationsFor returns what a host keeps. Whoever changes a revocation resets o.revocations.
func (o *owner) revocationsFor(id fleet.HostID) revocations {
	if float64(plan.Order("revocations", id))/math.MaxUint64 > revocationKeepers/float64(len(o.view.ByID)) {
		return revocations{}
	}
	if o.revocations != nil {
		return *o.revocations
	}
	var list []wire.Revocation
	for revoked := range o.view.Revoked {
		if h := o.hosts[revoked]; h != nil && h.reg.RevokedBy == enrol.ByOperator && !h.reg.Agentless() {
			list = append(list, wire.Revocation{Host: revoked, NKey: h.reg.NKey, At: h.reg.Revoked})
		}
	}
	slices.SortFunc(list, func(a, b wire.Revocation) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Host, b.Host)) })
	list = slices.Clone(list[:min(len(list), wire.MaxRevocations)])
	var ids []byte
	for _, r := range list {
		ids = fmt.Appendln(ids, r.Host)
		if r.NKey == "" { // a host whose record has the key must show it
			ids = append(ids, '?')
		}
	}
	o.revocations = &revocations{list: list}
	if len(list) > 0 {
		o.revocations.digest = fmt.Sprintf("%x", sha256.Sum256(ids))
	}
	return *o.revocations
}

// recordDigest covers all that can change in a host's record, and the key that signs it.
func (o *owner) recordDigest(h *host) string {
	key, r := o.server.identity.Keys().Newest().OrderKey, &h.reg
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %q %q %s %s %d %s", []byte(key), r.Name, r.Labels.String(), r.Mode, r.Token, r.Ephemeral, o.revocationsFor(r.Host).digest))
	return fmt.Sprintf("%x", sum[:12])
}

// enrollmentOf returns a host's current record, or nil. The agent asks again after its next orders.
func (s *Server) enrollmentOf(ctx context.Context, id fleet.HostID) *wire.Enrollment {
	ctx, cancel := context.WithTimeout(ctx, recordWait)
	defer cancel()
	var record wire.EnrollmentRecord
	digest, err := ask(ctx, s, func(o *owner) (string, error) {
		h := o.hosts[id]
		if h == nil || !h.reg.Revoked.IsZero() {
			return "", errors.New("the host is not enrolled")
		}
		record = h.reg.Record(s.clock.Wall().UTC())
		record.Revocations = o.revocationsFor(id).list
		return o.recordDigest(h), nil
	})
	var signed wire.Signed
	if err == nil {
		signed, err = wire.Sign(s.identity.OrdersKey(), wire.ContextEnrollment, record)
	}
	if err == nil && len(signed.Payload) > wire.MaxMessage/2 {
		err = fmt.Errorf("it has %d bytes (limit: %d); remove some of the host's labels", len(signed.Payload), wire.MaxMessage/2)
	}
	if err != nil {
		s.log.Warn("cannot issue the host's enrollment record", "host", id, "err", err)
		return nil
	}
	return &wire.Enrollment{Digest: digest, Record: signed}
}

// openRecord returns the record of a renewal, or nil unless this server has signed it for that host and key.
func (s *Server) openRecord(req wire.RenewRequest) *wire.EnrollmentRecord {
	if req.Enrollment == nil {
		return nil
	}
	for _, keys := range s.identity.Keys().Active() { // a retired key may have been stolen
		r, err := wire.OpenEnrollment(keys.OrderKey, *req.Enrollment)
		if err == nil && r.Host == req.Host && r.NKey == req.NKey {
			return &r
		}
	}
	return nil
}

// restoreRevocations repeats the revocations in a record that the server has lost.
func (s *Server) restoreRevocations(ctx context.Context, record *wire.EnrollmentRecord) error {
	if record == nil || len(record.Revocations) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recordWait)
	defer cancel()
	lost, err := ask(ctx, s, func(o *owner) ([]wire.Revocation, error) {
		return slices.DeleteFunc(slices.Clone(record.Revocations), func(r wire.Revocation) bool {
			if h := o.hosts[r.Host]; h != nil {
				lacksKey := h.reg.NKey == "" && r.NKey != "" // a restore has revoked it by its ID alone
				return h.reg.RevokedForGood() && !lacksKey
			}
			return s.clock.Wall().Sub(r.At) > keepRemoved // it was purged
		}), nil
	})
	if err != nil || len(lost) == 0 {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	for _, r := range lost {
		err = s.act(ctx, audit.ServerActor(), "host.revoke", string(r.Host), func() (string, error) {
			why := fmt.Sprintf("the server had lost this revocation, and learned it from the enrollment record of host %s", record.Host)
			_, _, err := s.revokeForGood(ctx, enrol.Registration{Host: r.Host, NKey: r.NKey, Name: string(r.Host)}, enrol.ByOperator)
			if err == nil {
				err = s.changeHost(ctx, r.Host, func(reg *enrol.Registration) { reg.NKey = cmp.Or(reg.NKey, r.NKey) })
			}
			return why, err
		})
		if err != nil {
			break
		}
	}
	return errors.Join(err, s.shutOut(ctx))
}
