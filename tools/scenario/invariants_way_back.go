package main

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/sim"
)

const (
	// mayBreak is how many healthy hosts a revert may break, unless it is urgent.
	mayBreak = 2
	// rescuedWithin is how long after a verdict a broken host may wait for its undo.
	rescuedWithin = 5 * time.Minute
	// orderLag is how much later than its admission a host may show its order.
	orderLag = time.Minute
)

// wayBack is what the auditor keeps for the invariants of reverts.
type wayBack struct {
	// By rollout: the healthy hosts that its revert has broken, and when it has started hosts in either direction.
	brokenBy map[string]map[int]bool
	starts   map[string][]time.Time
	undosAt  []time.Time
	// unjudged has the rollout of each start since the last look.
	unjudged []string
}

// checkGentle counts the healthy hosts that an undo breaks.
func (a *auditor) checkGentle(c sim.PackageChange) {
	a.undosAt = append(a.undosAt, c.At)
	if c.Unhealthy || !c.Needed {
		return
	}
	if a.brokenBy[c.Rollout] == nil {
		a.brokenBy[c.Rollout] = map[int]bool{}
	}
	a.brokenBy[c.Rollout][c.Host] = true
	a.counts.brokenByUndo++
	if p := a.policy(a.rollout(c.Rollout).Name); len(a.brokenBy[c.Rollout]) > mayBreak && (p == nil || p.Urgency != policy.Emergency) {
		a.violated(gentle, "the revert of rollout %s has broken more than %d healthy hosts", c.Rollout, mayBreak)
	}
}

// checkRate judges a host that has a new order. The undo of a broken host may be free, because it costs no capacity.
func (a *auditor) checkRate(i int, order wire.Desired) {
	t := a.truth[i]
	isNew := order.Nonce != "" && order.Nonce != t.nonce
	t.nonce = order.Nonce
	seemsDown := a.agents.Disturbed(i) || a.now().Before(t.disturbedUntil.Add(seenWithin)) // the end of a symptom takes two looks too
	if !isNew || order.Packages.Undo && (!a.agents.Healthy(i) || seemsDown || a.agents.OutOfRotation(i)) {
		return
	}
	recent := slices.DeleteFunc(a.starts[order.Rollout], func(at time.Time) bool { return a.now().Sub(at) > day })
	a.starts[order.Rollout] = append(recent, a.now())
	a.unjudged = append(a.unjudged, order.Rollout)
}

// checkRates compares the new starts with the rates of their policies.
func (a *auditor) checkRates(ctx context.Context) error {
	ids := slices.Compact(slices.Sorted(slices.Values(a.unjudged)))
	a.unjudged = nil
	if !slices.ContainsFunc(a.policies, func(p *standingPolicy) bool { return !p.Rate.Zero() }) {
		return nil
	}
	for _, id := range ids {
		if a.rollout(id).ID == "" {
			if err := a.readRollouts(ctx); err != nil {
				return err
			}
		}
		p, starts := a.policy(a.rollout(id).Name), a.starts[id]
		if p == nil || p.Rate.Zero() {
			continue
		}
		for n := p.Rate.N; n < len(starts); n++ {
			a.counts.rated++
			if starts[n].Sub(starts[n-p.Rate.N]) < p.Rate.Per-orderLag {
				a.violated(paced, "rollout %s has started more hosts than its rate of %s allows", id, p.Rate)
			}
		}
	}
	return nil
}

// checkRescues finds the broken hosts that wait for their undo although the fleet has a verdict on their update.
func (a *auditor) checkRescues(ctx context.Context) error {
	var blocks []api.Block
	read := false
	for release, r := range a.releases {
		for _, t := range r.trials {
			if t.rescueJudged || a.hosts[t.host].removed && !a.agents.Online(t.host) || t.fails.Equal(t.began) || !t.failedBy(a.now()) {
				continue
			}
			if !read {
				err := a.operate(ctx, func() (err error) {
					blocks, err = a.server.client.Blocks(ctx)
					return err
				})
				if read = true; err != nil {
					return err
				}
			}
			a.checkRescue(release, t, blocks)
		}
	}
	return nil
}

func (a *auditor) checkRescue(release packages.Release, t *exposure, blocks []api.Block) {
	at := slices.IndexFunc(blocks, func(b api.Block) bool {
		return b.Name == string(release) && b.Select == "" && b.Exception == "" && b.Verdict != ""
	})
	if t.rescueJudged = !t.ended.IsZero(); at < 0 || t.fails.Sub(t.began) >= watchPeriod {
		return
	}
	since, began := later(blocks[at].Since, t.fails.Add(reportedWithin)), a.now()
	if t.rescueJudged {
		began = t.ended
	}
	if began.Before(blocks[at].Since) {
		return
	}
	a.counts.rescues++
	deadline := func(since time.Time) time.Time { return since.Add(rescuedWithin + orderLag) }
	if !began.After(deadline(since)) {
		return
	}
	h := a.truth[t.host]
	delays := []delay{{h.faulty, hostFault}, {a.disturbedUntil.Add(stopsWithin), hostFault}, {a.serverStarted, serverDown}, h.guarded}
	for _, other := range a.undosAt { // a host that still serves waits for the limit that such hosts use up
		if other.After(since) && other.Before(began) && !other.After(deadline(since)) {
			since = other
		}
	}
	switch last := slices.MaxFunc(delays, func(x, y delay) int { return x.at.Compare(y.at) }); {
	case !began.After(deadline(since)):
		a.grant(budgetUsed)
	case last.at.After(blocks[at].Since):
		a.grant(last.why)
	default:
		a.violated(rescued, "%s keeps the bad %s that has broken it, although it was blocked on %s", a.hosts[t.host].name, release, blocks[at].Since.Format(time.Stamp))
	}
}

// needVersion makes the applications of hosts need the version of a package that they have now, or ends that.
func (r *runner) needVersion(_ context.Context, l line) error {
	if how := l.arg(2, "off"); how != "off" {
		return errors.New(`expected "off" after the package`)
	}
	if err := packages.CheckName(l.args[1]); err != nil {
		return err
	}
	if a := r.auditor; a != nil { // status lists a revert that is held
		a.unhealthy = a.now()
	}
	return r.each(l.args[0], func(i int) {
		name := l.args[1]
		works := !r.repository.Defective(r.hosts[i].name, name, r.agents.Updated(i, name)) // otherwise no version would
		r.agents.NeedVersion(i, name, len(l.args) == 2 && (works || r.auditor == nil))
	})
}

// resumeReverts resumes the reverts that have stopped at a broken host, and releases such hosts, as status advises.
func (r *runner) resumeReverts(ctx context.Context, _ line) error {
	a := r.auditor
	err := r.operate(ctx, func() (err error) {
		for _, x := range a.rollouts {
			if x.Undo != nil && x.Undo.Stop == "held" {
				err = errors.Join(err, r.control(ctx, x.ID, api.VerbResume))
			}
		}
		return err
	})
	for _, id := range slices.Sorted(maps.Keys(a.brokenBy)) {
		for _, i := range slices.Sorted(maps.Keys(a.brokenBy[id])) {
			err = errors.Join(err, r.shell(ctx, line{text: "afloat host release " + r.hosts[i].name + " --reason scenario"}))
			a.truth[i].released = a.now()
		}
	}
	clear(a.brokenBy)
	return err
}
