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
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/advisory"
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
	last map[fleet.HostID]recorded
	// open is the segment that is rewritten until it is full, and number its place in the journal.
	open   []change
	number int64
	// imports are not stored yet. imported is read by the event loop.
	imports  map[store.UpdateFile]change
	imported atomic.Bool

	advisories *advisory.Data // these two belong to the event loop
	feeds      int
}

// recorded is the last stored profile of a host.
type recorded struct {
	origin unique.Handle[origin]
	sum    uint64
	// paidUntil, in Unix seconds, grows by changeEvery with each change.
	paidUntil int64
}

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
	changed map[step]*input
	gone    []fleet.HostID
	next    int // the place of the next host
	done    bool
}

// scan looks at the next hosts. One that moves to an earlier place meanwhile is left to the next poll.
func (j *Journal) scan(v *inventory.Inventory, s *scan) {
	if j.advisories != v.Updates.Advisories {
		j.advisories, j.feeds = v.Updates.Advisories, j.feeds+1
	}
	ids := v.Hosts()
	from, to := min(s.next, len(ids)), min(s.next+scanHosts, len(ids))
	for _, id := range ids[from:to] {
		h := v.Host(id)
		o := originOf(v, h, j.feeds)
		was, known := j.last[id]
		if h.Report.Boot == "" || known && was.origin.Value() == o {
			continue
		}
		key := step{o, known && was.origin.Value().list == o.list}
		if s.changed[key] == nil {
			s.changed[key] = &input{step: key, fixes: v.Catalog[o.bundle].Fixes(o.partial), updates: v.Updates.List(o.list), advisories: j.advisories}
		}
		s.changed[key].hosts = append(s.changed[key].hosts, id)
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
	found := scan{changed: map[step]*input{}}
	for !found.done {
		if err := j.InLoop(ctx, func(v *inventory.Inventory) { j.scan(v, &found) }); err != nil {
			return nil, err
		}
	}
	if j.last == nil {
		j.last = map[fleet.HostID]recorded{}
	}
	for _, id := range found.gone {
		delete(j.last, id)
	}
	b := j.newBatch(j.Now().UTC().Round(0))
	for _, in := range found.changed {
		if late := b.add(in); len(late.Hosts) > 0 {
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
func (b *batch) add(in *input) (postponed change) {
	c := change{At: b.now, Profile: in.profile(), SameUpdates: in.sameUpdates}
	postponed = c
	text, _ := json.Marshal(c.Profile) // strings always encode
	handle, sum, now := unique.Make(in.origin), maphash.Bytes(seed, text), b.now.Unix()
	for _, id := range in.hosts {
		switch was := b.last[id]; {
		case was.sum == sum:
			b.next[id] = recorded{handle, sum, was.paidUntil}
		case was.paidUntil-now >= changeBurst*changeEvery:
			postponed.Hosts = append(postponed.Hosts, id)
		default:
			b.next[id], c.Hosts = recorded{handle, sum, max(was.paidUntil, now) + changeEvery}, append(c.Hosts, id)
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
