// Command bench measures what afloat costs: building a live patch against the
// compiler's own time, applying one against a bare module load, memory and
// sizes. Whatever is compared is measured by turns, so that a busy machine
// hits both sides. Each line of the output is "bench NAME VALUE UNIT";
// docs/performance.md has the results.
//
// The apply ratio uses the same bundle each time, so it omits the bundle's first write to disk.
// Unlike a bare load, the agent verifies the signature, inspects the kernel before each step, and
// syncs its journal twice: before the load, to detect a crash, and before it reports the result.
// apply_ratio_limit is a bare load with only that verification and those syncs.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/afloat-project/afloat/internal/builder/kit"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := measure(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func measure(ctx context.Context) error {
	o := Options{Progress: os.Stderr, Emit: func(f Figure) { fmt.Println(f) }}
	kernel := flag.String("kernel", "debian:6.1.0-47-amd64", "debian:RELEASE")
	parts := flag.String("part", strings.Join(Parts(), ","), "benchmarks to run")
	flag.IntVar(&o.Rounds, "rounds", 3, "number of measurements of each single-file build, and of a patched call")
	flag.IntVar(&o.Applies, "applies", 20, "number of times to apply the live patch with each method")
	flag.DurationVar(&o.Idle, "idle", 2*time.Minute, "how long to measure the idle agent in the guest; 0 omits that figure")
	flag.StringVar(&o.Bin, "bin", "bin", "directory of the programs to measure")
	flag.Parse()
	if o.Rounds < 1 || o.Applies < 1 {
		return fmt.Errorf("cannot measure %d rounds and %d applies: each must be at least 1", o.Rounds, o.Applies)
	}
	o.Parts = strings.Split(*parts, ",")
	ref, err := kit.ParseRef(*kernel)
	if err != nil {
		return err
	}
	cache, err := kit.UserCache()
	if err != nil {
		return err
	}
	cache.Progress = func(s kit.Step) { fmt.Fprintln(os.Stderr, s) }
	if o.Kit, err = cache.Fetch(ctx, ref); err != nil {
		return err
	}
	if o.Dir, err = os.MkdirTemp("", "afloat-bench-"); err != nil {
		return fmt.Errorf("create bench directory: %w", err)
	}
	defer os.RemoveAll(o.Dir)
	return Run(ctx, o)
}
