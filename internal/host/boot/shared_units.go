package boot

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/sdbus"
	"github.com/afloat-project/afloat/internal/host/transient"
)

// writableByTests are the directories for logs, run-time files and temporary files.
var writableByTests = []string{"/var/log", "/run", "/tmp"}

const (
	// reuseFor is how long after its start a unit takes further programs. It covers the tests before and after a small update.
	reuseFor = 20 * time.Second
	// sharedLimit ends a unit whose program hangs after this process has gone.
	sharedLimit = 10 * time.Minute
)

// SharedUnits is BySystemd for short programs. It gives a unit another program when its last one has ended, and has left no process.
// The zero value is ready, and it is safe for concurrent use.
type SharedUnits struct {
	// ReadOnly lets the programs write only to writableByTests.
	ReadOnly bool

	mu   sync.Mutex
	idle []*transient.Session
}

// Run is a Runner.
func (r *SharedUnits) Run(ctx context.Context, name string, args ...string) (string, error) {
	if err := subprocess.Check(name); err != nil {
		return "", err
	}
	session := r.take()
	defer r.release(session)
	out, err := runUnit(ctx, serviceOf(ctx, r.writable(), name, args), session)
	return out, called(err, name, args)
}

func (r *SharedUnits) writable() []string {
	if r.ReadOnly {
		return writableByTests
	}
	return nil
}

func (r *SharedUnits) take() *transient.Session {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = slices.DeleteFunc(r.idle, (*transient.Session).Closed)
	if last := len(r.idle) - 1; last >= 0 {
		session := r.idle[last]
		r.idle = r.idle[:last]
		return session
	}
	session := &transient.Session{Manager: sdbus.System, Service: sdbus.Service{Name: newUnitName(UnitPrefix), Description: "afloat runs checks of the host",
		Environment: programEnv, StopLimit: leftoverLimit, RunLimit: sharedLimit, Writable: r.writable()}}
	time.AfterFunc(reuseFor, session.Close)
	return session
}

func (r *SharedUnits) release(session *transient.Session) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.idle = append(r.idle, session)
}
