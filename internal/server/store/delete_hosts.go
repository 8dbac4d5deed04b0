package store

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// DeleteHosts removes the registrations and reports of hosts, and leaves no markers behind. Each
// step leaves a store that opens without complaint, so it may be interrupted and repeated.
func (s *Store) DeleteHosts(ctx context.Context, ids []fleet.HostID) error {
	if err := (fenced{store: s}).check(ctx); err != nil {
		return fmt.Errorf("delete hosts: %w", err)
	}
	if s.copy != nil { // the next start would restore them from it
		if err := s.copy.remove(s.hosts.Bucket(), ids); err != nil {
			return fmt.Errorf("delete hosts: %w", err)
		}
	}
	for _, bucket := range []string{s.reports.Bucket(), s.hosts.Bucket()} {
		stream, err := s.js.Stream(ctx, "KV_"+bucket)
		for i := 0; i < len(ids) && err == nil; i++ {
			err = stream.Purge(ctx, jetstream.WithPurgeSubject("$KV."+bucket+"."+string(ids[i])))
		}
		if err != nil {
			return fmt.Errorf("delete hosts: %w", err)
		}
	}
	return nil
}

// remove writes the copy anew without the hosts, and without the older values of all other keys.
func (c *registryCopy) remove(bucket string, ids []fleet.HostID) error {
	c.disk.Lock()
	defer c.disk.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.file == nil {
		return nil
	}
	all, err := c.newest()
	if err != nil {
		return fmt.Errorf("read %s: %w", copyName, err)
	}
	for _, id := range ids {
		delete(all, place{bucket, string(id)})
	}
	old := c.file
	if err := c.replace(all); err != nil {
		c.file = old
		c.drop()
		return err
	}
	return old.Close()
}
