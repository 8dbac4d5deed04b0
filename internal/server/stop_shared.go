package server

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/store"
)

// openSharedBrake reads whether everything is stopped, here or for all servers of a cluster.
func openSharedBrake(ctx context.Context, dir *os.Root, cluster *store.Store) (*brake, error) {
	b := openBrake(dir)
	b.cluster = cluster
	return b, b.share(ctx)
}

// share makes one state of this server's and the cluster's. Both only ever gain stops and
// their ends, so it does no harm when it comes late, or from a leader that was deposed.
func (b *brake) share(ctx context.Context) error {
	if b.cluster == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, appendLimit)
	defer cancel()
	return b.cluster.ChangeKept(ctx, "stop", b.merge)
}

func (b *brake) merge(data []byte) ([]byte, error) {
	var shared stopFile
	if err := json.Unmarshal(data, &shared); err != nil && len(data) > 0 {
		return nil, fmt.Errorf("read whether everything is stopped: %w", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	next := shared.Merge(b.state.Brake)
	if !next.Stop.Same(b.state.Stop) {
		b.turn(next.Stop != nil)
		b.untold = true
	}
	b.state.Brake = next
	if shared.Freed.After(b.state.Freed) {
		b.state.Freed = shared.Freed
	}
	for _, e := range shared.Unaudited {
		b.toAudit(e)
	}
	return json.Marshal(b.state)
}

// news says, once, that the cluster has changed the brake.
func (b *brake) news() (news bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	news, b.untold = b.untold, false
	return news
}

// handOverBrake gives the cluster what a server that does not lead knows of stops: it may have
// taken one while it was cut off.
func handOverBrake(ctx context.Context, dir *os.Root, cluster *store.Store) error {
	if _, err := dir.Stat(stopName); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := openSharedBrake(ctx, dir, cluster); err != nil {
		return err
	}
	return dir.Remove(stopName)
}

// waitingDir has a stop that was given while nobody led, until the cluster has it.
const waitingDir = "waiting"

// KeepStop takes a stop while no server leads, for whoever leads next.
func (m *Member) KeepStop(who audit.Actor, reason string) error {
	m.waiting.Lock()
	defer m.waiting.Unlock()
	if err := m.dir.Root.MkdirAll(waitingDir, 0o700); err != nil {
		return err
	}
	dir, err := m.dir.Root.OpenRoot(waitingDir)
	if err != nil {
		return err
	}
	defer dir.Close()
	b := openBrake(dir)
	if b.stopped() == nil { // else it is asked again
		stop := newStop(who, reason, nil)
		b.set(stop, nil, who, stop.Reason)
	}
	return b.saveHere()
}

// handOverWaiting gives the cluster the stop of KeepStop, if there is one.
func (f *front) handOverWaiting(ctx context.Context, cluster *store.Store) error {
	f.waiting.Lock()
	defer f.waiting.Unlock()
	dir, err := f.dir.Root.OpenRoot(waitingDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer dir.Close()
	return handOverBrake(ctx, dir, cluster)
}
