package server

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/server/statedir"
)

// ErrReopen is the result of Run when the disk works again after the store has failed.
// The caller closes the server, and opens it again.
var ErrReopen = errors.New("the store has to be reopened")

const (
	checkStorageEvery = time.Second
	// reopenAfter is how many checks in a row must find room. A disk that is being filled again
	// would otherwise make every host reconnect each second.
	reopenAfter = 3
	// storeAnswerLimit is how long the store may take to answer after a full disk.
	storeAnswerLimit = 10 * time.Second
	// placeDisk names the state directory among the failed writes.
	placeDisk = "state directory"
)

// watchStorage notes a full disk before a write meets it. After a failed write, the embedded NATS server
// refuses all others to that stream, so this returns ErrReopen once the disk has room. It returns nil when ctx ends.
func (s *Server) watchStorage(ctx context.Context) error {
	passed, failing, wasFull := 0, false, false
	for range wait.Ticks(ctx, checkStorageEvery) {
		fault := s.NATS.StoreFault()
		if fault == nil && s.store.CopyFailed() {
			fault = errors.New("its second copy is incomplete")
		}
		if fault == nil && wasFull && !failing {
			fault = s.store.CheckAnswers(ctx, storeAnswerLimit)
			wasFull = fault != nil
		}
		if fault == nil && !failing && !statedir.LooksFull(s.cfg.Dir) {
			continue
		}
		err := s.dir.CheckRoom()
		if err != nil && !failing {
			s.log.Error("cannot write to the state directory; free some space", "dir", s.cfg.Dir, "err", err)
		}
		failing = err != nil
		wasFull = wasFull || failing && s.cfg.Cluster == nil // a cluster's store is on other disks
		s.store.Failures.Note(placeDisk, err)
		passed++
		if failing || fault == nil {
			passed = 0
		}
		if passed == reopenAfter {
			return fmt.Errorf("%w: %w", ErrReopen, fault)
		}
	}
	return nil
}

// storeHold returns why the store takes no writes until it is reopened, or "".
func (s *Server) storeHold() string {
	if err := s.NATS.StoreFault(); err != nil {
		return "cannot write to the store: " + err.Error()
	}
	return s.simulatedFaults().Store
}

// watchedProgress is the place where notifiers save their progress, with its writes noted.
type watchedProgress struct{ s *Server }

// Save implements notify.Progress.
func (p watchedProgress) Save(name string, data []byte) error {
	err := p.s.topology.Save(name, data)
	p.s.store.Failures.Note("progress of notifications", err)
	return err
}

// Load implements notify.Progress.
func (p watchedProgress) Load(name string) ([]byte, error) { return p.s.topology.Load(name) }
