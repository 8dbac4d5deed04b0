package store

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// AddToken records a new join token.
func (s *Store) AddToken(ctx context.Context, t enrol.Token) error {
	return create(ctx, s.tokens, t.ID, t)
}

// Token implements enrol.Registry.
func (s *Store) Token(ctx context.Context, id string) (enrol.Token, error) {
	t, _, err := get[enrol.Token](ctx, s.tokens, id)
	return t, err
}

// ChangeToken replaces a token by compare and swap.
func (s *Store) ChangeToken(ctx context.Context, id string, fn func(enrol.Token) (enrol.Token, error)) error {
	return update(ctx, s.tokens, id, fn)
}

// Tokens lists every join token, used ones included.
func (s *Store) Tokens(ctx context.Context) ([]enrol.Token, error) {
	return list[enrol.Token](ctx, s.tokens)
}

// AddHost implements enrol.Registry: a host that is there already stays as it is.
func (s *Store) AddHost(ctx context.Context, r enrol.Registration) (enrol.Registration, error) {
	err := change(ctx, s.hosts, string(r.Host), func(old enrol.Registration, found bool) (enrol.Registration, error) {
		if found {
			r = old
		}
		return r, nil
	})
	return r, err
}

// Host implements enrol.Registry.
func (s *Store) Host(ctx context.Context, id fleet.HostID) (enrol.Registration, error) {
	r, _, err := get[enrol.Registration](ctx, s.hosts, string(id))
	return r, err
}

// ChangeHost replaces a registration by compare and swap.
func (s *Store) ChangeHost(ctx context.Context, id fleet.HostID, fn func(enrol.Registration) (enrol.Registration, error)) error {
	return update(ctx, s.hosts, string(id), fn)
}

// Hosts lists every registration, revoked ones included.
func (s *Store) Hosts(ctx context.Context) ([]enrol.Registration, error) {
	return list[enrol.Registration](ctx, s.hosts)
}

// FollowHosts calls each for every registration, and for each that changes, until ctx ends;
// settled after those that there were at first, and then after some of them.
func (s *Store) FollowHosts(ctx context.Context, each func(enrol.Registration), settled func() error) error {
	return follow(ctx, s.hosts, each, settled)
}

// SettleTokens moves the hosts that the first servers kept in their tokens to
// records of their own, where they are missing. Call it at start.
func (s *Store) SettleTokens(ctx context.Context) error {
	tokens, err := s.Tokens(ctx)
	if err != nil {
		return fmt.Errorf("migrate tokens: %w", err)
	}
	for _, t := range tokens {
		if len(t.Redeemed) == 0 {
			continue
		}
		for _, r := range t.Redeemed {
			if _, err := s.AddHost(ctx, r); err != nil {
				return fmt.Errorf("migrate tokens: %w", err)
			}
		}
		err := s.ChangeToken(ctx, t.ID, func(t enrol.Token) (enrol.Token, error) { t.Redeemed = nil; return t, nil })
		if err != nil {
			return fmt.Errorf("migrate tokens: %w", err)
		}
	}
	return nil
}

// LastReport is the newest report of one host.
type LastReport struct {
	At     time.Time   `json:"at"` // when the server got it
	Report wire.Report `json:"report"`
	// OfflineSince is when the host was last known to be online, if it has gone offline.
	OfflineSince time.Time `json:"offline_since,omitzero"`
	// SharedSince is set while several machines use the host's identity.
	SharedSince time.Time `json:"shared_since,omitzero"`
	// FalseCrashes are the IDs of the crashes that only copies of the host have reported.
	FalseCrashes []string `json:"false_crashes,omitempty"`
	// Copies are the boots of the other machines that have used the identity.
	Copies []string `json:"copies,omitempty"`
}

const reportSubject = "$KV.AFLOAT_REPORTS."

// SaveReport keeps a host's last report. It does not wait for the disk: see Failures.TakeLostReports.
func (s *Store) SaveReport(r LastReport) error {
	data, err := json.Marshal(r)
	if err != nil {
		return fmt.Errorf("save report: %w", err)
	}
	if _, err := s.js.PublishAsync(reportSubject+string(r.Report.Host), data); err != nil {
		return fmt.Errorf("save report: %w", err)
	}
	return nil
}

// reportsPending bounds how many reports are on their way to the disk.
const reportsPending = 1000

// RoomForReport says whether SaveReport would go through without waiting.
func (s *Store) RoomForReport() bool { return s.js.PublishAsyncPending() < reportsPending }

// Reports lists the last report of every host.
func (s *Store) Reports(ctx context.Context) ([]LastReport, error) {
	return list[LastReport](ctx, s.reports)
}

// AddAccess records a new key for operators elsewhere.
func (s *Store) AddAccess(ctx context.Context, a enrol.Access) error {
	return create(ctx, s.access, a.ID, a)
}

// Access is one of them.
func (s *Store) Access(ctx context.Context, id string) (enrol.Access, error) {
	a, _, err := get[enrol.Access](ctx, s.access, id)
	return a, err
}

// ChangeAccess replaces one by compare and swap.
func (s *Store) ChangeAccess(ctx context.Context, id string, fn func(enrol.Access) enrol.Access) error {
	return update(ctx, s.access, id, func(old enrol.Access) (enrol.Access, error) { return fn(old), nil })
}

// AllAccess lists them, ended ones included.
func (s *Store) AllAccess(ctx context.Context) ([]enrol.Access, error) {
	return list[enrol.Access](ctx, s.access)
}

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
