package main

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// scrapeLasts is for how long the server answers with the same metrics.
const scrapeLasts = 5 * time.Second

// comparer compares the surfaces with each other and with the ledger.
type comparer struct {
	ledger
	// results are those of the finished rollouts, when each was first seen finished.
	results map[string]api.Rollout
	past    past
	// followed has the next steps that were run.
	followed map[string]bool
	found    []disagreement
	// compared counts the readings of each fact and source that were not zero or empty.
	compared map[coverage]int
	// points counts the comparisons, readings the values in them, and explained the hosts whose explanations were checked.
	points, readings, explained int
}

type coverage struct {
	fact   fact
	source source
}

// comparison is one look at all surfaces.
type comparison struct {
	*surfaces
	sheet
	ledger   *ledger
	truth    []hostFacts // in the order of hosts
	overview api.Overview
	rollouts []api.Rollout // with the archived ones
	scrape   metrics
}

// hostFacts is the truth about one host.
type hostFacts struct {
	*host
	*account
	index int
	lacks []lack
}

// track starts the ledger.
func (r *runner) track(context.Context, line) error {
	if len(r.hosts) > 0 || r.comparer != nil {
		return errors.New(`"track" must come once, before the first "join"`)
	}
	r.comparer = &comparer{ledger: ledger{world: r.world}, results: map[string]api.Rollout{}, followed: map[string]bool{}, compared: map[coverage]int{}}
	return nil
}

// look waits until the server must know the truth, and then lets read fill a sheet while the clock stands still.
func (r *runner) look(ctx context.Context, read func(*comparison)) error {
	k := r.comparer
	if k == nil || slices.ContainsFunc(r.hosts, func(h *host) bool { return h.ephemeral > 0 || h.removed }) {
		return errors.New(`the script must start with "track", and have no short-lived or revoked hosts`)
	}
	for end := r.now().Add(scrapeLasts); r.now().Before(end); end = k.settled {
		if err := r.waitUntil(ctx, end); err != nil {
			return err
		}
	}
	return r.operate(ctx, func() error {
		if err := r.server.RecordExposure(ctx); err != nil {
			return err
		}
		c := &comparison{surfaces: openSurfaces(ctx, r.world), sheet: sheet{}, ledger: &k.ledger}
		policies, err := storedPolicies(ctx, r.world)
		c.fail(err)
		taken := func(h *host, u packages.Update) bool {
			return slices.ContainsFunc(policies, func(p *standingPolicy) bool { return p.covers(h, u) })
		}
		for i, h := range r.hosts {
			c.truth = append(c.truth, hostFacts{h, k.accounts[i], i, k.lacks(i, taken)})
		}
		read(c)
		if err := c.close(); err != nil {
			return err
		}
		return r.judge(c.sheet)
	})
}

// judge records the disagreements of a sheet. Most repeat at every comparison, so each topic is reported once.
func (r *runner) judge(s sheet) error {
	k := r.comparer
	for t, readings := range s {
		k.readings += len(readings)
		for _, one := range readings {
			if len(readings) > 1 && one.value != number(0) && one.value != names(nil) {
				k.compared[coverage{t.fact, one.source}]++
			}
		}
	}
	for _, d := range s.disagreements(r.now()) {
		same := slices.DeleteFunc(slices.Clone(k.found), func(old disagreement) bool { return old.fact != d.fact })
		if len(same) >= maxViolations || slices.ContainsFunc(same, func(old disagreement) bool { return old.of == d.of }) {
			continue
		}
		k.found = append(k.found, d)
		if err := r.fail("%s", d); err != nil {
			return err
		}
	}
	return nil
}

// compareSurfaces compares every fact.
func (r *runner) compareSurfaces(ctx context.Context, _ line) error {
	return r.look(ctx, func(c *comparison) {
		r.comparer.points++
		c.overview, c.scrape = fetch[api.Overview](c.surfaces, fromAPI, api.PathNow), c.metrics()
		c.readRollouts()
		c.compareHosts()
		c.compareNeeds()
		c.compareStandings()
		c.compareExposure()
		c.compareReport()
		c.compareHistory(&r.comparer.past)
		c.compareClosedReports(&r.comparer.past)
		c.compareResults(r.comparer.results)
		c.compareAttention()
	})
}

// hostsWith returns the names of the hosts for which something is true.
func (c *comparison) hostsWith(has func(hostFacts) bool) (all []string) {
	for _, h := range c.truth {
		if has(h) {
			all = append(all, h.name)
		}
	}
	return all
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
