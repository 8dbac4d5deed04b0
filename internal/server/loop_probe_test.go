package server

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nkeys"
	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// This file gives BenchmarkLoopPause, whose imports keep it outside of the package, access to the event loop.

// Pause is the processor time of one event of the loop.
type Pause struct {
	Took time.Duration
	// Event selects it in a CPU profile: go tool pprof -tagfocus 'event=^e123$'.
	Event string
	// Decides is set for a turn, as opposed to a query or a message.
	Decides bool
}

// WatchPauses returns a function that returns the longest event since its last call.
func (s *Server) WatchPauses(b testing.TB) (longest func() Pause) {
	threadTime := func() time.Duration {
		var t unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t); err != nil {
			b.Error(err)
		}
		return time.Duration(t.Nano())
	}
	var worst Pause // only the event loop uses it
	s.inLoop(b, func(o *owner) {
		runtime.LockOSThread()
		began, looked, events, event := threadTime(), o.looked, 0, ""
		o.afterEvent = func() {
			if took := threadTime() - began; took > worst.Took {
				worst = Pause{took, event, !o.looked.Equal(looked)}
			}
			events++
			event = "e" + strconv.Itoa(events)
			pprof.SetGoroutineLabels(pprof.WithLabels(b.Context(), pprof.Labels("event", event)))
			began, looked = threadTime(), o.looked
		}
	})
	return func() (p Pause) {
		s.inLoop(b, func(*owner) { p, worst = worst, Pause{} })
		return p
	}
}

func (s *Server) inLoop(b testing.TB, do func(*owner)) {
	if err := tell(b.Context(), s, do); err != nil && b.Context().Err() == nil {
		b.Error(err)
	}
}

// LeaveFleet writes the state directory of TestLeaveFleet.
func LeaveFleet(b testing.TB, dir string, hosts int) {
	newPast(b, dir, hosts, 1, true, (*past).addUpdates, (*past).addCVEs)
}

// Reconnect lets each host report that it can install updates, and then send heartbeats until the benchmark ends.
func (s *Server) Reconnect(b testing.TB) {
	var batches [][]fleet.HostID
	s.inLoop(b, func(o *owner) { batches = slices.Collect(slices.Chunk(o.view.Hosts(), 100)) })
	abilities := []wire.Action{wire.ActionPackages, wire.ActionReboot, wire.ActionRestart}
	for _, batch := range batches {
		s.inLoop(b, func(o *owner) {
			for _, id := range batch {
				r := o.hosts.Host(id).Status().Report
				r.Abilities = abilities
				o.hosts.Heard(id, r, s.clock.Now())
			}
		})
	}
	go func() {
		tick := time.NewTicker(30 * time.Second / time.Duration(len(batches)))
		defer tick.Stop()
		for next := 0; b.Context().Err() == nil; next++ {
			select {
			case <-tick.C:
			case <-b.Context().Done():
				return
			}
			s.inLoop(b, func(o *owner) {
				for _, id := range batches[next%len(batches)] {
					o.hosts.Beat(id, wire.Beat{Boot: o.hosts.Host(id).Status().Report.Boot}, s.clock.Now())
				}
			})
		}
	}()
}

// JoinAtOnce lets hosts join concurrently. Each sends its first report, and asks for its fallback turn.
func (s *Server) JoinAtOnce(ctx context.Context, prefix string, hosts int) error {
	token, _, err := s.NewToken(ctx, operator, enrol.TokenOptions{Uses: hosts, Mode: fleet.ModeAct, Labels: fleet.Labels{"env": "prod", "rack": "r1", "service": "s1"}})
	if err != nil {
		return err
	}
	done := make(chan error)
	for i := range hosts {
		go func() { done <- s.joinAndReport(ctx, token, fmt.Sprint(prefix, i)) }()
	}
	for range hosts {
		err = errors.Join(err, <-done)
	}
	return err
}

func (s *Server) joinAndReport(ctx context.Context, token wire.Token, name string) error {
	pair, err := nkeys.CreateUser()
	if err != nil {
		return err
	}
	req := wire.JoinRequest{Version: wire.Version, TokenID: token.ID, Secret: token.Secret, Name: name}
	if req.NKey, err = pair.PublicKey(); err != nil {
		return err
	}
	if req.Sig, err = pair.Sign(wire.JoinBytes(token.ID, token.Secret, req.NKey)); err != nil {
		return err
	}
	reply, err := s.Join(ctx, req, stranger)
	if err != nil {
		return err
	}
	return tell(ctx, s, func(o *owner) {
		r := wire.Report{Version: wire.Version, Host: reply.Host, Seq: 1, Boot: "b", Kernel: testKernel, Mode: fleet.ModeAct, Phase: wire.PhaseIdle}
		o.hosts.Heard(r.Host, r, s.clock.Now())
		o.hosts.FallbackTurn(r.Host, s.clock.Now())
	})
}

// CertificateAuthority returns the certificate that clients trust, as PEM.
func (s *Server) CertificateAuthority() []byte { return s.identity.CA().PEM() }
