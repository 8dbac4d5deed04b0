package server_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
	"unsafe"

	"github.com/afloat-project/afloat/internal/base/cputest"
	"github.com/afloat-project/afloat/internal/cli/updatecmd"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server"
	"github.com/afloat-project/afloat/internal/server/web"
)

const benchSets, benchPackages, fixesPerSource = 50, 600, 60

var benchHosts = cputest.Size(100_000, 1000)

// BenchmarkUpdates measures the memory that facts and updates add to a real server, and the time that
// "afloat updates" takes over its socket. Every package of every host has a pending update.
func BenchmarkUpdates(b *testing.B) {
	for b.Loop() {
		s, socket := serve(b)
		check(b, os.WriteFile(socket+".json", benchTracker(), 0o600))
		report := func(i int, r wire.Report) {
			r.Name, r.Agent = fmt.Sprint("host-", i), "0.1.0"
			check(b, s.Simulate(b.Context(), i, fleet.Labels{"env": "prod", "rack": fmt.Sprint("r", i%200), "service": fmt.Sprint("s", i%50)}, r))
		}
		for i := range benchHosts {
			report(i, wire.Report{Seq: 1})
		}
		before := liveHeap()
		command(b, socket, "import", socket+".json")
		digests := make([]string, benchSets)
		for i := range benchHosts {
			r := wire.Report{Seq: 2, Facts: wire.Facts{OS: "debian", Release: "13", Arch: "amd64", SecureBoot: "disabled"},
				Pending: wire.Pending{Restart: []string{"nginx.service", "ssh.service"}}}
			if i < benchSets {
				r.Updates.List = benchList(i)
				digests[i] = r.Updates.List.Digest()
			}
			r.Updates.Digest = digests[i%benchSets]
			report(i, r)
		}
		fields := 2 * (unsafe.Sizeof(wire.Facts{}) + unsafe.Sizeof(wire.Updates{})) // in both copies of a report, also while empty
		fmt.Printf("bench updates_memory_per_host %.0f B\n", (liveHeap()-before)/float64(benchHosts)+float64(fields))
		for _, by := range []string{"package", "advisory", "host"} {
			var took, cpu []float64
			for range 5 {
				time.Sleep(time.Second) // the server throttles queries that follow each other
				begun, used := time.Now(), cputest.Used(b).Seconds()
				out := command(b, socket, "--by", by)
				took, cpu = append(took, time.Since(begun).Seconds()), append(cpu, cputest.Used(b).Seconds()-used)
				if want := fmt.Sprintf("%d updates pending on %d of %[2]d hosts", benchPackages, benchHosts); !strings.Contains(out, want) {
					b.Fatalf("the output lacks %q", want)
				}
			}
			slices.Sort(took)
			slices.Sort(cpu)
			fmt.Printf("bench updates_by_%s %.2f s\nbench updates_by_%[1]s_cpu %.2[3]f s\n", by, took[len(took)/2], cpu[len(cpu)/2])
		}
	}
}

// benchList returns a list whose installed versions differ from those of every other set.
func benchList(set int) *packages.List {
	l := &packages.List{Platform: packages.Platform{OS: "debian", Release: "13", Arch: "amd64"}, Format: packages.Deb}
	for p := range benchPackages {
		l.Updates = append(l.Updates, packages.Update{Package: packages.Package{Name: fmt.Sprintf("libpackage%03d", p), Arch: "amd64", Version: fmt.Sprintf("1.2.%d-1", fixesPerSource)},
			Source: fmt.Sprint("source", p/2), Installed: fmt.Sprintf("1.2.%d-1+b%d", fixesPerSource-1-set%10, set), Security: p%3 == 0})
	}
	return l
}

func benchTracker() []byte {
	var sources []string
	for source := range benchPackages / 2 {
		var cves []string
		for fix := 1; fix <= fixesPerSource; fix++ {
			cves = append(cves, fmt.Sprintf(`"CVE-2026-%d": {"releases": {"trixie": {"status": "resolved", "fixed_version": "1.2.%d-1"}}}`, 10_000+source*100+fix, fix))
		}
		sources = append(sources, fmt.Sprintf(`"source%d": {%s}`, source, strings.Join(cves, ",")))
	}
	return []byte("{" + strings.Join(sources, ",") + "}")
}

func serve(b testing.TB) (s *server.Server, socket string) { return serveIn(b, b.TempDir()) }

func serveIn(b testing.TB, dir string) (s *server.Server, socket string) {
	log := slog.New(slog.DiscardHandler)
	s, err := server.Open(b.Context(), server.Config{Dir: dir, NATSListen: "127.0.0.1:0", Advertise: []string{"127.0.0.1"}, Log: log})
	check(b, err)
	ctx, cancel := context.WithCancel(b.Context())
	var wg sync.WaitGroup
	b.Cleanup(func() { cancel(); wg.Wait(); s.Close() })
	run := func(f func() error) {
		wg.Go(func() {
			if err := f(); err != nil {
				b.Error(err)
			}
		})
	}
	run(func() error { return s.Run(ctx) })
	<-s.Ready()
	socket, ready := filepath.Join(dir, "s"), make(chan struct{})
	run(func() error {
		return web.Serve(ctx, web.Config{Server: s, Listen: []string{"127.0.0.1:0"}, Socket: socket, Log: log}, func() { close(ready) })
	})
	<-ready
	return s, socket
}

func command(b *testing.B, socket string, args ...string) string {
	var out bytes.Buffer
	cmd := updatecmd.NewUpdates()
	cmd.SetOut(&out)
	cmd.SetArgs(append(args, "--socket", socket))
	check(b, cmd.ExecuteContext(b.Context()))
	return out.String()
}

func liveHeap() float64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // the second one empties pools
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}

func check(b testing.TB, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
