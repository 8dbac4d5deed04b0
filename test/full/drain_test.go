package full

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/lab"
)

// requestRate is the load in requests per second.
const requestRate = 10

// under does something while requests come, none of which is tried twice, and returns what became of them.
func (f *fleet) under(do func()) lab.Load {
	f.Helper()
	ctx, stop := context.WithCancel(f.Context())
	defer stop()
	meter, ended := f.Meter(requestRate), make(chan error, 1)
	go func() {
		_, err := meter.Run(ctx, 0)
		ended <- err
	}()
	do()
	stop()
	if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
		f.Error(err)
	}
	return meter.Snapshot()
}

// TestDrainRolling has three hosts boot another kernel, one after the other, under load. Nothing
// fails. On the way back nobody tells the load balancer: something fails, or nothing was proven.
func TestDrainRolling(t *testing.T) {
	f := boot(t, 3)
	old, other := f.Hosts()[0].Kernel.Release, f.script(f.Hosts()[0], otherKernel)
	roll := func(name, kernel string) lab.Load {
		load := f.under(func() {
			f.untilRollout(50*time.Minute, f.rollInto(name, kernel, "unavailable: 1"), complete)
		})
		for _, h := range f.Hosts() {
			if got := f.script(h, "uname -r"); got != kernel {
				t.Errorf("%s runs %s, want %s", h.Name, got, kernel)
			}
		}
		t.Logf("%s: %d requests, %d failed %s; the slowest took %s", name, load.Requests, load.Failed, load.Kinds(), load.Max)
		return load
	}
	if load := roll("drained", other); load.Failed > 0 {
		t.Errorf("%d of %d requests failed", load.Failed, load.Requests)
	}
	for _, h := range f.Hosts() {
		f.script(h, "sed -i /^rotation:/d /etc/afloat/agent.yaml")
	}
	if load := roll("undrained", old); load.Failed == 0 {
		t.Errorf("none of %d requests failed although nobody told the load balancer", load.Requests)
	}
}
