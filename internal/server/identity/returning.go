package identity

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// renew issues new credentials. It first readmits a host that timed out, or that a restore has lost.
func (s *Manager) renew(ctx context.Context, req wire.RenewRequest, remote net.Addr) (wire.RenewReply, error) {
	if err := s.desk.Prove(req, time.Now()); err != nil {
		return wire.RenewReply{}, err
	}
	record := s.openRecord(req)
	unlearned := s.restoreRevocations(ctx, record)
	if err := s.considerReturn(ctx, req, record, edge.HostOf(remote.String())); err != nil {
		return wire.RenewReply{}, err
	}
	reply, err := s.desk.Reissue(ctx, req, time.Now())
	switch {
	case err != nil:
	case unlearned != nil: // the host keeps its old record, and shows it again
		s.log.Warn("cannot check the revocations in the host's enrollment record", "host", req.Host, "err", unlearned)
	default:
		reply.Enrollment = s.enrollmentOf(ctx, req.Host)
	}
	return reply, err
}

// considerReturn readmits a host that is not enrolled, or lists it for an operator and refuses it.
// It does nothing for an enrolled or revoked host, nor for a key that is not the host's.
func (s *Manager) considerReturn(ctx context.Context, req wire.RenewRequest, record *wire.EnrollmentRecord, address string) error {
	reg, err := s.store.Host(ctx, req.Host)
	lost := errors.Is(err, store.ErrNotFound)
	h := enrol.UnknownHost{Registration: reg, Proof: enrol.ProofKey, Address: address}
	switch {
	case lost && record == nil:
		s.noteUnproven(req, address)
		return nil
	case lost:
		h.Registration = enrol.FromRecord(*record)
	case err != nil:
		return fmt.Errorf("renew jwt: %w", err)
	case !reg.MayReturn() || reg.NKey != req.NKey:
		return nil
	}
	tokenRevoked, err := s.tokenRevoked(ctx, h.Registration)
	switch {
	case err != nil:
		return fmt.Errorf("renew jwt: %w", err)
	case !lost && !reg.TimedOut() && tokenRevoked: // an operator's revocation also revoked the token
		h.Cause = api.UnknownRevoked
	case !lost && !reg.TimedOut():
		h.Cause = api.UnknownRemoved
	case req.Revoked:
		h.Cause = api.UnknownRevoked
	case lost && s.clock.Wall().Sub(record.Issued) > enrol.RecordLife:
		h.Cause = api.UnknownRecordExpired
	case tokenRevoked:
		h.Cause = api.UnknownTokenRevoked
	default:
		how := "had timed out"
		if lost {
			how = "was not in the store, and showed its enrollment record"
		}
		return s.auditor.Act(ctx, audit.HostActor(string(req.Host)), "host.return", string(req.Host), func() (string, error) {
			back, err := s.readmit(ctx, h.Registration)
			return fmt.Sprintf("%s %s; from %s, %s", back.Name, how, address, grants(back)), err
		})
	}
	s.unknown.Note(h, s.clock.Now())
	code := reason.IdentityInvalid
	if req.Revoked { // the agent keeps its mark
		code = reason.IdentityRevoked
	}
	return refusal.New(code, fmt.Sprintf(`an administrator can run "afloat host admit %s"`, req.Host), "host %s is not enrolled (%s)", req.Host, h.Cause)
}

func grants(r enrol.Registration) string {
	if len(r.Labels) == 0 {
		return fmt.Sprintf("mode %s, no labels", r.Mode)
	}
	return fmt.Sprintf("mode %s, labels %s", r.Mode, r.Labels)
}

// noteUnproven lists a client that names an unknown host and proves nothing, as an older agent with
// expired credentials does. Anyone can do that, so it counts only for some time after a restore.
func (s *Manager) noteUnproven(req wire.RenewRequest, address string) {
	h := enrol.UnknownHost{Registration: enrol.Registration{Host: req.Host, NKey: req.NKey}, Cause: api.UnknownUnverified, Address: address}
	restored := !s.lastRestore.At.IsZero() && s.clock.Wall().Sub(s.lastRestore.At) < enrol.RecordLife
	if restored || s.unknown.Has(req.Host) {
		s.unknown.Note(h, s.clock.Now())
	}
}

// tokenRevoked reports whether the host's join token was revoked. A restore that revokes
// credentials also covers the tokens that its backup lacks.
func (s *Manager) tokenRevoked(ctx context.Context, reg enrol.Registration) (bool, error) {
	if reg.Joined.Before(s.lastRestore.CredentialsRevoked) {
		return true, nil
	}
	if reg.Token == "" {
		return false, nil
	}
	t, err := s.store.Token(ctx, reg.Token)
	if errors.Is(err, store.ErrNotFound) {
		return false, nil
	}
	return t.Revoked, err
}

// readmit enrolls a host that is removed or unknown, unless it has been revoked meanwhile. An enrolled one stays as it is.
func (s *Manager) readmit(ctx context.Context, want enrol.Registration) (reg enrol.Registration, err error) {
	s.sweeping.Lock() // a sweep would remove or purge the host before it has connected
	defer s.sweeping.Unlock()
	ctx = context.WithoutCancel(ctx)
	want = s.uses.Readmit(want)
	if _, err = s.store.AddHost(ctx, want); err == nil {
		err = s.ChangeHost(ctx, want.Host, func(r *enrol.Registration) {
			if r.MayReturn() && r.NKey == want.NKey {
				*r = want
			}
			reg = *r
		})
	}
	if err != nil {
		return want, err
	}
	s.unknown.Drop(reg.Host)
	if !reg.Revoked.IsZero() {
		return reg, refusal.New(reason.IdentityRevoked, "", "host %s was revoked", reg.Host)
	}
	s.readmitted = true
	return reg, s.loop.Edit(ctx, func(f *loop.Editor) {
		f.Roster.NoteSeen(f.Hosts.Host(reg.Host), s.clock.Now())
		f.Roster.Nudge(reg.Host)
	})
}

// restoreHistory is what the server remembers of restores. It is stored under restoreHistoryName.
type restoreHistory struct {
	// At is the time of the last restore, and CredentialsRevoked that of the last one with --revoke-credentials.
	At                 time.Time `json:"at,omitzero"`
	CredentialsRevoked time.Time `json:"credentials_revoked,omitzero"`
}

const restoreHistoryName = "restores"

// LoadRestoreHistory reads the history, and adds the restore that precedes this start, if any.
func (s *Manager) LoadRestoreHistory(ctx context.Context, mark statedir.Restore) error {
	data, err := s.store.Kept(ctx, restoreHistoryName)
	if err == nil && len(data) > 0 {
		err = json.Unmarshal(data, &s.lastRestore)
	}
	if err != nil {
		return fmt.Errorf("read the times of earlier restores: %w", err)
	}
	if mark.At.IsZero() {
		return nil
	}
	s.lastRestore.At = mark.At
	if mark.RevokeCredentials {
		s.lastRestore.CredentialsRevoked = mark.At
	}
	if data, err = json.Marshal(s.lastRestore); err != nil {
		return err
	}
	return s.store.Keep(ctx, restoreHistoryName, data)
}
