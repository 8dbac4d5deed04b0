package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/server/auditlog"
	"github.com/afloat-project/afloat/internal/server/statedir"
	"github.com/afloat-project/afloat/internal/server/store"
)

// dropForeign puts aside what a server of a cluster has kept under other keys: its package started
// it once, before it was given those of the cluster.
func (m *ClusterNode) dropForeign() error {
	if !m.Dir.Has(statedir.OwnStore) {
		return nil
	}
	claims, err := m.Dir.Identity.Claims(nil)
	if err != nil || m.Dir.Has(statedir.OwnStore+"/"+claims.Storage) || m.Dir.Has(statedir.OwnStore+"/"+claims.Account) {
		return err
	}
	return errors.Join(m.Dir.Root.RemoveAll(auditlog.HeadFile), m.Dir.Retire(context.Background()))
}

// placed refuses to join a cluster with a store of its own: hosts would be strangers.
func (m *ClusterNode) placed() error {
	if !m.Dir.Has(statedir.MovedName) && m.Dir.Has(statedir.OwnStore) {
		return problem.WithHint(errors.New("cannot join the cluster: this server still has a standalone store in its state directory"), "run \"afloat cluster move\" first; to add a server to an existing cluster, start from an empty state directory with a copy of that cluster's identity.json")
	}
	return nil
}

// Move copies everything durable from the state directory to the cluster, or back, while no
// server runs.
func Move(ctx context.Context, dir string, to *store.Cluster, log *slog.Logger, back bool, each func(stream string, entries uint64)) (err error) {
	m := &move{log: log, each: each}
	if _, err := os.Stat(filepath.Join(dir, "identity.json")); err != nil { // before anything is changed there
		return problem.WithHint(fmt.Errorf("nothing to move: %s is not a server's state directory: %w", dir, err), "set the directory with --state")
	}
	owner, err := statedir.OwnerOf(dir)
	if err != nil {
		return fmt.Errorf("move the store: %w", err)
	}
	defer owner.Close()
	if err := owner.Adopt(); err != nil {
		return fmt.Errorf("move the store: %w", err)
	}
	err = owner.Do(func(path string) (err error) {
		m.Dir, err = statedir.Load(path)
		return err
	})
	if err != nil {
		return fmt.Errorf("move the store: %w", err)
	}
	defer m.Dir.Close()
	cluster, err := to.Dial("move", log) // the owner may be unable to read the credentials
	if err != nil {
		return fmt.Errorf("move the store: %w", err)
	}
	defer cluster.Close()
	m.cluster, m.shared = cluster, store.Options{Shared: true, Replicas: to.Replicas, Bundles: m.Dir.Bundles}
	return owner.Do(func(string) error { return m.run(ctx, back) })
}

func (m *move) run(ctx context.Context, back bool) (err error) {
	if m.there, err = store.Open(ctx, m.cluster, m.shared); err != nil {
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
	Dir     *statedir.Dir
	log     *slog.Logger
	cluster *nats.Conn
	there   *store.Store
	shared  store.Options
	each    func(stream string, entries uint64)
}

// out brings the store to the cluster. What was here stays under another name.
func (m *move) out(ctx context.Context) error {
	switch {
	case m.Dir.Has(statedir.MovedName):
		return problem.WithHint(errors.New("this server's data was already moved to a cluster"), "start the server with --nats")
	case !m.Dir.Has(statedir.OwnStore):
		return problem.WithHint(errors.New("nothing to move: this state directory has no store"), "start the server with --nats")
	}
	return inOrder(ctx, m.there.Vacate, m.copyOut, m.shareRest, m.Dir.MarkMoved, m.claim, m.Dir.Retire)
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
	return m.Dir.WithStore(m.log, func(own *nats.Conn) error {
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
	if err := (&Pending{Dir: m.Dir.Root}).HandOver(ctx, m.there); err != nil {
		return err
	}
	b, err := OpenShared(ctx, m.Dir.Root, m.there)
	if err != nil {
		return err
	}
	return b.SaveHere()
}

func (m *move) claim(ctx context.Context) error { return m.there.Claim(ctx, m.Dir.Identity.Name()) }

// back brings the store from the cluster. No server can lead there afterwards.
func (m *move) back(ctx context.Context) error {
	node, err1 := nodeName(m.Dir.Root)
	owner, abandoned, err2 := m.there.Owner(ctx)
	switch err := errors.Join(err1, err2); {
	case err != nil:
		return err
	case m.Dir.Has(statedir.OwnStore) && !m.Dir.Has(statedir.MovedName):
		return problem.WithHint(errors.New("this server already has a standalone store"), "start the server without --nats")
	case owner == "":
		return problem.WithHint(errors.New("nothing to move: this cluster has no afloat data"), "use the same --nats and --nats-creds as the servers")
	case !abandoned || owner != node || !m.Dir.Has(statedir.OwnStore): // else all but the last step was done before
		if err := m.takeOver(ctx, node); err != nil {
			return err
		}
	}
	return m.Dir.Root.Remove(statedir.MovedName)
}

// takeOver copies the store under the lease, so that no server writes meanwhile.
func (m *move) takeOver(ctx context.Context, node string) error {
	if err := m.claim(ctx); err != nil {
		return err
	}
	name, err := processName(m.Dir.Root)
	if err != nil {
		return err
	}
	lease, err := m.there.Lead(ctx, name, leaseTTL)
	if held, ok := errors.AsType[*store.HeldError](err); ok {
		return problem.WithHint(errors.New("a server is still running as leader at "+held.URL), "stop all servers first; the lease of a killed server expires within seconds")
	}
	if err != nil {
		return err
	}
	return keeping(ctx, lease, func(ctx context.Context) error {
		return inOrder(ctx, m.Dir.MarkMoved, m.there.FetchBundles, m.carryBrake, m.Dir.Retire, m.copyBack, lease.Check,
			func(ctx context.Context) error { return m.there.Abandon(ctx, node) })
	})
}

func (m *move) copyBack(ctx context.Context) error { return m.Dir.Fill(ctx, m.cluster, m.log, m.each) }
