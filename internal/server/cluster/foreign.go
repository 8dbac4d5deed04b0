package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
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

// Reconciler is how the leader takes writes that it may not know of.
type Reconciler struct {
	// DropKnown deletes from both maps what the leader has already.
	DropKnown    func(context.Context, map[fleet.HostID]enrol.Registration, map[bundle.Digest]store.BundleState) error
	ReloadHost   func(context.Context, fleet.HostID) error
	ReloadBundle func(context.Context, bundle.Digest) error
}

// Reconcile has the leader learn of writes that it has not seen succeed: the last one of a leader
// that froze, or one whose answer was lost. Else they would take effect at the next failover.
func (m *ClusterNode) Reconcile(ctx context.Context, r Reconciler) {
	for task.Sleep(ctx, time.Second) {
		hosts, bundles := m.hosts.take(), m.bundles.take()
		if len(hosts)+len(bundles) == 0 || r.DropKnown(ctx, hosts, bundles) != nil {
			continue
		}
		for id, reg := range hosts { // read anew: what was noted may be older than what the leader has
			if err := r.ReloadHost(ctx, id); err != nil && !errors.Is(err, store.ErrNotFound) {
				m.hosts.note(id, reg)
			}
		}
		for d, state := range bundles {
			if err := r.ReloadBundle(ctx, d); err != nil && !errors.Is(err, store.ErrNotFound) {
				m.bundles.note(d, state)
			}
		}
	}
}
