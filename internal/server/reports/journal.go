package reports

import (
	"context"
	"encoding/json"
	"fmt"
	"hash/maphash"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
	"unique"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/engine/exposure"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Journal records the profiles of hosts. After a restart it records each host again.
type Journal struct {
	Files store.Files
	Now   func() time.Time
	Log   *slog.Logger
	// InLoop runs a function in the event loop. After an error, the function may still be running.
	InLoop func(context.Context, func(*inventory.Inventory)) error
	// Tracking is State.Tracking. It is called in the event loop.
	Tracking func(cve.ID) *state.Tracked
	// LastSeen returns when an earlier server last saw a host that this one has not heard. It is called in the event loop.
	LastSeen func(fleet.HostID) time.Time

	queries sync.Mutex // held by a query or by Prune, as each reads many segments
	saving  sync.Mutex // see Paused

	mu sync.Mutex // held during a poll
	// last is shared with the event loop. A poll changes it only after its own call there has returned.
	// It is nil before the first poll. Changes also hold writing, so that a Survey can read it during a poll.
	last    map[fleet.HostID]recorded
	writing sync.RWMutex
	// open is the segment that is rewritten until it is full, and number its place in the journal.
	open   []change
	number int64
	// imports are not stored yet. imported is read by the event loop.
	imports  map[store.UpdateFile]change
	imported atomic.Bool

	judging sync.Mutex // guards kernels
	kernels exposure.Kernels
}

// recorded is the last stored profile of a host.
type recorded struct {
	origin unique.Handle[origin]
	host   *exposure.Host
	sum    uint64
	// paidUntil, in Unix seconds, grows by changeEvery with each change.
	paidUntil int64
}

// has reports whether the record is of an origin. The zero record is of none.
func (r recorded) has(o origin) bool { return r.host != nil && r.origin.Value() == o }

const (
	prefix = "exposure-"
	// A poll looks at every host, so a large fleet is polled less often.
	pollEvery, pollPerHost = 5 * time.Second, 200 * time.Microsecond
	// scanHosts is how many hosts a poll looks at before it lets the event loop do other work.
	scanHosts = 1000
	// A host gets changeBurst changes and then one per changeEvery seconds, so that it cannot fill the disk.
	changeBurst, changeEvery = 30, 3600
)

var seed = maphash.MakeSeed()

// Run polls the hosts and prunes the journal until ctx ends.
func (j *Journal) Run(ctx context.Context) {
	var pruned time.Time
	for hosts := 0; task.Sleep(ctx, max(pollEvery, time.Duration(hosts)*pollPerHost)); {
		var err error
		if hosts, err = j.Record(ctx); err != nil && ctx.Err() == nil {
			j.Log.Error("cannot record the exposure of hosts", "err", err)
		}
		if now := j.Now(); now.Sub(pruned) >= pruneEvery {
			if err, pruned = j.Prune(ctx), now; err != nil && ctx.Err() == nil {
				j.Log.Error("cannot prune the exposure history", "err", err)
			}
		}
	}
}

// Record polls once, and returns the number of recorded hosts.
func (j *Journal) Record(ctx context.Context) (hosts int, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	_, err = j.poll(ctx)
	return len(j.last), err
}

// Paused stores nothing else until do has returned, so that a backup copies no half-written segment.
func (j *Journal) Paused(do func() error) error {
	j.saving.Lock()
	defer j.saving.Unlock()
	return do()
}

// scan is what a poll found in the event loop.
type scan struct {
	inputs  map[origin]*input
	changed map[step][]fleet.HostID
	gone    []fleet.HostID
	next    int // the place of the next host
	done    bool
}

// scan looks at the next hosts. One that moves to an earlier place meanwhile is left to the next poll.
func (j *Journal) scan(v *inventory.Inventory, s *scan) {
	ids := v.Hosts()
	from, to := min(s.next, len(ids)), min(s.next+scanHosts, len(ids))
	for _, id := range ids[from:to] {
		h := v.Host(id)
		o, was := originOf(v, h), j.last[id]
		if h.Report.Boot == "" || was.has(o) {
			continue
		}
		if s.inputs[o] == nil {
			s.inputs[o] = inputOf(v, h, o)
		}
		key := was.stepTo(s.inputs[o])
		s.changed[key] = append(s.changed[key], id)
	}
	if s.next, s.done = to, to == len(ids); !s.done {
		return
	}
	for id := range v.Revoked {
		if _, known := j.last[id]; known {
			s.gone = append(s.gone, id)
		}
	}
}

// poll stores what has changed. It returns the changes that have to wait for their hosts' quota.
// After an error, the next poll finds the unsaved changes again.
func (j *Journal) poll(ctx context.Context) (postponed []change, err error) {
	for name, c := range j.imports {
		if err := j.Paused(func() error { return j.write(ctx, name, []change{c}) }); err != nil {
			return nil, err
		}
		delete(j.imports, name)
	}
	j.imported.Store(true)
	if j.last == nil {
		if err := j.restore(ctx); err != nil {
			return nil, err
		}
	}
	found := scan{inputs: map[origin]*input{}, changed: map[step][]fleet.HostID{}}
	for !found.done {
		if err := j.InLoop(ctx, func(v *inventory.Inventory) { j.scan(v, &found) }); err != nil {
			return nil, err
		}
	}
	j.writing.Lock()
	for _, id := range found.gone {
		delete(j.last, id)
	}
	j.writing.Unlock()
	b := j.newBatch(j.Now().UTC().Round(0))
	for _, a := range arrivalsOf(found.changed, b.now) {
		if late := b.add(a); len(late.Hosts) > 0 {
			postponed = append(postponed, late)
		}
		if b.weight >= segmentWeight {
			if err := b.save(ctx); err != nil {
				return nil, err
			}
			b = j.newBatch(b.now)
		}
	}
	return postponed, b.save(ctx)
}

// arrival is the hosts that have come to one profile, by any step.
type arrival struct {
	change
	next map[fleet.HostID]recorded
}

// arrivalsOf takes the steps. Many lead to the same profile, which is stored only once.
func arrivalsOf(changed map[step][]fleet.HostID, now time.Time) []*arrival {
	type key struct {
		sum         uint64
		sameUpdates bool
	}
	var cache exposure.Cache
	all := map[key]*arrival{}
	for s, hosts := range changed {
		h := s.take(&cache, now)
		profile := profileOf(h)
		text, _ := json.Marshal(profile) // strings always encode
		r := recorded{origin: unique.Make(s.to.origin), host: h, sum: maphash.Bytes(seed, text)}
		k := key{r.sum, s.sameUpdates}
		if all[k] == nil {
			all[k] = &arrival{change{At: now, Profile: profile, SameUpdates: s.sameUpdates}, map[fleet.HostID]recorded{}}
		}
		for _, id := range hosts {
			all[k].next[id] = r
		}
	}
	return slices.Collect(maps.Values(all))
}

// batch is the open segment with changes that are not stored yet.
type batch struct {
	*Journal
	now     time.Time
	changes []change
	weight  int
	next    map[fleet.HostID]recorded
}

func (j *Journal) newBatch(now time.Time) *batch {
	b := &batch{Journal: j, now: now, changes: slices.Clip(j.open), next: map[fleet.HostID]recorded{}}
	for _, c := range b.changes {
		b.weight += c.weight()
	}
	return b
}

// add takes the hosts whose profile differs from their last, and returns those that are over their quota.
func (b *batch) add(a *arrival) (postponed change) {
	c, postponed, now := a.change, a.change, b.now.Unix()
	for id, r := range a.next {
		switch was := b.last[id]; {
		case was.sum == r.sum:
			r.paidUntil = was.paidUntil
			b.next[id] = r
		case was.paidUntil-now >= changeBurst*changeEvery:
			postponed.Hosts = append(postponed.Hosts, id)
		default:
			r.paidUntil = max(was.paidUntil, now) + changeEvery
			b.next[id], c.Hosts = r, append(c.Hosts, id)
		}
	}
	if len(c.Hosts) > 0 {
		slices.Sort(c.Hosts) // they compress better
		b.changes, b.weight = append(b.changes, c), b.weight+c.weight()
	}
	return postponed
}

// save writes the segment. Numbers start from the time, so no server overwrites another's segment.
func (b *batch) save(ctx context.Context) error {
	if len(b.changes) > len(b.open) {
		if len(b.open) == 0 {
			b.number = max(b.number+1, b.now.UnixMicro())
		}
		if err := b.Paused(func() error { return b.write(ctx, b.openName(), b.changes) }); err != nil {
			return err
		}
	}
	if b.open = b.changes; b.weight >= segmentWeight {
		b.open = nil
	}
	b.writing.Lock()
	defer b.writing.Unlock()
	maps.Copy(b.last, b.next)
	return nil
}

func (j *Journal) openName() store.UpdateFile {
	return store.UpdateFile(fmt.Sprintf("%s%019d", prefix, j.number))
}

// replay passes every change that may concern a CVE to each, oldest first, up to the hosts' latest reports.
func (j *Journal) replay(ctx context.Context, id cve.ID, each func(change)) error {
	closed, recent, err := j.contents(ctx, id)
	if err != nil {
		return err
	}
	for _, name := range closed {
		changes, err := j.load(ctx, name)
		if err != nil {
			return err
		}
		for _, c := range changes {
			each(c)
		}
	}
	for _, c := range recent {
		each(c)
	}
	return nil
}

func (j *Journal) load(ctx context.Context, name store.UpdateFile) (changes []change, err error) {
	file, err := j.Files.LoadUpdateFile(ctx, name)
	if err == nil {
		changes, err = decode(file)
	}
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", name, err)
	}
	return changes, nil
}

// contents returns the closed segments in order, and the changes after them. Of the imported
// segments, it returns only those of one CVE.
func (j *Journal) contents(ctx context.Context, id cve.ID) (closed []store.UpdateFile, recent []change, err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	postponed, err := j.poll(ctx)
	if err != nil {
		return nil, nil, err
	}
	closed, err = j.Files.ListUpdateFiles(ctx, prefix)
	closed = slices.DeleteFunc(closed, func(name store.UpdateFile) bool {
		of := importedCVE(name)
		return of != "" && of != id || len(j.open) > 0 && name == j.openName()
	})
	return closed, slices.Concat(j.open, postponed), err
}
