package sim

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// BenchmarkAllocationsPerHost guards the simulator's speed, which depends mostly on the memory that it touches.
func BenchmarkAllocationsPerHost(b *testing.B) {
	const hosts, maxBytes = 5000, 9000
	// How many reports world.reports can reuse otherwise depends on the scheduler and the garbage collector.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	for b.Loop() {
		var w *world
		var before, after runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&before)
		res, err := Run(Options{Policy: sixWaves, Fleet: Generated(hosts), Seed: 1, unwatched: true, bare: true, step: func(x *world) { w = x }})
		runtime.ReadMemStats(&after)
		if err != nil || res.Phase != rollout.PhaseComplete {
			b.Fatalf("the rollout is %s, error %v", res.Phase, err)
		}
		perHost := (after.TotalAlloc - before.TotalAlloc) / hosts
		fmt.Printf("bench sim_allocated_per_host %d B\n", perHost)
		if perHost > maxBytes {
			b.Errorf("the rollout allocated %d bytes per host, want at most %d", perHost, maxBytes)
		}
		if got := testing.AllocsPerRun(100, func() { w.shard(0).ask(&w.hosts[0], w.now) }); got > 1 {
			b.Errorf("a poll without news made %v allocations, want only that of the permit", got)
		}
	}
}
