// Suites runs the long tests, and resumes where an earlier run on the same source stopped.
// It runs the steps of a table such as test/release-check.yaml, or else all suites of test/suites.mk.
// scripts/test-long builds it, and starts it at the top of the repository.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"
)

func main() {
	// With SIGPIPE handled, a closed output does not end the process before its cleanup.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "suites:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	flags := flag.NewFlagSet("scripts/test-long [FLAGS] [NAME...]", flag.ExitOnError)
	file := flags.String("table", "", "run the steps in this `file`, and not the suites")
	list := flags.Bool("list", false, "print the names, and run nothing")
	grace := flags.Duration("grace", 30*time.Second, "time that the processes of a failed or interrupted step get to clean up")
	script := flags.String("supervise", "", "internal: run the `script` of one step")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if *script != "" {
		return supervise(ctx, *script, *grace)
	}

	name, t, err := load(*file, flags.Args())
	if err != nil {
		return err
	}
	if *list {
		fmt.Println(strings.Join(names(t.Steps), "\n"))
		return nil
	}
	src, err := readSource()
	if err != nil {
		return err
	}
	whole := flags.NArg() == 0
	if *file != "" && whole && src.changes != "" {
		return errors.New("the checkout has uncommitted changes, so a result would hold for no commit; commit them, or name the steps to run")
	}
	dir, err := filepath.Abs(filepath.Join("out", name, src.String()))
	if err != nil {
		return err
	}
	r := &runner{table: t, source: src, dir: dir, grace: *grace}
	if err := r.run(ctx); err != nil {
		return err
	}
	if whole {
		fmt.Printf("%s: everything passed on %s\n", name, src)
	}
	return nil
}

// load returns the table with the selected steps, and the name of its directory in out/.
func load(file string, selected []string) (name string, t table, err error) {
	if file == "" {
		t, err = longSuites(selected)
		return "long", t, err
	}
	t, err = readTable(file)
	if err == nil {
		t.Steps, err = choose(t.Steps, selected)
	}
	return strings.TrimSuffix(filepath.Base(file), ".yaml"), t, err
}
