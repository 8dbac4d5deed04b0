package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/contact"
)

// onReport takes a Report and acknowledges it once the owner has it.
func (s *Server) onReport(ctx context.Context, id fleet.HostID, m *nats.Msg) {
	r, err := wire.DecodeReport(m.Data)
	if err == nil && r.Host != id {
		err = fmt.Errorf("the report names a different host, %s", r.Host)
	}
	if err != nil {
		s.recorder.Refused(audit.Entry{Who: audit.HostActor(string(id)), What: "host.report", Target: string(id), Reason: err.Error()})
		return
	}
	r.Protocol = wire.Speaks(m.Header.Get(wire.HeaderProtocol))
	contact.Strings(&r)
	now := s.clock.Now()
	refusals := s.newRefusals(id, r.Refusals, now)
	_, err = ask(ctx, s, func(o *owner) (struct{}, error) {
		return struct{}{}, o.receive(id, contact.SessionOf(id, m.Reply), r, now)
	})
	if errors.Is(err, errUnknownHost) {
		s.deferUnknown(id, m)
	}
	if err != nil {
		return
	}
	ack := func() {
		if m.Reply == "" {
			return
		}
		if err := answer(m, nil); err != nil {
			s.log.Debug("cannot acknowledge a report", "host", id, "err", err)
		}
	}
	if len(refusals) == 0 {
		ack()
	} else if !s.recorder.Note(ack, refusals...) {
		s.log.Error("cannot add the host's refusals to the audit log; the host will resend them", "host", id) // nor acknowledged: the host tells them again
	}
}

// receive takes a report, or lists its host as unknown.
func (o *owner) receive(id fleet.HostID, from inventory.Session, r wire.Report, now time.Time) error {
	h := o.hosts.Host(id)
	if h == nil {
		return o.unknown(id, r.Name, now)
	}
	o.hosts.Receive(h, from, r, now)
	return nil
}

func (o *owner) unknown(id fleet.HostID, name string, now time.Time) error {
	o.server.NoteUnknown(id, name, now)
	return errUnknownHost
}

// TakeReport implements contact.Loop.
func (o *owner) TakeReport(h *contact.Host, r *wire.Report, now time.Time) {
	if !h.Agentless() {
		o.server.History.Heard(o.fleetAt(now), h.Status(), r)
	}
	r.Refusals, r.History = nil, nil
	o.view.Report(*r, now)
	o.server.Reports.Heard(o.fleetAt(now), h.ID())
}

// newRefusals are what a host turned down and the audit does not have yet, as far
// as its quota goes: what it says beyond that is in its report.
func (s *Server) newRefusals(id fleet.HostID, refusals []wire.Refusal, now time.Time) (out []audit.Entry) {
	for _, refusal := range refusals {
		e := audit.Entry{Who: audit.HostActor(string(id)), What: refusal.What + ".apply", Outcome: audit.Refused,
			Target: string(refusal.Digest), Reason: refusal.Reason, Key: string(id) + "/" + refusal.ID}
		if s.recorder.Has(e.Key) {
			continue
		}
		if !s.Quotas.Refusals.Take(string(id), 1, now) {
			s.recorder.Refused(audit.Entry{Who: e.Who, What: "host.refusals", Target: string(id),
				Reason: "the host reported too many refusals; further ones are not recorded"})
			return out
		}
		out = append(out, e)
	}
	return out
}

func (s *Server) noteBeats(ctx context.Context, beats map[fleet.HostID]wire.Beat) {
	now := s.clock.Now()
	_ = tell(ctx, s, func(o *owner) { // else the server ends
		for id, b := range beats {
			o.hosts.Beat(id, b, now)
		}
	})
}

// unknownRetry is when an unknown host is to repeat a message.
const unknownRetry = 5 * time.Second

// errUnknownHost is the answer to a message from a host that has no registration.
var errUnknownHost = errors.New("unknown host")

// deferUnknown asks an unknown host to show its enrollment record, and to repeat its message.
// An agent before protocol 3 gets no answer, which makes it repeat the message too.
func (s *Server) deferUnknown(id fleet.HostID, m *nats.Msg) {
	if m.Reply == "" || wire.Speaks(m.Header.Get(wire.HeaderProtocol)) < 3 {
		return
	}
	header := nats.Header{wire.HeaderLater: {unknownRetry.String()}, wire.HeaderUnknownHost: {"1"}}
	if err := m.RespondMsg(&nats.Msg{Header: header}); err != nil {
		s.log.Debug("cannot answer an unknown host", "host", id, "err", err)
	}
}
