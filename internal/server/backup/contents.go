package backup

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Contents are the parts of a restored state that grant access or change hosts.
type Contents struct {
	Keys   []Credential `json:"valid_keys,omitempty"`
	Tokens []Credential `json:"valid_tokens,omitempty"`
	// RevokedKeys and RevokedTokens take their place if the restore revokes them.
	RevokedKeys   []Credential `json:"revoked_keys,omitempty"`
	RevokedTokens []Credential `json:"revoked_tokens,omitempty"`
	Hosts         int          `json:"hosts,omitempty"`
	EnrolledHosts []Host       `json:"enrolled_hosts,omitempty"`
	RevokedHosts  []Host       `json:"revoked_hosts,omitempty"`
	Policies      []string     `json:"suspended_policies,omitempty"`
	// ActivePolicies take the place of Policies if the restore suspends nothing.
	ActivePolicies []string `json:"active_policies,omitempty"`
	// Paused are the rollouts that the restore pauses. Active are the others that may change hosts.
	Paused      []string `json:"paused_rollouts,omitempty"`
	Active      []string `json:"active_rollouts,omitempty"`
	Acceptances []string `json:"acceptances,omitempty"`

	server      string // the name of its identity
	enrollments store.Enrollments
}

// Credential is a valid API key or join token.
type Credential struct {
	ID      string    `json:"id"`
	Name    string    `json:"name,omitempty"`
	Role    string    `json:"role,omitempty"`
	Expires time.Time `json:"expires"`
}

// List reads a restored state directory. It works on a copy of the store, so that the server's
// first start finds the files as they were backed up.
func List(ctx context.Context, path string, now time.Time) (c Contents, err error) {
	scratch, err := os.MkdirTemp(path, "backup-")
	if err != nil {
		return c, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	identity, err := os.ReadFile(filepath.Join(path, "identity.json"))
	if err == nil {
		err = errors.Join(os.WriteFile(filepath.Join(scratch, "identity.json"), identity, 0o600),
			os.CopyFS(filepath.Join(scratch, "jetstream"), os.DirFS(filepath.Join(path, "jetstream"))))
	}
	if err != nil {
		return c, err
	}
	dir, err := statedir.Load(scratch)
	if err != nil {
		return c, err
	}
	defer dir.Close()
	c.server = dir.Identity.Name()
	err = dir.WithStore(slog.New(slog.DiscardHandler), func(conn *nats.Conn) error {
		s, err := store.Open(ctx, conn, store.Options{Replicas: 1, Bundles: dir.Bundles})
		if err != nil {
			return err
		}
		return errors.Join(c.addCredentials(ctx, s, now), c.addDecisions(ctx, s, now), s.Close())
	})
	return c, err
}

func (c *Contents) addCredentials(ctx context.Context, s *store.Store, now time.Time) error {
	keys, keysErr := s.AllAccess(ctx)
	all, err := s.Enrollments(ctx)
	c.enrollments = all
	for _, k := range keys {
		if !k.Revoked && now.Before(k.Expires) {
			c.Keys = append(c.Keys, Credential{k.ID, k.Name, k.Role, k.Expires})
		}
	}
	uses := enrol.NewUses(slices.Clone(all.Hosts))
	for _, t := range all.Tokens {
		if t = uses.Renewed(t, now); t.State(len(uses.Hosts(t.ID)), now) == enrol.Valid {
			c.Tokens = append(c.Tokens, Credential{ID: t.ID, Expires: t.Expires})
		}
	}
	for _, h := range all.Hosts {
		if h.Revoked.IsZero() {
			c.Hosts++
			c.EnrolledHosts = append(c.EnrolledHosts, Host{h.Host, h.Name})
		}
	}
	slices.SortFunc(c.EnrolledHosts, Host.compare)
	return errors.Join(keysErr, err)
}

func (c *Contents) addDecisions(ctx context.Context, s *store.Store, now time.Time) error {
	decided := state.New()
	snap, err := s.LoadSnapshot(ctx, math.MaxUint64)
	if err == nil && snap.Seq > 0 {
		decided, err = state.Restore(snap.Data)
	}
	if err != nil {
		return err
	}
	history := store.History{Log: s.Events, Last: snap.Seq, Apply: func(e store.Event) error {
		if e.Record == nil {
			return nil
		}
		return decided.Apply(*e.Record)
	}}
	if err := s.Events.Replay(ctx, snap.Seq, history.Take); err != nil {
		return err
	}
	c.Policies = slices.Sorted(maps.Keys(decided.Standing))
	for _, r := range decided.Active() {
		if r.Phase == rollout.PhaseRunning {
			c.Paused = append(c.Paused, r.ID)
		} else if r.Phase != rollout.PhasePaused {
			c.Active = append(c.Active, r.ID)
		}
	}
	for _, a := range decided.Acceptances() {
		if now.Before(a.Until) {
			c.Acceptances = append(c.Acceptances, a.ID)
		}
	}
	return nil
}
