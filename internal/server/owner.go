package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/quota"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/measure"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

// owner is the one goroutine that decides and writes. Nothing else touches its fields.
type owner struct {
	server *Server
	store  *store.Store
	log    *slog.Logger
	epoch  uint64

	hosts     map[fleet.HostID]*host
	agentless map[fleet.HostID]*host // those of hosts that have no agent
	catalog   map[bundle.Digest]store.CatalogEntry
	lists     catalog.Set
	// withdrawn bundles by the build id of their kernel, nil until it is asked for.
	withdrawn map[string][]bundle.Digest
	// view is what the decisions rest on and state what they have made: state
	// follows from the history and nothing else.
	view      *index.View
	state     *state.State
	history   store.History
	permits   permits
	leaves    map[string]bool // requests for replacement whose hosts may leave: see mayLeave
	pending   []decided       // applied and not audited yet
	shared    Parts
	upcoming  index.Upcoming
	fallback  *fallbackBlocks // nil until a host asks
	turns     fallbackTurns
	unsaved   map[fleet.HostID]bool // hosts whose last report is not in the store
	saves     *quota.Meter          // of those: each is a synced write that decisions would wait behind
	modules   Modules
	meter     measure.Meter
	posting   posting
	scheduler command.Scheduler
	beats     uint64
	// checkRecord is nil except in a simulated server.
	checkRecord RecordCheck
	// afterEvent is nil except in a benchmark.
	afterEvent func()

	// machines has the hosts that have recently reported from more than one session.
	machines map[fleet.HostID]*inventory.Machines
	probed   time.Time
	// revocations is nil until it is needed.
	revocations *revocations

	// restored is when the state was restored from a backup, until its policies are suspended.
	restored time.Time

	// dirty: something changed that a decision may rest on.
	dirty     bool
	overtaken overtaken
	// held is why nothing is decided now, "" when it is, and failing since when the
	// store takes nothing.
	held    string
	failing time.Time
	// busy: the store was asked for something, and answers gets what became of it.
	busy    bool
	answers chan func() error
	// moves counts what was heard or decided, for those who follow rollouts.
	moves   uint64
	wishes  []*wish // not decided yet, oldest first
	granted *wish   // the one that is being stored
	copies  []copying
	// saved is the sequence of the newest snapshot, whole that of the newest one
	// that is known to be, every how many events lie between two.
	saved, whole, every uint64
	changes             int // of hosts, since the newest
	// looked is when the owner last looked at the clock, and calendar what the wall
	// clock showed.
	looked   time.Time
	calendar plan.Calendar
}

// host is what the server knows about one host.
type host struct {
	reg enrol.Registration
	// status is the inventory's entry, with the last report and the labels for selectors. Only the inventory
	// changes it. A revoked host keeps its last one. enrol sets it.
	status *inventory.HostStatus
	told   time.Time // when the report came, zero for never
	seen   time.Time // last sign of life
	loaded time.Time // when this server read the report from the store, zero if it did not
	late   *late     // see rewound
	check  uint64    // the Seq of the self-check that it has yet to report, 0 for none
	// offlineSince is that of the stored report: see noteOffline.
	offlineSince time.Time
	// session is the one whose reports count, zero before the first.
	session      inventory.Session
	falseCrashes []string // see inventory.Machines.FalseCrashes
	// copies are the boots of other machines that have used its identity.
	copies []string
	// reserved: it gets leave to reboot, which may not be in the store yet.
	reserved bool
}

// labelsOf are what a host is selected by: what its token or an admin bound, the
// name it had when it joined, and its id and shard, which nothing overrides. What it says
// of itself is shown as its claim and decides nothing.
func (s *Server) labelsOf(reg enrol.Registration) fleet.Labels {
	out := fleet.Labels{"name": reg.Name}
	maps.Copy(out, reg.Labels)
	out["host"] = string(reg.Host)
	if shard := s.cfg.Shard; shard != "" {
		out[shard.Label()] = shard.Value()
	}
	return out
}

func newOwner(ctx context.Context, s *Server) (*owner, error) {
	o := &owner{
		server: s, store: s.store, log: s.log, epoch: s.lease.Epoch(),
		hosts: map[fleet.HostID]*host{}, agentless: map[fleet.HostID]*host{}, catalog: map[bundle.Digest]store.CatalogEntry{},
		lists: catalog.Set{Pinned: s.cfg.Publishers}, saves: quota.New(quota.Rate{Burst: 1000, PerSecond: 100}),
		view: index.NewView(), permits: permits{issued: map[string]issued{}}, leaves: map[string]bool{}, every: snapshotEvery,
		unsaved: map[fleet.HostID]bool{}, modules: NewModules(), answers: make(chan func() error, 1),
	}
	o.machines = map[fleet.HostID]*inventory.Machines{}
	o.view.Limit(s.cfg.Rate)
	o.view.Metrics = map[string][]gate.Metric{} // not known yet, also for rollouts that run already
	o.view.ErrorBudgets, o.view.Loads = map[string]gate.Reading{}, plan.Loads{}
	o.view.Archive()
	if s.cfg.Shard != "" {
		o.view.Beside(*s.shard.Board())
	}
	for _, load := range []func(context.Context) error{o.loadState, s.repeatRevocations, o.loadHosts, o.loadCatalog, o.loadLists, o.loadCVEs, o.loadRestored, o.openServices} {
		if err := load(ctx); err != nil {
			return nil, err
		}
	}
	return o, s.topology.Revoke(o.revoked())
}

