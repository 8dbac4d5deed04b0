package servercmd

import (
	"context"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/task"
)

// By default, Go lets the heap double between collections. A large server's heap is mostly its
// connections, which stay, so the server collects earlier once the heap nears a budget. The budget
// counts enrolled hosts, not connected ones, so that returning hosts cause no extra collections.
const (
	minHeapBudget     = 256 << 20
	heapBudgetPerHost = 48 << 10
	// minGCPercent bounds the processor time that a heap beyond its budget costs.
	minGCPercent, maxGCPercent = 25, 100
)

// gcPercent returns the GOGC value that keeps the heap within its budget.
func gcPercent(live uint64, hosts int) int {
	budget := max(minHeapBudget, uint64(hosts)*heapBudgetPerHost)
	return int(min(max(100*budget/max(live, 1), 100+minGCPercent), 100+maxGCPercent)) - 100
}

// tuneCollector adjusts the garbage collector until stop is called, unless the administrator has configured it.
func tuneCollector(ctx context.Context, hosts func() int) (stop func()) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var tuning sync.WaitGroup
	tuning.Go(func() {
		live, current := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}, maxGCPercent
		for running := true; running; running = task.Sleep(ctx, time.Second) {
			metrics.Read(live)
			if percent := gcPercent(live[0].Value.Uint64(), hosts()); percent != current { // a change stops the world
				debug.SetGCPercent(percent)
				current = percent
			}
		}
		debug.SetGCPercent(maxGCPercent)
	})
	return func() { cancel(); tuning.Wait() }
}
