package store

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/base/durable"
)

// copyName is a file that holds a second copy of the registry: hosts, tokens,
// catalog, withdrawals and feeds. One damaged byte can cost the store a whole bucket,
// and it says nothing then; hosts would be strangers, and revoked ones guests.
const copyName = "registry.copy"

// place is where an entry belongs.
type place struct{ bucket, key string }

// registryCopy appends what changes to the second copy.
type registryCopy struct {
	copyFile
	end int64 // guarded by mu

	disk   sync.Mutex // held while the file is synced, guards synced
	synced int64
}

// mirrored is a bucket whose changes go to the second copy as well.
type mirrored struct {
	jetstream.KeyValue
	to *registryCopy
}

// Create implements jetstream.KeyValue.
func (m mirrored) Create(ctx context.Context, key string, value []byte, opts ...jetstream.KVCreateOpt) (uint64, error) {
	revision, err := m.KeyValue.Create(ctx, key, value, opts...)
	if err == nil {
		m.to.add(entry{m.Bucket(), key, revision, value})
	}
	return revision, err
}

// Update implements jetstream.KeyValue. It waits for the disk: a copy that is
// behind could let a revoked host back in.
func (m mirrored) Update(ctx context.Context, key string, value []byte, revision uint64) (uint64, error) {
	revision, err := m.KeyValue.Update(ctx, key, value, revision)
	if err == nil {
		m.to.sync(m.to.add(entry{m.Bucket(), key, revision, value}))
	}
	return revision, err
}

// add returns where the copy ends with the entry.
func (c *registryCopy) add(e entry) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.file == nil {
		return 0
	}
	n, err := c.write(e)
	if err != nil {
		c.drop()
		return 0
	}
	c.end += int64(n)
	return c.end
}

// drop gives the copy up until the next start writes it anew: one that lacks a
// change is worse than none. The caller holds mu.
func (c *registryCopy) drop() {
	_ = c.file.Close()         // what is in it does not matter any more
	_ = c.dir.Remove(copyName) // one that stays is older than the store, which wins
	c.file = nil
	c.failed.Store(true)
}

// sync waits until the disk has the copy up to end. Many who wait share one sync.
func (c *registryCopy) sync(end int64) {
	c.disk.Lock()
	defer c.disk.Unlock()
	if end <= c.synced {
		return
	}
	c.mu.Lock()
	file, upTo := c.file, c.end
	c.mu.Unlock()
	if file == nil {
		return
	}
	if err := file.Sync(); err != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.drop()
		return
	}
	c.synced = upTo
}

// newest returns the newest entry of each place. Damaged lines are left out:
// the store most likely has what they held.
func (c *registryCopy) newest() (map[place]entry, error) {
	newest := map[place]entry{}
	err := c.read(copyName, func(e entry) {
		if e.Revision > newest[e.place()].Revision {
			newest[e.place()] = e
		}
	})
	return newest, err
}

func (e entry) place() place { return place{e.Bucket, e.Key} }

// mend gives the buckets back what they have lost, and begins the copy anew. It
// returns how many entries were lost in each bucket. A bucket that has lost
// anything is made anew: what is written to damaged files may be lost again.
func (c *registryCopy) mend(ctx context.Context, js jetstream.JetStream, unwritten map[string]bool, buckets ...*jetstream.KeyValue) (map[string]int, error) {
	copied, err := c.newest()
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", copyName, err)
	}
	lost, all := map[string]int{}, map[place]entry{}
	for _, kv := range buckets {
		var err error
		has := map[place]entry{}
		if !unwritten[(*kv).Bucket()] {
			has, err = entries(ctx, *kv)
		}
		if err != nil && (!errors.Is(err, errStalled) || len(copied) == 0) {
			return nil, err
		}
		if err != nil {
			lost[(*kv).Bucket()]++ // what does not come is not read again
		}
		for at, e := range copied {
			if at.bucket == (*kv).Bucket() && e.Revision > has[at].Revision {
				has[at] = e
				lost[at.bucket]++
			}
		}
		maps.Copy(all, has)
	}
	if err := c.begin(all); err != nil || len(lost) == 0 {
		return lost, err
	}
	for _, kv := range buckets {
		if lost[(*kv).Bucket()] == 0 {
			continue
		}
		if err := anew(ctx, js, kv, all); err != nil {
			return nil, fmt.Errorf("recreate %s: %w", (*kv).Bucket(), err)
		}
	}
	return lost, c.begin(all)
}

// anew replaces a bucket by one with these entries, and notes their new revisions.
func anew(ctx context.Context, js jetstream.JetStream, kv *jetstream.KeyValue, all map[place]entry) error {
	name := (*kv).Bucket()
	status, err := (*kv).Status(ctx)
	if err != nil {
		return err
	}
	if err := js.DeleteKeyValue(ctx, name); err != nil {
		return err
	}
	if *kv, err = js.CreateKeyValue(ctx, status.Config()); err != nil {
		return err
	}
	for at, e := range all {
		if at.bucket != name {
			continue
		}
		if e.Revision, err = (*kv).Create(ctx, e.Key, e.Value); err != nil {
			return err
		}
		all[at] = e
	}
	return nil
}

// begin replaces the copy, and opens it for what comes.
func (c *registryCopy) begin(all map[place]entry) error {
	if err := c.close(); err != nil {
		return err
	}
	return c.replace(all)
}

// replace is begin for a caller that closes the old file itself.
func (c *registryCopy) replace(all map[place]entry) error {
	lines := make([][]byte, 0, len(all))
	for _, e := range all {
		line, err := e.line(c.owner)
		if err != nil {
			return fmt.Errorf("copy %s %s: %w", e.Bucket, e.Key, err)
		}
		lines = append(lines, line)
	}
	data := slices.Concat(lines...)
	err := durable.WriteIn(c.dir, copyName, data, 0o600)
	if err == nil {
		c.file, err = c.dir.OpenFile(copyName, os.O_WRONLY|os.O_APPEND, 0)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", copyName, err)
	}
	c.end, c.synced = int64(len(data)), int64(len(data))
	return nil
}

// stallLimit is how long a bucket may deliver nothing while it says there is more.
const stallLimit = 5 * time.Second

// errStalled says that a bucket does not deliver what it says it has.
var errStalled = errors.New("the store's files are damaged, or the disk is not responding")

// entries lists a bucket as it is. With errStalled it returns what came.
func entries(ctx context.Context, kv jetstream.KeyValue) (map[place]entry, error) {
	all := map[place]entry{}
	err := eachValue(ctx, kv, stallLimit, func(e jetstream.KeyValueEntry) error {
		if e.Operation() == jetstream.KeyValuePut {
			all[place{kv.Bucket(), e.Key()}] = entry{kv.Bucket(), e.Key(), e.Revision(), e.Value()}
		}
		return nil
	})
	return all, err
}
