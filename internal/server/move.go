package server

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/afloat-project/afloat/internal/server/enrol"
	"github.com/afloat-project/afloat/internal/server/store"
)

// MovedName is in a state directory whose store is on a cluster. It says since when.
const MovedName = "moved"

// MovedError says that a server was started without the cluster that has its store, or on one
// with a store of its own.
type MovedError struct{ Why, Hint string }

func (e *MovedError) Error() string { return e.Why }

// ownStore is the folder of the embedded store.
const ownStore = "jetstream/jetstream"

func (f *front) has(name string) bool {
	_, err := f.roots[0].Stat(name)
	return err == nil
}

// dropForeign puts aside what a server of a cluster has kept under other keys: its package started
// it once, before it was given those of the cluster.
func (f *front) dropForeign() error {
	if f.cfg.Cluster == nil || !f.has(ownStore) {
		return nil
	}
	claims, err := f.identity.Claims(nil)
	if err != nil || f.has(ownStore+"/"+claims.Storage) || f.has(ownStore+"/"+claims.Account) {
		return err
	}
	return errors.Join(f.roots[0].RemoveAll(headKept), f.retire(context.Background()))
}

// placed refuses to begin anew where there is a store elsewhere: hosts would be strangers.
func (f *front) placed() error {
	moved, kept := f.has(MovedName), f.has(ownStore)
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
	if err := f.openDirs(); err != nil {
		f.close()
		return fmt.Errorf("move the store: %w", err)
	}
	defer func() { f.close(); err = errors.Join(err, GiveBack(cfg.Dir)) }()
	if f.identity, err = enrol.Load(f.roots[0]); err != nil {
		return fmt.Errorf("move the store: %w", err)
	}
	cluster, err := cfg.Cluster.Dial("move", cfg.Log)
	if err != nil {
		return fmt.Errorf("move the store: %w", err)
	}
	defer cluster.Close()
	m := &move{front: f, cluster: cluster, each: each, shared: store.Options{Shared: true, Replicas: cfg.Cluster.Replicas, Bundles: f.roots[1]}}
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
	case m.has(MovedName):
		return &MovedError{"what this server kept was moved already", "start it with --nats"}
	case !m.has(ownStore):
		return &MovedError{"there is nothing to move: no server has kept anything in this state directory", "start the server with --nats"}
	}
	return inOrder(ctx, m.there.Vacate, m.copyOut, m.shareRest, m.mark, m.claim, m.retire)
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
	own, err := m.openOwn()
	if err != nil {
		return err
	}
	defer func() { own.Close(); m.embedded.Close(); m.embedded = nil }()
	if err := store.Disown(ctx, own); err != nil {
		return err
	}
	return store.Ferry(ctx, own, m.cluster, m.shared, m.each)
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
	if err := m.handOverWaiting(ctx, m.there); err != nil {
		return err
	}
	b, err := openSharedBrake(ctx, m.roots[0], m.there)
	if err != nil {
		return err
	}
	return b.saveHere()
}

func (f *front) mark(context.Context) error {
	if f.has(MovedName) {
		return nil
	}
	return enrol.WriteFile(f.roots[0], MovedName, []byte(time.Now().UTC().Format(time.RFC3339)+"\n"))
}

func (m *move) claim(ctx context.Context) error { return m.there.Claim(ctx, m.identity.Name()) }

// back brings the store from the cluster. No server can lead there afterwards.
func (m *move) back(ctx context.Context) error {
	node, err1 := nodeName(m.roots[0])
	owner, abandoned, err2 := m.there.Owner(ctx)
	switch err := errors.Join(err1, err2); {
	case err != nil:
		return err
	case m.has(ownStore) && !m.has(MovedName):
		return &MovedError{"this server has a store of its own", "start it without --nats"}
	case owner == "":
		return &MovedError{"no server has kept anything on this cluster", "give the --nats and --nats-creds of the servers"}
	case !abandoned || owner != node || !m.has(ownStore): // else all but the last step was done before
		if err := m.takeOver(ctx, node); err != nil {
			return err
		}
	}
	return m.roots[0].Remove(MovedName)
}

// takeOver copies the store under the lease, so that no server writes meanwhile.
func (m *move) takeOver(ctx context.Context, node string) error {
	if err := m.claim(ctx); err != nil {
		return err
	}
	name, err := processName(m.roots[0])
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
		return inOrder(ctx, m.mark, m.there.FetchBundles, m.carryBrake, m.retire, m.copyBack, lease.Check,
			func(ctx context.Context) error { return m.there.Abandon(ctx, node) })
	})
}

func (m *move) copyBack(ctx context.Context) error { return m.fill(ctx, m.cluster, m.each) }

// fill makes the embedded store a copy of another.
func (f *front) fill(ctx context.Context, from *nats.Conn, each func(string, uint64)) error {
	own, err := f.openOwn()
	if err != nil {
		return err
	}
	defer own.Close()
	if err := store.Ferry(ctx, from, own, store.Options{Replicas: 1}, each); err != nil {
		return err
	}
	return store.Disown(ctx, own)
}

// openOwn starts the embedded server without letting anybody in.
func (f *front) openOwn() (*nats.Conn, error) {
	var err error
	f.embedded, err = store.Embed(store.EmbedConfig{Dir: f.cfg.Dir + "/jetstream", Listen: f.cfg.NATSListen, TLS: f.identity.CA().TLS(nil),
		Stores: true, Identity: f.identity, Log: f.log})
	if err != nil {
		return nil, err
	}
	return f.embedded.Connect()
}

// retire puts the embedded store aside, and drops its second copies: they would mend the
// next one with what is old by then.
func (f *front) retire(context.Context) error {
	dir, err := f.roots[0].Open(".")
	if err != nil {
		return err
	}
	names, err := dir.Readdirnames(-1)
	dir.Close()
	for _, name := range names {
		if strings.HasSuffix(name, ".copy") {
			err = errors.Join(err, f.roots[0].Remove(name))
		}
	}
	if f.has(ownStore) {
		err = errors.Join(err, f.roots[0].Rename(ownStore, "jetstream/before-"+time.Now().UTC().Format("20060102T150405.000")))
	}
	return errors.Join(err, os.MkdirAll(f.cfg.Dir+"/jetstream", 0o700))
}
