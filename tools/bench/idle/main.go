// Command idle compares the processor time and memory of an idle agent with those of Prometheus's
// node exporter, which is scraped every 15 seconds. Both run at the same time on this machine,
// with their default settings, and their child processes count.
// Each line of the output is "bench NAME VALUE UNIT"; docs/performance.md has the results.
// It fails if the agent exceeds its limit of anonymous memory.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

const scrapeInterval = 15 * time.Second

type options struct {
	bin, exporter string
	scrapes       int
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "bench-idle:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	var o options
	flag.StringVar(&o.bin, "bin", "bin", "directory of afloat and afloat-agent")
	flag.StringVar(&o.exporter, "exporter", "prometheus-node-exporter", "the node exporter's program")
	flag.IntVar(&o.scrapes, "scrapes", 10, "length of the measurement, in scrapes of 15 seconds")
	flag.Parse()
	if o.scrapes < 1 {
		return fmt.Errorf("invalid -scrapes %d: expected at least 1", o.scrapes)
	}
	if os.Getpid() != 1 || os.Getenv(isolatedEnv) == "" {
		return runIsolated(ctx)
	}
	dir := os.TempDir()
	if err := isolate(dir); err != nil {
		return err
	}
	h, err := startHost(ctx, o, dir)
	if err != nil {
		return err
	}
	r, err := h.measure(ctx, o.scrapes)
	if err != nil {
		return err
	}
	fmt.Print(r)
	return r.checkMemory()
}
