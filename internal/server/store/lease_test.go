package store

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// Hosts are answered with the epoch while the lease waits for a store that hangs.
func TestEpochWhileTheStoreHangs(t *testing.T) {
	l := &Lease{}
	l.epoch.Store(7)
	l.mu.Lock() // as Renew does for as long as it writes
	defer l.mu.Unlock()
	read := make(chan uint64, 1)
	go func() { read <- l.Epoch() }()
	select {
	case got := <-read:
		if got != 7 {
			t.Errorf("epoch %d, want 7", got)
		}
	case <-time.After(polltest.Limit):
		t.Error("whoever reads the epoch waits for the store")
	}
}
