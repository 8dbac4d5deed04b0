package server

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
	"github.com/afloat-project/afloat/internal/server/task"
)

// written are the newest values of keys that have changed in the store, whoever wrote them.
type written[K comparable, V any] struct {
	mu  sync.Mutex // guards all
	all map[K]V
}

func (w *written[K, V]) note(key K, value V) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.all == nil {
		w.all = map[K]V{}
	}
	w.all[key] = value
}

func (w *written[K, V]) take() (all map[K]V) {
	w.mu.Lock()
	defer w.mu.Unlock()
	all, w.all = w.all, nil
	return all
}

// reconcile has the owner learn of writes that it has not seen succeed: the last one of a leader
// that froze, or one whose answer was lost. Else they would take effect at the next failover.
func (s *Server) reconcile(ctx context.Context) {
	m := s.member
	for task.Sleep(ctx, time.Second) {
		hosts, bundles := m.hosts.take(), m.bundles.take()
		if len(hosts)+len(bundles) == 0 || tell(ctx, s, func(o *owner) { o.dropKnown(hosts, bundles) }) != nil {
			continue
		}
		for id, reg := range hosts { // read anew: what was noted may be older than what the owner has
			if s.changeHost(ctx, id, func(*enrol.Registration) {}) != nil {
				m.hosts.note(id, reg)
			}
		}
		for d, state := range bundles {
			if _, err := s.changeBundle(ctx, d, func(*store.CatalogEntry) {}); err != nil && !errors.Is(err, store.ErrNotFound) {
				m.bundles.note(d, state)
			}
		}
	}
}

// dropKnown leaves what the owner knows otherwise, or not at all.
func (o *owner) dropKnown(hosts map[fleet.HostID]enrol.Registration, bundles map[bundle.Digest]store.BundleState) {
	maps.DeleteFunc(hosts, func(id fleet.HostID, r enrol.Registration) bool {
		h := o.hosts[id]
		return h != nil && h.reg.Mode == r.Mode && maps.Equal(h.reg.Labels, r.Labels) && h.reg.Revoked.Equal(r.Revoked) && h.reg.Locked.Equal(r.Locked)
	})
	maps.DeleteFunc(bundles, func(d bundle.Digest, state store.BundleState) bool { return o.catalog[d].State == state })
}