func (o *owner) loadHosts(ctx context.Context) error {
	regs, err := o.store.Hosts(ctx)
	if err != nil {
		return err
	}
	for _, r := range regs {
		r.Name = wire.Line(r.Name, len(r.Name)) // it once went in as it came
		o.hosts[r.Host] = &host{reg: o.shared.registration(r)}
	}
	o.server.uses = enrol.NewUses(regs)
	o.turns.prepare(o.hosts, o.looked)
	reports, err := o.store.Reports(ctx)
	if err != nil {
		return err
	}
	strangers, last := 0, make(map[fleet.HostID]*wire.Report, len(reports))
	for i := range reports {
		r := &reports[i]
		if h := o.hosts[r.Report.Host]; h != nil {
			r.Report.Host = h.reg.Host // one copy of the ID
			Strings(&r.Report)
			o.shared.Share(&r.Report, &wire.Report{})
			last[h.reg.Host], h.told, h.seen, h.loaded, h.offlineSince = &r.Report, r.At, r.At, o.looked, r.OfflineSince
		} else {
			strangers++
		}
	}
	if strangers > 0 {
		o.log.Error("the store has reports from unregistered hosts, so it has lost data; restore a backup with \"afloat backup restore\"", "hosts", strangers)
	}
	for _, id := range slices.Sorted(maps.Keys(o.hosts)) { // the order in which they are read later, so that they lie in it in memory
		h := o.hosts[id]
		o.enrol(h)
		switch r := last[id]; {
		case r == nil:
		case !h.reg.Revoked.IsZero():
			h.status.Report = *r
		case !h.reg.Agentless():
			o.view.ReportOf(h.status, r, o.looked)
			if !h.told.IsZero() {
				h.status.NoteUptime(r, h.told)
			}
		}
		if seen := o.view.Host(h.reg.Host); seen != nil {
			seen.Restored = true
		}
		if h.reg.Revoked.IsZero() && !h.reg.Agentless() {
			o.server.brake.Expect(h.reg.Host, h.reg.Name)
		}
	}
	o.resumeShared(reports)
	o.view.Listen(o.looked)
	for id, h := range o.hosts {
		if !h.offlineSince.IsZero() {
			o.view.StillOffline(id)
		}
	}
	return nil
}

// enrol tells the view, and the listeners, who the host is.
func (o *owner) enrol(h *host) {
	labels := o.server.labelsOf(h.reg)
	o.server.Belongs(h.reg)
	if !h.reg.Revoked.IsZero() {
		if h.status == nil {
			h.status = &inventory.HostStatus{Labels: labels}
		}
		o.server.uses.Free(h.reg)
		if h.reg.Ephemeral > 0 {
			o.view.Depart(h.reg.Host)
		} else {
			o.view.Forget(h.reg.Host)
		}
		delete(o.agentless, h.reg.Host)
		delete(o.machines, h.reg.Host)
		if h.reg.RevokedBy == enrol.ByOperator {
			o.revocations = nil
		}
		return
	}
	if h.status != nil && o.view.Host(h.reg.Host) == nil {
		o.forgetLastReport(h)
	}
	o.view.Enrol(h.reg.Host, h.reg.Name, labels, h.reg.Mode)
	h.status = o.view.Host(h.reg.Host)
	h.status.Ephemeral, h.status.Joined = h.reg.Ephemeral > 0, h.reg.Joined
	if h.reg.Agentless() {
		o.agentless[h.reg.Host] = h
		o.speakFor(h)
	}
}

func (o *owner) loadCatalog(ctx context.Context) error {
	entries, err := o.store.Catalog(ctx)
	if err != nil {
		return err
	}
	for _, e := range entries {
		o.list(e)
	}
	return nil
}

// list notes a catalog entry.
func (o *owner) list(e store.CatalogEntry) {
	e = e.Compact()
	o.catalog[e.Digest] = e
	o.withdrawn = nil
	o.view.Bundle(e.Digest, e.Manifest, e.State == store.BundleWithdrawn)
	o.view.Signed(e.Digest, o.lists.Signer(e))
	if e.State == store.BundlePruned {
		delete(o.catalog, e.Digest)
		o.view.DropBundle(e.Digest)
	}
	o.dirty = true
}

