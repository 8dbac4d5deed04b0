package servercmd

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"testing"
	"testing/synctest"
)

func TestHeapGrowsUpToItsBudget(t *testing.T) {
	for _, c := range []struct {
		name        string
		liveMB      uint64
		hosts, want int
	}{
		{"before the first collection", 0, 0, 100},
		{"small fleet", 40, 300, 100},
		{"large fleet, returning", 200, 16_384, 100},
		{"large fleet, mostly back", 512, 16_384, 50},
		{"beyond the budget", 900, 16_384, 25},
		{"leader whose hosts use gateways", 900, 100_000, 100},
	} {
		if got := gcPercent(c.liveMB<<20, c.hosts); got != c.want {
			t.Errorf("%s: GOGC is %d, want %d", c.name, got, c.want)
		}
	}
}

func currentGCPercent() uint64 {
	sample := []metrics.Sample{{Name: "/gc/gogc:percent"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

func TestCollectorIsTunedUnlessConfigured(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(maxGCPercent))
	heap := make([]byte, minHeapBudget)
	defer runtime.KeepAlive(heap)
	runtime.GC()
	for _, c := range []struct {
		gogc, limit string
		want        uint64
	}{{"", "", minGCPercent}, {"100", "", 100}, {"", "8GiB", 100}} {
		t.Setenv("GOGC", c.gogc)
		t.Setenv("GOMEMLIMIT", c.limit)
		synctest.Test(t, func(t *testing.T) {
			stop := tuneCollector(t.Context(), func() int { return 0 })
			synctest.Wait()
			during := currentGCPercent()
			stop()
			if after := currentGCPercent(); during != c.want || after != 100 {
				t.Errorf("GOGC=%q GOMEMLIMIT=%q: %d%% and then %d%%, want %d%% and 100%%", c.gogc, c.limit, during, after, c.want)
			}
		})
	}
}
