package state

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// State is everything durable: what Apply has made of the records. It has one
// owner; nothing in it is safe for concurrent use.
type State struct {
	seq        uint64
	at         time.Time
	hosts      map[fleet.HostID]*Host
	rollouts   map[string]*rollout.Rollout
	RolloutIDs []string // oldest first
	Begun      int      // how many rollouts there were, those that have retired too
	BadBundles map[bundle.Digest]Bad
	// Trials are the live patches that any host was ever told to run, and until when the
	// first one tries them for the others: see try.
	Trials      map[bundle.Digest]time.Time
	BadTargets  map[string]Bad // targets that are no bundle, by their name: see TargetReverted
	Tracked     []*Tracked     // oldest first
	Standing    Policies
	Updates     TrackRecords
	Confirmed   []Confirmed
	provenSets  []ProvenSet     // oldest first; replaced, never changed
	refreshes   []StoredRefresh // replaced, never changed
	lifts       map[packages.Release]lift
	accepted    acceptanceLog
	approvals   approvalLog
	retries     map[fleet.HostID]time.Time // when each host that was set aside is tried again; not stored
	nextRetry   time.Time                  // the earliest of them, or zero if that is not known
	invalidated invalidations
	proofs      map[string]Proof
	firmware    []FirmwareBoot // oldest first; replaced, never changed
	times       Table
	normal      gate.Normal
	outages     map[string]time.Time // see noteOutage
	learned     int                  // how often what is expected of a class changed; not stored
	shelf       policy.Shelf
	limits      limitCache
	ahead       Command // see Expect

	localBlocks LocalBlocks
	troubled    []fleet.HostID            // see Troubled; not stored
	parsed      map[string]*policy.Policy // see TimedPolicies; not stored
}

// New is the state before the first record.
func New() *State { return NewSharing(nil) }

// NewSharing is New for one of several states of the same log: they take the
// policies from the shelf. nil shares nothing.
func NewSharing(shelf policy.Shelf) *State {
	return &State{shelf: shelf, lifts: map[packages.Release]lift{}, Updates: TrackRecords{}, retries: map[fleet.HostID]time.Time{}, Standing: Policies{}, hosts: map[fleet.HostID]*Host{}, rollouts: map[string]*rollout.Rollout{}, BadBundles: map[bundle.Digest]Bad{}, Trials: map[bundle.Digest]time.Time{}, BadTargets: map[string]Bad{}, proofs: map[string]Proof{}, times: Table{}, outages: map[string]time.Time{}}
}

// Shared returns a state that another goroutine may read until the next record is applied to s.
// It shares everything that only records change, and has its own caches.
func (s *State) Shared() *State { return new(*s) }

// Seq is the number of records applied.
func (s *State) Seq() uint64 { return s.seq }

// At is the time of the last record applied.
func (s *State) At() time.Time { return s.at }

// Rollout is one rollout, nil if there is none of that id. The caller must not change it.
func (s *State) Rollout(id string) *rollout.Rollout { return s.rollouts[id] }

// Rollouts are all rollouts, oldest first. The caller must not change them.
func (s *State) Rollouts() []*rollout.Rollout {
	out := make([]*rollout.Rollout, 0, len(s.RolloutIDs))
	for _, id := range s.RolloutIDs {
		out = append(out, s.rollouts[id])
	}
	return out
}

// Host is what was decided for a host, the zero Host if nothing was.
func (s *State) Host(id fleet.HostID) Host {
	if h := s.hosts[id]; h != nil {
		return *h
	}
	return Host{}
}

// Decided is what was decided for a host, nil if nothing was. The caller must not
// change it.
func (s *State) Decided(id fleet.HostID) *Host { return s.hosts[id] }

// Learned is how often what is expected of a class of hardware has changed.
func (s *State) Learned() int { return s.learned }

