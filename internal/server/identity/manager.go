package identity

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/afloat-project/afloat/internal/base/clock"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/cluster"
	"github.com/afloat-project/afloat/internal/server/contact"
	"github.com/afloat-project/afloat/internal/server/edge"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/loop"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Config is what a Manager uses.
type Config struct {
	Loop          loop.Writer
	InTurn        func(context.Context, func(*loop.Editor)) error // Edit for what takes a host out of service
	Store         *store.Store
	Dir           *statedir.Dir
	Keys          *enrol.Identity
	Lease         *store.Lease
	Topology      cluster.Topology
	Edge          *edge.Edge
	Brake         *cluster.EmergencyStop
	Auditor       auditlog.Auditor
	Recorder      *auditlog.Recorder
	Shard         plan.Name
	Slots         map[string]int // reboots at once, by FleetLock group
	RepeatableIDs bool           // see enrol.Desk.Repeatable
	Version       string
	Clock         *clock.Clock
	Log           *slog.Logger
}

// Manager owns the registrations, tokens and keys. It is safe for concurrent use once Load has returned.
type Manager struct {
	loop          loop.Writer
	inTurn        func(context.Context, func(*loop.Editor)) error
	store         *store.Store
	dir           *statedir.Dir
	keys          *enrol.Identity
	lease         *store.Lease
	topology      cluster.Topology
	edge          *edge.Edge
	brake         *cluster.EmergencyStop
	auditor       auditlog.Auditor
	recorder      *auditlog.Recorder
	shard         plan.Name
	slots         map[string]int
	repeatableIDs bool
	version       string
	clock         *clock.Clock
	log           *slog.Logger

	desk         *enrol.Desk
	uses         *enrol.Uses
	unknown      enrol.UnknownHosts
	lifetimes    lifetimes
	lastRestore  restoreHistory // does not change once the server runs
	legacySocket atomic.Bool    // see SocketHasLegacyRights

	meeting  sync.Mutex // held while a host without an agent is looked up, or let in
	revoking sync.Mutex // held while NATS is told of the revoked keys
	changing sync.Mutex // held while a host changes, so that the event loop hears of it in the store's order
	// changingKey is held while an API key is changed, so that tightening it cannot undo its revocation.
	changingKey sync.Mutex

	sweeping   sync.Mutex // held during SweepHosts; guards the rest
	purged     time.Time  // when removed hosts were last deleted
	readmitted bool       // a host has returned since the last sweep
}

// New returns a Manager.
func New(c Config) *Manager {
	return &Manager{
		loop: c.Loop, inTurn: c.InTurn, store: c.Store, dir: c.Dir, keys: c.Keys, lease: c.Lease, topology: c.Topology,
		edge: c.Edge, brake: c.Brake, auditor: c.Auditor, recorder: c.Recorder, shard: c.Shard, slots: c.Slots, repeatableIDs: c.RepeatableIDs,
		version: c.Version, clock: c.Clock, log: c.Log,
	}
}

// Load reads the API keys and the registrations, and returns the latter. legacySocket is the result of LoadSocketRights.
func (s *Manager) Load(ctx context.Context, legacySocket bool) ([]enrol.Registration, error) {
	s.legacySocket.Store(legacySocket)
	if err := s.loadKeys(ctx); err != nil {
		return nil, err
	}
	if err := s.repeatRevocations(ctx); err != nil {
		return nil, err
	}
	regs, err := s.store.Hosts(ctx)
	if err != nil {
		return nil, err
	}
	s.uses = enrol.NewUses(regs)
	for _, reg := range regs {
		s.freeUse(reg)
	}
	s.desk = enrol.NewDesk(s.keys, s.store, s.uses, func(reg enrol.Registration) []string { return s.topology.NATSFor(contact.LabelsOf(reg, s.shard)) })
	s.desk.Repeatable = s.repeatableIDs
	return regs, nil
}

func (s *Manager) freeUse(reg enrol.Registration) {
	if !reg.Revoked.IsZero() {
		s.uses.Free(reg)
	}
}

// ChangeHost stores a change of a registration, and passes it to the event loop. The caller audits it.
func (s *Manager) ChangeHost(ctx context.Context, id fleet.HostID, change func(*enrol.Registration)) error {
	s.changing.Lock()
	defer s.changing.Unlock()
	var now enrol.Registration
	err := s.store.ChangeHost(ctx, id, func(r enrol.Registration) (enrol.Registration, error) {
		change(&r)
		now = r
		return r, nil
	})
	if err != nil {
		return err
	}
	return s.loop.Edit(context.WithoutCancel(ctx), func(f *loop.Editor) { // it is done, whether or not the asker waits
		s.freeUse(now)
		f.Roster.Set(now)
	})
}

// shutOut tells NATS of every revoked key. The event loop has other things to do meanwhile.
func (s *Manager) shutOut(ctx context.Context) error {
	s.revoking.Lock() // a list must not replace a later one
	defer s.revoking.Unlock()
	revoked, err := loop.Ask(ctx, s.loop.Reader, func(f *loop.Fleet) (map[string]time.Time, error) { return f.Hosts.RevokedKeys(), nil })
	if err != nil {
		return err
	}
	return s.topology.Revoke(revoked)
}
