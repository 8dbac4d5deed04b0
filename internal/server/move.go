package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/estop"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// MovedError says that a server was started without the cluster that has its store, or on one
// with a store of its own.
type MovedError struct{ Why, Hint string }

func (e *MovedError) Error() string { return e.Why }

// dropForeign puts aside what a server of a cluster has kept under other keys: its package started
// it once, before it was given those of the cluster.
func (f *front) dropForeign() error {
	if f.cfg.Cluster == nil || !f.dir.Has(statedir.OwnStore) {
		return nil
	}
	claims, err := f.dir.Identity.Claims(nil)
	if err != nil || f.dir.Has(statedir.OwnStore+"/"+claims.Storage) || f.dir.Has(statedir.OwnStore+"/"+claims.Account) {
		return err
	}
	return errors.Join(f.dir.Root.RemoveAll(auditlog.HeadFile), f.dir.Retire(context.Background()))
}

// placed refuses to begin anew where there is a store elsewhere: hosts would be strangers.
func (f *front) placed() error {
	moved, kept := f.dir.Has(statedir.MovedName), f.dir.Has(statedir.OwnStore)
	switch {
	case moved && f.cfg.Cluster == nil:
		return &MovedError{"what this server kept was moved to a cluster", "give the same --nats; afloat cluster move --back brings it back here"}
	case !moved && kept && f.cfg.Cluster != nil:
		return &MovedError{"this server has kept everything in its state directory until now", "bring it to the cluster first: afloat cluster move; or, to add it to a fleet that is there, copy identity.json from one of that fleet's servers"}
	}
	return nil
}

// Move copies everything durable from the state directory to the cluster, or back, while no
// server runs.
func Move(ctx context.Context, cfg Config, back bool, each func(stream string, entries uint64)) (err error) {
	f := &front{cfg: cfg, log: cfg.Log}
	if _, err := os.Stat(filepath.Join(cfg.Dir, "identity.json")); err != nil { // before anything is changed there
		return &MovedError{fmt.Sprintf("there is nothing to move: %s is no server's state directory: %v", cfg.Dir, err), "name it with --state"}
	}
	if f.dir, err = statedir.Open(cfg.Dir); err != nil {
		return fmt.Errorf("move the store: %w", err)
	}
	defer func() { f.dir.Close(); err = errors.Join(err, statedir.GiveBack(cfg.Dir)) }()
	if f.dir.Identity, err = enrol.Load(f.dir.Root); err != nil {
		return fmt.Errorf("move the store: %w", err)
	}
	cluster, err := cfg.Cluster.Dial("move", cfg.Log)
	if err != nil {
		return fmt.Errorf("move the store: %w", err)
	}
	defer cluster.Close()
	m := &move{front: f, cluster: cluster, each: each, shared: store.Options{Shared: true, Replicas: cfg.Cluster.Replicas, Bundles: f.dir.Bundles}}
	if m.there, err = store.Open(ctx, cluster, m.shared); err != nil {
		return err
	}
	if back {
		return m.back(ctx)
	}
	return m.out(ctx)
}

// move is one way between a state directory and a cluster. The file MovedName says which of both
// has the store, and changes only when the copy is whole: a move that was cut off can be repeated.
type move struct {
	*front
	cluster *nats.Conn
	there   *store.Store
	shared  store.Options
	each    func(stream string, entries uint64)
}

// out brings the store to the cluster. What was here stays under another name.
func (m *move) out(ctx context.Context) error {
	switch {
	case m.dir.Has(statedir.MovedName):
		return &MovedError{"what this server kept was moved already", "start it with --nats"}
	case !m.dir.Has(statedir.OwnStore):
		return &MovedError{"there is nothing to move: no server has kept anything in this state directory", "start the server with --nats"}
	}
	return inOrder(ctx, m.there.Vacate, m.copyOut, m.shareRest, m.dir.MarkMoved, m.claim, m.dir.Retire)
}

func inOrder(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (m *move) copyOut(ctx context.Context) error {
	return m.dir.WithStore(m.log, func(own *nats.Conn) error {
		if err := store.Disown(ctx, own); err != nil {
			return err
		}
		return store.Ferry(ctx, own, m.cluster, m.shared, m.each)
	})
}

// shareRest gives the cluster what a server that is alone has in files.
func (m *move) shareRest(ctx context.Context) (err error) {
	if m.there, err = store.Open(ctx, m.cluster, m.shared); err != nil {
		return err
	}
	return inOrder(ctx, m.there.ShareBundles, m.carryBrake, func(ctx context.Context) error {
		return m.there.Keep(ctx, "sessions", nil) // of an earlier time on a cluster
	})
}

// carryBrake has both sides know whether everything is stopped.
func (m *move) carryBrake(ctx context.Context) error {
	if err := (&estop.Pending{Dir: m.dir.Root}).HandOver(ctx, m.there); err != nil {
		return err
	}
	b, err := estop.OpenShared(ctx, m.dir.Root, m.there)
	if err != nil {
		return err
	}
	return b.SaveHere()
}

func (m *move) claim(ctx context.Context) error { return m.there.Claim(ctx, m.dir.Identity.Name()) }

// back brings the store from the cluster. No server can lead there afterwards.
func (m *move) back(ctx context.Context) error {
	node, err1 := nodeName(m.dir.Root)
	owner, abandoned, err2 := m.there.Owner(ctx)
	switch err := errors.Join(err1, err2); {
	case err != nil:
		return err
	case m.dir.Has(statedir.OwnStore) && !m.dir.Has(statedir.MovedName):
		return &MovedError{"this server has a store of its own", "start it without --nats"}
	case owner == "":
		return &MovedError{"no server has kept anything on this cluster", "give the --nats and --nats-creds of the servers"}
	case !abandoned || owner != node || !m.dir.Has(statedir.OwnStore): // else all but the last step was done before
		if err := m.takeOver(ctx, node); err != nil {
			return err
		}
	}
	return m.dir.Root.Remove(statedir.MovedName)
}

// takeOver copies the store under the lease, so that no server writes meanwhile.
func (m *move) takeOver(ctx context.Context, node string) error {
	if err := m.claim(ctx); err != nil {
		return err
	}
	name, err := processName(m.dir.Root)
	if err != nil {
		return err
	}
	lease, err := m.there.Lead(ctx, name, leaseTTL)
	if held, ok := errors.AsType[*store.HeldError](err); ok {
		return &MovedError{"a server leads at " + held.URL, "stop all servers first; one that was killed is forgotten within seconds"}
	}
	if err != nil {
		return err
	}
	return keeping(ctx, lease, func(ctx context.Context) error {
		return inOrder(ctx, m.dir.MarkMoved, m.there.FetchBundles, m.carryBrake, m.dir.Retire, m.copyBack, lease.Check,
			func(ctx context.Context) error { return m.there.Abandon(ctx, node) })
	})
}

func (m *move) copyBack(ctx context.Context) error { return m.dir.Fill(ctx, m.cluster, m.log, m.each) }
