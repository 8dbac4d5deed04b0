package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"runtime"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"
)

// yearOptions select the random fleets to play.
type yearOptions struct {
	seed          uint64 // of the first fleet
	fleets, weeks int
	// mixed selects fleets with policies of all kinds. With fresh, half of the fleets get new seeds.
	mixed, fresh bool
	// rhel selects RHEL fleets, whose production follows their staging.
	rhel bool
	// contact selects fleets with restores, clones and outages.
	contact bool
}

func (o yearOptions) generate(seed uint64) *life {
	if o.contact {
		return generateContact(seed, o.weeks)
	}
	if o.rhel {
		return generateRHEL(seed, o.weeks)
	}
	if o.mixed {
		return generateMixed(seed, o.weeks)
	}
	return generate(seed, o.weeks).withLoneHosts(seed)
}

// seeds returns the seed of each fleet.
func (o yearOptions) seeds() (all []uint64) {
	next := o.seed
	for n := range o.fleets {
		if o.fresh && n == o.fleets/2 {
			next += uint64(rand.Uint32())
		}
		all = append(all, next)
		next++
	}
	return all
}

// yearTotals sum up the fleets that were played.
type yearTotals struct {
	counts
	releases, faults, violations int
	contact                      contactCounts
}

// playYears plays random fleets on all cores, and prints the seeds, each failure and the totals.
func playYears(ctx context.Context, o yearOptions, out io.Writer) (total yearTotals, err error) {
	seeds := o.seeds()
	if _, err := fmt.Fprintln(out, "seeds:", seeds); err != nil {
		return total, err
	}
	total.excused = map[excuse]int{}
	var mu sync.Mutex // guards total and out
	var group errgroup.Group
	group.SetLimit(runtime.GOMAXPROCS(0))
	for _, seed := range seeds {
		if ctx.Err() != nil {
			break
		}
		group.Go(func() error {
			l := o.generate(seed)
			r, failure := play(ctx, strings.NewReader(l.script()), io.Discard)
			if r == nil || r.auditor == nil && r.contacts == nil || ctx.Err() != nil {
				return failure
			}
			mu.Lock()
			defer mu.Unlock()
			if r.contacts != nil {
				total.add(l, counts{})
				total.contact.add(r.contacts.counts)
			} else {
				total.add(l, r.auditor.counts)
			}
			if failure == nil {
				return nil
			}
			total.violations += max(1, len(r.violations()))
			_, err := fmt.Fprintf(out, "seed %d:\n%v\nreplay: scenario -print -seed %[1]d -weeks %[3]d -mixed=%[4]t -rhel=%[5]t -contact=%[6]t | scenario\n\n", seed, failure, o.weeks, o.mixed, o.rhel, o.contact)
			return err
		})
	}
	if err := cmp.Or(group.Wait(), ctx.Err()); err != nil {
		return total, err
	}
	_, err = fmt.Fprintf(out, "year: %d fleets, %d weeks each, %s\n", o.fleets, o.weeks, total)
	if err == nil && total.violations > 0 {
		err = fmt.Errorf("the invariants were violated %d times", total.violations)
	}
	return total, err
}

func (t yearTotals) String() string {
	if t.contact != (contactCounts{}) {
		return fmt.Sprintf("%d updates published, %d faults, %d violations\nchecked: %s", t.releases, t.faults, t.violations, t.contact)
	}
	var granted []string
	for _, e := range excuses {
		granted = append(granted, fmt.Sprint(e, " ", t.excused[e]))
	}
	return fmt.Sprintf("%d updates published, %d installed, %d faults, %d violations\n"+
		"checked: status for %d faults and on %d healthy days, %d drains under a quorum, %d emergencies, %d reverts, %d crashing changes, %d pauses, %d minor releases on hosts,\n"+
		"  %d disturbances of hosts, %d suspicions against good updates, %d dead services, %d rollouts of fix, %d undos,\n"+
		"  %d hosts that an old version broke, %d starts under a rate, %d undos after a verdict,\n"+
		"  %d calm runs of lone hosts, which installed %d good updates, doubted %d, and undid bad ones %d times\nexcused: %s",
		t.releases, t.installed, t.faults, t.violations, t.shown, t.quiet, t.guarded, t.emergencies, t.reverts, t.outbreaks, t.pauses, t.minorReleases,
		t.disturbances, t.doubts, t.deadServices, t.fixes, t.undos, t.brokenByUndo, t.rated, t.rescues,
		t.lone.runs, t.lone.installed, t.lone.doubted, t.lone.undone, strings.Join(granted, ", "))
}

func (t *yearTotals) add(l *life, c counts) {
	t.releases += l.releases
	t.faults += l.faults
	t.installed += c.installed
	t.shown += c.shown
	t.quiet += c.quiet
	t.guarded += c.guarded
	t.emergencies += c.emergencies
	t.reverts += c.reverts
	t.outbreaks += c.outbreaks
	t.pauses += c.pauses
	t.disturbances += c.disturbances
	t.doubts += c.doubts
	t.deadServices += c.deadServices
	t.fixes += c.fixes
	t.undos += c.undos
	t.brokenByUndo += c.brokenByUndo
	t.rated += c.rated
	t.rescues += c.rescues
	t.minorReleases += c.minorReleases
	t.lone.add(c.lone)
	for e, n := range c.excused {
		t.excused[e] += n
	}
}