const (
	// tickEvery is how often the owner looks at the clock.
	tickEvery = time.Second
	// settleFor lets more reports come in before a turn decides on all of them.
	settleFor = 20 * time.Millisecond
	// overslept is a gap between two looks at the clock after which the
	// process was stopped, not idle.
	overslept = 15 * tickEvery
)

// run is the owner's goroutine. It returns nil when ctx ends, and an error
// when it may not go on.
func (o *owner) run(ctx context.Context) error {
	tick := time.NewTicker(tickEvery)
	defer tick.Stop()
	soon := time.NewTimer(0)
	defer soon.Stop()
	waiting := true // soon is running
	defer o.rest()
	for {
		if o.afterEvent != nil {
			o.afterEvent()
		}
		select {
		case <-ctx.Done():
			return nil
		case do := <-o.server.work:
			if do(o); o.dirty {
				o.moves++
			}
			if o.dirty && !waiting {
				soon.Reset(settleFor)
				waiting = true
			}
			if len(o.wishes) == 0 || o.busy {
				continue
			}
		case answer := <-o.answers:
			o.moves++
			if err := o.holdDeciding(answer(), o.server.clock.Now()); err != nil {
				return err
			}
			if o.held != "" {
				continue // the next tick asks again
			}
		case <-soon.C:
			waiting = false
		case <-tick.C:
		}
		o.dirty = false
		if err := o.turn(ctx, o.server.clock.Now()); err != nil {
			return err
		}
	}
}

// rest waits for what the store was asked: its time is bounded.
func (o *owner) rest() {
	if o.busy {
		<-o.answers
	}
}

// ask runs fn in the owner's goroutine and returns what it returned.
func ask[T any](ctx context.Context, s *Server, fn func(*owner) (T, error)) (T, error) {
	s.Queries.NoteOtherWork()
	reply := make(chan result[T], 1) // one answer, which must not block the owner
	if err := s.hand(ctx, func(o *owner) { v, err := answerSafely(o, fn); reply <- result[T]{v, err} }); err != nil {
		var zero T
		return zero, err
	}
	return await(ctx, s, reply)
}

// look is ask for what people want to know.
func look[T any](ctx context.Context, s *Server, fn func(*owner) (T, error)) (T, error) {
	var zero T
	answered, err := s.Queries.Turn(ctx)
	if err != nil {
		return zero, err
	}
	reply := make(chan result[T], 1) // one answer, which must not block the owner
	err = s.hand(ctx, func(o *owner) {
		begun := time.Now()
		v, err := answerSafely(o, fn)
		answered(time.Since(begun)) // also if nobody waits for it any more
		reply <- result[T]{v, err}
	})
	if err != nil {
		answered(0)
		return zero, err
	}
	return await(ctx, s, reply)
}

type result[T any] struct {
	v   T
	err error
}

// hand gives the owner something to do. Without an error it will be done.
func (s *Server) hand(ctx context.Context, do func(*owner)) error {
	select {
	case <-ctx.Done():
		return fmt.Errorf("wait for the server: %w", context.Cause(ctx))
	case <-s.ended:
		return errEnded
	case s.work <- do:
		return nil
	}
}

func await[T any](ctx context.Context, s *Server, reply <-chan result[T]) (T, error) {
	var zero T
	select {
	case <-ctx.Done():
		return zero, fmt.Errorf("wait for the server: %w", context.Cause(ctx))
	case <-s.ended:
		return zero, errEnded
	case a := <-reply:
		return a.v, a.err
	}
}

// errEnded answers whoever asks a server that no longer runs.
var errEnded = errors.New("the server is shutting down")

// tell is ask without a result.
func tell(ctx context.Context, s *Server, fn func(*owner)) error {
	_, err := ask(ctx, s, func(o *owner) (struct{}, error) { fn(o); return struct{}{}, nil })
	return err
}

// shutOut tells NATS of every revoked key. The owner has other things to do meanwhile.
func (s *Server) shutOut(ctx context.Context) error {
	s.revoking.Lock() // a list must not replace a later one
	defer s.revoking.Unlock()
	revoked, err := ask(ctx, s, func(o *owner) (map[string]time.Time, error) { return o.revoked(), nil })
	if err != nil {
		return err
	}
	return s.topology.Revoke(revoked)
}

func (o *owner) revoked() map[string]time.Time {
	revoked := map[string]time.Time{}
	for _, h := range o.hosts {
		if !h.reg.Revoked.IsZero() && !h.reg.Agentless() && h.reg.NKey != "" {
			revoked[h.reg.NKey] = h.reg.Revoked
		}
	}
	return revoked
}
