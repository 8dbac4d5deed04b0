package identity

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// Each host keeps a signed record of its registration, and shows it when it renews its credentials.
// Orders name the current record by its digest, and an agent with another one renews. So a
// restored server sees each record that it did not issue itself before it replaces that record.

// recordWait is how long a join or renewal waits for the event loop. Neither depends on it.
const recordWait = 5 * time.Second

// enrollmentOf returns a host's current record, or nil. The agent asks again after its next orders.
func (s *Manager) enrollmentOf(ctx context.Context, id fleet.HostID) *wire.Enrollment {
	ctx, cancel := context.WithTimeout(ctx, recordWait)
	defer cancel()
	var record wire.EnrollmentRecord
	digest, err := loop.Change(ctx, s.loop, func(f *loop.Editor) (string, error) {
		h := f.Hosts.Host(id)
		if h == nil || !h.Enrolled() {
			return "", errors.New("the host is not enrolled")
		}
		record = h.Registration().Record(s.clock.Wall().UTC())
		record.Revocations = f.Roster.Revocations(id)
		return f.Roster.RecordDigest(h, s.keys.Keys().Newest().OrderKey), nil
	})
	var signed wire.Signed
	if err == nil {
		signed, err = wire.Sign(s.keys.OrdersKey(), wire.ContextEnrollment, record)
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
func (s *Manager) openRecord(req wire.RenewRequest) *wire.EnrollmentRecord {
	if req.Enrollment == nil {
		return nil
	}
	for _, keys := range s.keys.Keys().Active() { // a retired key may have been stolen
		r, err := wire.OpenEnrollment(keys.OrderKey, *req.Enrollment)
		if err == nil && r.Host == req.Host && r.NKey == req.NKey {
			return &r
		}
	}
	return nil
}

// restoreRevocations repeats the revocations in a record that the server has lost.
func (s *Manager) restoreRevocations(ctx context.Context, record *wire.EnrollmentRecord) error {
	if record == nil || len(record.Revocations) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recordWait)
	defer cancel()
	lost, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) ([]wire.Revocation, error) {
		return slices.DeleteFunc(slices.Clone(record.Revocations), func(r wire.Revocation) bool {
			if h := f.Hosts.Host(r.Host); h != nil {
				lacksKey := h.Registration().NKey == "" && r.NKey != "" // a restore has revoked it by its ID alone
				return h.Registration().RevokedForGood() && !lacksKey
			}
			return s.clock.Wall().Sub(r.At) > KeepRemoved // it was purged
		}), nil
	})
	if err != nil || len(lost) == 0 {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	for _, r := range lost {
		err = s.auditor.Act(ctx, audit.ServerActor(), "host.revoke", string(r.Host), func() (string, error) {
			why := fmt.Sprintf("the server had lost this revocation, and learned it from the enrollment record of host %s", record.Host)
			_, _, err := s.revokeForGood(ctx, enrol.Registration{Host: r.Host, NKey: r.NKey, Name: string(r.Host)}, enrol.ByOperator)
			if err == nil {
				err = s.ChangeHost(ctx, r.Host, func(reg *enrol.Registration) { reg.NKey = cmp.Or(reg.NKey, r.NKey) })
			}
			return why, err
		})
		if err != nil {
			break
		}
	}
	return errors.Join(err, s.shutOut(ctx))
}
