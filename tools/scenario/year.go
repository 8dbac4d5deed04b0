package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

// yearOptions select the random fleets to play.
type yearOptions struct {
	seed          uint64 // of the first fleet
	fleets, weeks int
}

// yearTotals sum up the fleets that were played.
type yearTotals struct {
	counts
	releases, faults, violations int
}

// playYears plays random fleets on all cores, and prints each failure and a closing line.
func playYears(ctx context.Context, o yearOptions, out io.Writer) (total yearTotals, err error) {
	var mu sync.Mutex // guards total and out
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for seed := o.seed; seed-o.seed < uint64(o.fleets) && ctx.Err() == nil; seed++ {
		group.Go(func() error {
			l := generate(seed, o.weeks)
			r, failure := play(ctx, strings.NewReader(l.script()), io.Discard)
			if r == nil || r.auditor == nil || ctx.Err() != nil {
				return failure
			}
			mu.Lock()
			defer mu.Unlock()
			total.add(l, r.auditor.counts)
			if failure == nil {
				return nil
			}
			total.violations += max(1, len(r.auditor.violations))
			_, err := fmt.Fprintf(out, "seed %d:\n%v\nreplay: scenario -print -seed %[1]d -weeks %[3]d | scenario\n\n", seed, failure, o.weeks)
			return err
		})
	}
	if err := cmp.Or(group.Wait(), ctx.Err()); err != nil {
		return total, err
	}
	_, err = fmt.Fprintf(out, "year: %d fleets, %d weeks each, %d updates published, %d installed, %d faults, %d violations "+
		"(status checked for %d faults and on %d healthy days; a budget or a crash forbade updates on %d days)\n",
		o.fleets, o.weeks, total.releases, total.installed, total.faults, total.violations, total.shown, total.quiet, total.excused)
	if err == nil && total.violations > 0 {
		err = fmt.Errorf("the invariants were violated %d times", total.violations)
	}
	return total, err
}

func (t *yearTotals) add(l *life, c counts) {
	t.releases += l.releases
	t.faults += l.faults
	t.installed += c.installed
	t.shown += c.shown
	t.quiet += c.quiet
	t.excused += c.excused
}
