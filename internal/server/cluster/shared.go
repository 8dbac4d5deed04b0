package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/store"
)

// OpenShared reads whether everything is stopped, here or for all servers of a cluster.
func OpenShared(ctx context.Context, dir *os.Root, cluster *store.Store) (*EmergencyStop, error) {
	b := Open(dir)
	b.cluster = cluster
	return b, b.share(ctx)
}

// shareLimit bounds one request to the cluster.
const shareLimit = 5 * time.Second

// share makes one state of this server's and the cluster's. Both only ever gain stops and
// their ends, so it does no harm when it comes late, or from a leader that was deposed.
func (b *EmergencyStop) share(ctx context.Context) error {
	if b.cluster == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, shareLimit)
	defer cancel()
	return b.cluster.ChangeKept(ctx, "stop", b.merge)
}

func (b *EmergencyStop) merge(data []byte) ([]byte, error) {
	var shared stopFile
	if err := json.Unmarshal(data, &shared); err != nil && len(data) > 0 {
		return nil, fmt.Errorf("read the emergency stop state: %w", err)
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
func (b *EmergencyStop) news() (news bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	news, b.untold = b.untold, false
	return news
}

// HandOver gives the cluster what a server that does not lead knows of stops: it may have
// taken one while it was cut off.
func HandOver(ctx context.Context, dir *os.Root, cluster *store.Store) error {
	if _, err := dir.Stat(FileName); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if _, err := OpenShared(ctx, dir, cluster); err != nil {
		return err
	}
	return dir.Remove(FileName)
}

// waitingDir has a stop that was given while nobody led, until the cluster has it.
const waitingDir = "waiting"

// Pending holds that stop for the state directory Dir.
type Pending struct {
	Dir *os.Root
	mu  sync.Mutex // guards waitingDir
}

// KeepStop takes a stop while no server leads, for whoever leads next.
func (p *Pending) KeepStop(who audit.Actor, reason string) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.Dir.MkdirAll(waitingDir, 0o700); err != nil {
		return err
	}
	dir, err := p.Dir.OpenRoot(waitingDir)
	if err != nil {
		return err
	}
	defer dir.Close()
	b := Open(dir)
	if b.Stopped() == nil { // else it is asked again
		stop := NewStop(who, reason, nil)
		b.Set(stop, nil, who, stop.Reason)
	}
	return b.SaveHere()
}

// HandOver gives the cluster the stop of KeepStop, if there is one.
func (p *Pending) HandOver(ctx context.Context, cluster *store.Store) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	dir, err := p.Dir.OpenRoot(waitingDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer dir.Close()
	return HandOver(ctx, dir, cluster)
}
