// Command scenario plays weeks of a fleet's life in seconds: the real server on a virtual clock, the
// real CLI, and simulated hosts. docs/contributing/testing.md describes its script language.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	_ "time/tzdata" // policies name time zones
)

func main() { os.Exit(run()) }

func run() int {
	flag.Usage = func() {
		fmt.Fprintln(os.Stderr, "Usage: scenario < SCRIPT\n\nPlay a script against a simulated fleet. afloat must be on PATH.")
		flag.PrintDefaults()
	}
	if flag.Parse(); flag.NArg() > 0 {
		flag.Usage()
		return 2
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop) // a second signal ends a run that is waiting for input
	if _, err := play(ctx, os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "scenario:", err)
		return 1
	}
	return 0
}