// Desired is what a host should be, as far as rollouts decide: the caller
// fills in Epoch, Mode and Withdrawn and signs it. A host that no rollout has
// taken stays what it settled on.
func (s *State) Desired(id fleet.HostID) wire.Desired {
	h := cmp.Or(s.hosts[id], &Host{})
	d := wire.Desired{Version: wire.Version, Host: id, Generation: max(1, h.Generation), Rollout: h.Rollout, Live: h.Live}
	h.Act.Fill(&d)
	h.addChecks(&d, s.rollouts[h.Rollout])
	s.addWatchedChecks(&d, h)
	d.Acted = d.Nonce != "" && (h.Phase == rollout.Soaking || h.Phase == rollout.Done)
	r := s.rollouts[h.Rollout]
	if r != nil && d.Nonce != "" {
		d.Kexec, d.Soft = h.Act.Shortcuts(r.Policy)
	}
	if r != nil && (d.Action == wire.ActionPackages || d.Action == wire.ActionServices) {
		d.Restarts = r.Policy.Restarts
	}
	if r != nil && d.Action == wire.ActionPackages && !h.Act.WayBack {
		d.Soak, d.Watch, d.Confirm = r.UpdateSoak(h.Wave), h.Act.Watch, h.Act.Confirm
	} else if cut := s.CutSoak(h); cut != nil {
		d.Soak = cut.UpdateSoak(h.In(cut.ID).Wave)
	}
	return d
}

// Permits says whether hosts of the rollout may start something new: the
// caller signs a wire.Permit for it then. Paused and held rollouts get none,
// so their admitted hosts that have not begun do not begin. Going back and
// coming back to what has settled is always permitted.
func (s *State) Permits(id string) bool {
	r := s.rollouts[id]
	return r != nil && r.Phase != rollout.PhasePaused && r.Hold.Rule == ""
}

// PermitsHost is Permits for one host. A paused or held rollout still lets a host go back.
func (s *State) PermitsHost(rolloutID string, id fleet.HostID) bool {
	h := s.Decided(id)
	if permits := s.Permits(rolloutID); permits || h == nil || h.Rollout != rolloutID {
		return permits
	}
	undoes := h.Act != nil && h.Act.WayBack
	return undoes || mayEndStuckHold(s.rollouts[rolloutID], h)
}

// Active are the rollouts of which something may still follow, oldest first.
func (s *State) Active() []*rollout.Rollout {
	return slices.DeleteFunc(s.Rollouts(), func(r *rollout.Rollout) bool { return r.Phase.Over() })
}

// Watched are the rollouts whose hosts are looked after: the active ones, and
// those of which hosts past the point of no return are still on their way.
func (s *State) Watched(at time.Time) []*rollout.Rollout {
	return slices.DeleteFunc(s.Rollouts(), func(r *rollout.Rollout) bool { return r.Phase.Over() && !r.AnyActing() || s.Rests(r, at) })
}

// host is a host about to be changed.
func (s *State) host(id fleet.HostID) *Host {
	h := s.hosts[id]
	if h == nil {
		h = &Host{Generation: 1}
		s.hosts[id] = h
	}
	s.invalidateHost(id, h)
	return h
}

func (s *State) with(id string, fn func(*rollout.Rollout) error) error {
	r := s.rollouts[id]
	if r == nil {
		return fmt.Errorf("rollout %s not found: %w", id, rollout.ErrIllegal)
	}
	return fn(r)
}

// NextID is that of the next rollout.
func (s *State) NextID() string { return fmt.Sprintf("r%d", s.Begun+1) }

// IsID says that a text has the form of a rollout's id.
func IsID(text string) bool { return len(text) > 1 && strings.TrimRight(text, "0123456789") == "r" }

// NextRecord is the next record, still empty. Time never runs backwards in the log.
func (s *State) NextRecord(now time.Time) Record {
	return Record{Seq: s.seq + 1, At: Later(s.at, now.UTC().Round(0)), Version: RecordVersion}
}

// Later is the later of two times.
func Later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
