package hosthistory

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/store"
)

// DefaultRetention is how long entries are kept without a setting.
const DefaultRetention = 400 * 24 * time.Hour

const (
	// saveDelay collects the entries of a wave into one write.
	saveDelay     = 2 * time.Second
	retryEvery    = time.Minute
	lastSaveLimit = 5 * time.Second
	// maxUnsaved bounds the entries that wait for the store. Hosts keep further ones.
	maxUnsaved = 32 * segmentEntries
	// A host may add quotaBurst bytes, and then quotaRate per second, so that it cannot fill the disk.
	quotaBurst, quotaRate = 2 << 20, 4
	// maxReaders bounds the segments that queries decode at once.
	maxReaders = 4
)

// Clock is the server's clock, which never jumps.
type Clock interface {
	Now() time.Time
	// Shown converts one of its times to that of the wall clock.
	Shown(time.Time) time.Time
}

// Hosts answers questions about the hosts in a context's scope.
type Hosts interface {
	FindHost(ctx context.Context, name string) (fleet.HostID, error)
	// SelectHosts returns those of some hosts that a selector matches, with whether each is still enrolled.
	SelectHosts(ctx context.Context, sel fleet.Selector, among []fleet.HostID) (map[fleet.HostID]bool, error)
}

// Config is what a Service is made of.
type Config struct {
	Files store.Files
	Hosts Hosts
	Clock Clock
	Log   *slog.Logger
	// Retention is DefaultRetention if it is 0.
	Retention time.Duration
	// Epoch is that of the leader.
	Epoch uint64
}

// Service belongs to the server that leads.
type Service struct {
	cfg     Config
	wake    chan struct{}
	readers chan struct{}
	// inferring has the hosts with older agents that are in the middle of a change. It belongs to the event loop.
	inferring map[fleet.HostID]*inference

	saving  sync.Mutex                              // held during Load and every write; guards the next two
	indexes map[store.UpdateFile][]store.UpdateFile // the segments in each index file
	checked uint64                                  // the position of the checkpoint

	mu sync.Mutex // guards the rest; never held during I/O
	// unavailable is why the history is not loaded. Nothing is then accepted or written.
	unavailable error
	term        uint64
	files       []*file // oldest first
	// open appends to the last file. It is nil if that is closed.
	open *builder
	// next is the position of the next entry. The store has those before saved.
	next, saved uint64
	// cursors are those of the stored entries, and pending those that unsaved entries have moved.
	cursors, pending map[fleet.HostID]cursor
	origins          origins
}

// file is the place of a segment in the history.
type file struct {
	// term orders the leaders that have written segments. The entries have the positions from first up to end.
	term, first, end uint64
	// segment is nil once it is closed and stored, and summary until then.
	segment *segment
	summary *summary
}

// cursor is how far a host's history is recorded.
type cursor struct {
	Seq         uint64 `json:"seq,omitempty"`
	Fingerprint uint64 `json:"fingerprint,omitempty"`
	At          int64  `json:"at"`
	// paidUntil, in Unix seconds, grows with the size of each entry.
	paidUntil int64
}

func (c cursor) after(e *record) cursor {
	c.Seq, c.Fingerprint, c.At = max(c.Seq, e.seq), e.fingerprint, e.Time.Unix()
	return c
}

// New returns a Service that takes only decisions until Load has succeeded.
func New(cfg Config) *Service {
	cfg.Retention = cmp.Or(cfg.Retention, DefaultRetention)
	return &Service{cfg: cfg, wake: make(chan struct{}, 1), readers: make(chan struct{}, maxReaders), inferring: map[fleet.HostID]*inference{},
		unavailable: errors.New("the history of hosts is not loaded yet"), pending: map[fleet.HostID]cursor{}, origins: origins{ByRollout: map[string]origin{}}}
}

// Stored returns the acknowledgement for a host's orders, or nil while the history is unavailable.
func (s *Service) Stored(id fleet.HostID) *wire.HistoryAck {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.unavailable != nil {
		return nil
	}
	return &wire.HistoryAck{Seq: s.cursors[id].Seq}
}

// cursorOf includes unsaved entries. The caller holds mu.
func (s *Service) cursorOf(id fleet.HostID) cursor {
	if c, moved := s.pending[id]; moved {
		return c
	}
	return s.cursors[id]
}

// append adds an entry of some size, and reports whether there was room. The caller holds mu.
func (s *Service) append(e *record, size int, now time.Time) bool {
	id := fleet.HostID(e.Host)
	c := s.cursorOf(id)
	if s.unavailable != nil || s.next-s.saved >= maxUnsaved || c.paidUntil-now.Unix() > quotaBurst/quotaRate {
		return false
	}
	if s.open == nil || s.open.full(now) {
		s.open = newBuilder(now)
		s.files = append(s.files, &file{term: s.term, first: s.next, segment: &s.open.segment})
	}
	s.open.add(e)
	s.next++
	s.files[len(s.files)-1].end = s.next
	c.paidUntil = max(c.paidUntil, now.Unix()) + int64(size/quotaRate)
	s.pending[id] = c.after(e)
	wait.Signal(s.wake)
	return true
}

// snapshot copies the files. The caller holds mu.
func (s *Service) snapshot() []file {
	files := make([]file, len(s.files))
	for i, f := range s.files {
		if files[i] = *f; f.segment != nil {
			files[i].segment = new(*f.segment)
		}
	}
	return files
}

// cutoff returns the time of the oldest entry that is kept, in Unix seconds. A wall clock that jumps ahead expires nothing.
func (s *Service) cutoff() int64 {
	now := s.cfg.Clock.Now()
	return min(now.Unix(), s.cfg.Clock.Shown(now).Unix()) - int64(s.cfg.Retention/time.Second)
}

// Run stores new entries and deletes expired ones until ctx ends. It saves once more if the server
// stops in order: after any other cause, another server may be leading.
func (s *Service) Run(ctx context.Context) {
	for {
		if wait.For(ctx, s.wake, retryEvery); !task.Sleep(ctx, saveDelay) {
			break
		}
		s.warn(cmp.Or(s.Load(ctx), s.Save(ctx)))
	}
	if task.Cause(ctx) == nil {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSaveLimit)
		defer cancel()
		s.warn(s.Save(ctx))
	}
}

func (s *Service) warn(err error) {
	if err != nil && !errors.Is(err, context.Canceled) {
		s.cfg.Log.Warn("cannot store the history of hosts; hosts keep their changes until it works again", "err", err)
	}
}
