package edge

import (
	"context"
	"net"
	"runtime"
	"sync"
	"testing"

	"github.com/afloat-project/afloat/internal/base/polltest"
)

// Under the race detector, this also checks that a listing does not read a connection that NATS is still setting up.
func TestUnauthenticatedAreListedWhileTheyArrive(t *testing.T) {
	const arrivals = 100
	r := newSocketRig(t, 10*arrivals)
	check(t, r.edge.Accept())
	_, err := r.socket(t, r.join(t))
	check(t, err)

	var lister sync.WaitGroup
	defer lister.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	lister.Go(func() {
		for ctx.Err() == nil {
			r.embedded.Unauthenticated(0)
			runtime.Gosched()
		}
	})
	for range arrivals {
		conn, err := net.Dial("tcp", r.edge.NATSAddr().String())
		check(t, err)
		t.Cleanup(func() { _ = conn.Close() })
	}
	polltest.Until(t, "all connections but those of the host and the server", func() bool {
		return len(r.embedded.Unauthenticated(0)) == arrivals
	})
}
