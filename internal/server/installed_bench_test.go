package server_test

import (
	"fmt"
	"os"
	"slices"
	"testing"
	"time"
	"unsafe"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
)

const benchVariants = 200

// BenchmarkUpdatesInstalled measures the memory that lists of installed packages add to a real server, and the time from
// the start of an import until every host has its need. No source offers the fix, so only the comparison can find it.
func BenchmarkUpdatesInstalled(b *testing.B) {
	for b.Loop() {
		s, socket := serve(b)
		check(b, os.WriteFile(socket+".json", benchTracker(), 0o600))
		list := &packages.List{Platform: packages.Platform{OS: "debian", Release: "13", Arch: "amd64"}, Format: packages.Deb}
		plain := wire.Updates{Digest: list.Digest()}
		reportAll := func(seq uint64, updates func(i int) wire.Updates) {
			for i := range benchHosts {
				r := wire.Report{Seq: seq, Name: fmt.Sprint("host-", i), Agent: "0.1.0", Facts: wire.Facts{OS: "debian", Release: "13", Arch: "amd64", SecureBoot: "disabled"}, Updates: updates(i)}
				if i == 0 {
					r.Updates.List = list
				}
				check(b, s.Simulate(b.Context(), i, fleet.Labels{"env": "prod", "rack": fmt.Sprint("r", i%200)}, r))
			}
		}
		reportAll(1, func(int) wire.Updates { return plain })
		before, digests := liveHeap(), make([]string, benchVariants)
		reportAll(2, func(i int) wire.Updates {
			u := plain
			if i < benchVariants {
				u.Installed = benchInstalled(list.Platform, i)
				digests[i] = u.Installed.Digest()
			}
			u.InstalledDigest = digests[i%benchVariants]
			return u
		})
		fields := 2 * (unsafe.Sizeof(plain.InstalledDigest) + unsafe.Sizeof(plain.Installed) + unsafe.Sizeof(plain.ListsAt)) // in both copies of a report
		fmt.Printf("bench installed_memory_per_host %.0f B\n", (liveHeap()-before)/float64(benchHosts)+float64(fields))

		client, idle := api.NewSocketClient(socket), longestPause(b, s, func() { time.Sleep(5 * time.Second) })
		var took time.Duration
		pause := longestPause(b, s, func() {
			begun := time.Now()
			command(b, socket, "import", socket+".json")
			needs, err := client.Needs(b.Context(), api.NeedQuery{})
			if check(b, err); needs.Summary.InNeed != benchHosts {
				b.Fatalf("%d hosts are in need, want all", needs.Summary.InNeed)
			}
			took = time.Since(begun)
			time.Sleep(35 * time.Second) // the history's sweep compares every host too
		})
		fmt.Printf("bench installed_match %.2f s\nbench installed_longest_pause %d ms\nbench installed_longest_pause_idle %d ms\n", took.Seconds(), pause.Milliseconds(), idle.Milliseconds())
	}
}

// longestPause returns the longest wait for the event loop while do runs.
func longestPause(b *testing.B, s *server.Server, do func()) time.Duration {
	b.Helper()
	stop, result := make(chan struct{}), make(chan time.Duration)
	go func() {
		var longest time.Duration
		for {
			select {
			case <-stop:
				result <- longest
				return
			case <-time.After(time.Millisecond):
			}
			begun := time.Now()
			if err := s.Inspect(b.Context(), func(*state.State, *inventory.Inventory, time.Time) {}); err != nil {
				b.Error(err)
			}
			longest = max(longest, time.Since(begun))
		}
	}()
	do()
	close(stop)
	return <-result
}

// benchInstalled returns 600 packages in versions that no other variant has. Five lack their last fix. Every tenth variant has a library more.
func benchInstalled(on packages.Platform, variant int) *packages.Installed {
	var g packages.Group
	var binaries []packages.Binary
	for p := range benchPackages {
		fix := fixesPerSource
		if (p+variant)%60 == 0 {
			fix--
		}
		if source := fmt.Sprint("source", p); p < benchPackages-benchVariants/10+variant/10 {
			binaries = append(binaries, packages.BinaryOf("lib"+source, "", source, ""))
		}
		g.Releases = append(g.Releases, packages.ReleaseOf(fmt.Sprint("source", p), fmt.Sprintf("1.2.%d-1+b%d", fix, variant)))
	}
	slices.Sort(g.Releases)
	slices.Sort(binaries)
	return &packages.Installed{Platform: on, Format: packages.Deb, Groups: []packages.Group{g}, Binaries: binaries}
}
