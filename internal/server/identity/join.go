package identity

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
)

// Join answers a host that redeems a token; remote is where it came from.
func (s *Manager) Join(ctx context.Context, req wire.JoinRequest, remote net.Addr) (wire.JoinReply, error) {
	if s.auditor.Hold() != "" { // no refusal, because the host should try again
		return wire.JoinReply{}, errors.New("the server cannot record a join now, because it cannot write to its store")
	}
	reply, reg, err := s.desk.Join(ctx, req, s.clock.Wall())
	if r, ok := errors.AsType[*problem.RefusedError](err); ok {
		s.recorder.Refused(audit.Entry{Who: audit.StrangerActor(edge.HostOf(remote.String())), What: "host.join",
			Target: "token " + req.TokenID, Reason: r.Reason})
	}
	if err != nil {
		return reply, err
	}
	s.edge.Returned(reg.Host, remote)
	if err := s.admitted(ctx, reg, req.TokenID, remote); err != nil {
		return reply, err
	}
	reply.Enrollment = s.enrollmentOf(ctx, reg.Host)
	return reply, nil
}

// admitted notes a host that has joined. It may join again with the same key, as its
// answer was lost: that is one entry in the audit trail.
func (s *Manager) admitted(ctx context.Context, reg enrol.Registration, token string, remote net.Addr) error {
	err := s.recorder.RecordOrKeep(ctx, audit.Entry{Who: audit.HostActor(string(reg.Host)), What: "host.join", Outcome: audit.Done, Key: "join/" + string(reg.Host),
		Target: "token " + token, Reason: fmt.Sprintf("%s from %s, mode %s", reg.Name, edge.HostOf(remote.String()), reg.Mode)})
	if err != nil {
		return err
	}
	return s.loop.Edit(context.WithoutCancel(ctx), func(f *loop.Editor) { // the host is stored, whether or not it waits
		if f.Hosts.Host(reg.Host) == nil {
			f.Roster.Set(reg)
		}
	})
}

// Nonce is a challenge for Renew.
func (s *Manager) Nonce() wire.Nonce { return s.desk.Nonce(time.Now()) }

// Renew gives a host a fresh JWT.
func (s *Manager) Renew(ctx context.Context, req wire.RenewRequest, remote net.Addr) (wire.RenewReply, error) {
	reply, err := s.renew(ctx, req, remote)
	if r, ok := errors.AsType[*problem.RefusedError](err); ok {
		s.recorder.Refused(audit.Entry{Who: audit.StrangerActor(edge.HostOf(remote.String())), What: "host.renew",
			Target: string(req.Host), Reason: r.Reason})
	}
	if err == nil {
		s.edge.Returned(req.Host, remote)
		reply.Servers = s.topology.ServersFor(func() (fleet.Labels, error) {
			reg, err := s.store.Host(ctx, req.Host)
			return contact.LabelsOf(reg, s.shard), err
		})
	}
	return reply, err
}
