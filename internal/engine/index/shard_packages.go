package index

import (
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// unscheduledRun is how long other shards take the versions of a run whose policy has no scheduled times.
const unscheduledRun = 24 * time.Hour

// shardBasis is what the plans of package rollouts take from the board and the clock.
type shardBasis struct {
	doubt     string
	attending int
}

func shardBasisOf(s *state.State, b *plan.Board, now time.Time) shardBasis {
	if b == nil || !slices.ContainsFunc(s.Active(), func(r *rollout.Rollout) bool { return len(r.Sets) > 0 }) {
		return shardBasis{}
	}
	return shardBasis{b.PackagesDoubt(now), len(slices.Collect(b.Attending(now)))}
}

// sharedPackages returns what this shard tells the others about package updates.
func (t *Moment) sharedPackages() *plan.Packages {
	p := &plan.Packages{Version: plan.PackagesVersion, Runs: t.currentRuns(), Verdicts: t.verdicts(), Updates: map[packages.Release]plan.Evidence{}}
	open, left := t.openQuestions(), plan.MaxEvidenceBytes
	for _, release := range slices.Concat(slices.Sorted(maps.Keys(open)), t.recentUpdates()) {
		if _, added := p.Updates[release]; added || t.settled(release) {
			continue
		}
		e, essential := open[release]
		if e = t.withTrackRecord(e, release); !fits(&left, release) || !fits(&left, e) {
			if essential { // a missing pass only makes shards test one after the other
				p.Incomplete = "too many updates are being tested at once"
			}
			break
		}
		p.Updates[release] = e
	}
	return p
}

// settled reports whether no shard may install an update, not even on a canary.
func (t *Moment) settled(release packages.Release) bool {
	rank, bad := t.State.BlockOf(release)
	return rank.Blocked() && bad.Ruling.BindsAll() && !bad.Ruling.Retries()
}

// fits subtracts the encoded size of a value, and reports whether there was room for it.
func fits[T plan.Run | plan.Evidence | plan.Verdict | packages.Release](left *int, value T) bool {
	data, err := json.Marshal(value)
	if err != nil || len(data) >= *left {
		return false
	}
	*left -= len(data) + 1
	return true
}

// currentRuns returns the latest run of each package policy, until the next one is due.
func (t *Moment) currentRuns() (out []plan.Run) {
	seen, left, wall := map[string]bool{}, plan.MaxRunBytes, t.Inventory.Wall(t.Now)
	for _, r := range slices.Backward(t.State.Rollouts()) {
		if len(r.Sets) == 0 || seen[r.Policy.Name] || r.Tester() != r.Policy.Name {
			continue
		}
		seen[r.Policy.Name] = true
		started := wall.Add(r.Started.Sub(t.Now))
		run := plan.Run{Policy: r.Policy.Name, Target: r.Policy.Target.Name, MinAge: r.Policy.Packages.MinAge, Until: r.Policy.Schedule.Next(started), Sets: r.Sets}
		if run.Until.IsZero() {
			run.Until = started.Add(unscheduledRun)
		}
		if !r.Phase.Ending() && wall.Before(run.Until) && fits(&left, run) {
			out = append(out, run)
		}
	}
	return out
}

// verdicts returns the latest blocks and lifts. They include those of other shards, which may be gone.
func (t *Moment) verdicts() (out []plan.Verdict) {
	left := plan.MaxVerdictBytes
	for n, release := range t.State.EverBlocked() {
		rank, bad := t.State.BlockOf(release)
		v := plan.Verdict{Rank: int(rank), Shard: bad.Shard, Reason: state.Clip(bad.Reason, plan.MaxReason), Ruling: bad.Ruling}
		if v.Shard == "" && rank.Blocked() {
			v.Shard = string(t.Inventory.Board.Own)
			v.Reason = "in shard " + v.Shard + ": " + v.Reason
		}
		last := len(out) - 1
		same := last >= 0 && out[last].Rank == v.Rank && out[last].Shard == v.Shard && out[last].Reason == v.Reason && out[last].Ruling.Same(v.Ruling)
		if n == plan.MaxVerdictUpdates || !fits(&left, release) || !same && !fits(&left, v) {
			break
		}
		if !same {
			out, last = append(out, v), last+1
		}
		out[last].Releases = append(out[last].Releases, release)
	}
	return out
}

// openQuestions returns the updates that other shards have to wait for or leave out.
func (t *Moment) openQuestions() map[packages.Release]plan.Evidence {
	out := map[packages.Release]plan.Evidence{}
	for _, r := range t.State.Rollouts() {
		if state.Suspect(r) {
			for _, release := range r.UsedReleases() {
				out[release] = plan.Evidence{Suspect: r.ID, Trials: out[release].Trials}
			}
		}
		trial := plan.Trial{Rollout: r.ID, Stopped: !t.State.Permits(r.ID), Harmed: harmed(r), Limited: r.Limited}
		for _, c := range trialsOf(r) {
			trial.Scope = plan.Scope{Policy: r.Tester(), Platform: c.Platform.Major().String()}
			for _, release := range c.Releases {
				// Host after host tries an elusive update, so the other shards would wait for the whole rollout.
				if e := out[release]; !slices.Contains(e.Trials, trial) && (!r.Elusive(release) || !c.Until.IsZero()) {
					e.Trials = append(e.Trials, trial)
					out[release] = e
				}
			}
		}
	}
	return out
}

// harmed reports whether the gate has stopped a rollout for what its change may have done to hosts.
func harmed(r *rollout.Rollout) bool {
	return r.Phase == rollout.PhasePaused && r.StoppedBy != "" && r.TakenAny() ||
		r.Phase.Open() && slices.Contains([]gate.Rule{gate.RuleCap, gate.RuleEvidence, gate.RuleSignature, gate.RuleFailures, gate.RuleUnhealthy, gate.RuleSymptom, gate.RuleDown, gate.RuleMetrics}, r.Hold.Rule)
}

// trialsOf returns the canaries of a rollout. After harm, all of its updates are in question.
func trialsOf(r *rollout.Rollout) (out []rollout.Canary) {
	if !harmed(r) {
		return r.Canaries
	}
	for i := range r.Sets {
		c := rollout.Canary{Platform: r.Sets[i].Platform}
		for _, e := range r.Sets[i].Entries()[:len(r.Sets[i].Packages)] {
			c.Releases = append(c.Releases, e.Release)
		}
		out = append(out, c)
	}
	return out
}

// recentUpdates returns the updates that failed on a host of any shard, and then those of the rollouts, newest first.
func (t *Moment) recentUpdates() (out []packages.Release) {
	for source, records := range t.State.Updates {
		for _, record := range records {
			if record.Claims > 0 {
				out = append(out, packages.ReleaseOf(source, record.Version))
			}
		}
	}
	for e := range t.Inventory.Board.Sharing() {
		for release, x := range e.Packages.Updates {
			if x.Claims > 0 && t.State.Updates.Of(release) != nil { // healthy hosts weigh against the claim
				out = append(out, release)
			}
		}
	}
	slices.Sort(out)
	for _, r := range slices.Backward(t.State.Active()) {
		out = append(out, r.Releases()...)
	}
	return out
}

func (t *Moment) withTrackRecord(e plan.Evidence, release packages.Release) plan.Evidence {
	e.Lifts = t.State.Lifts(release)
	if record := t.State.Updates.Of(release); record != nil {
		e.Healthy, e.Claims, e.Disputed, e.Symptom = record.Healthy, record.Claims, record.Disputed(), state.Clip(record.Symptom, state.MaxClaim)
		if len(record.Witnesses) > 0 {
			ruling := record.Ruling()
			e.Evidence, e.Failed = ruling.Evidence, ruling.Failed
		}
		for _, p := range record.Passes {
			e.Passes = append(e.Passes, plan.Scope{Policy: p.Policy, Platform: p.Platform.Major().String()})
		}
	}
	return e
}
