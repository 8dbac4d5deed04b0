package view

import (
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// Sample is the gate's risk score from a time on.
type Sample struct {
	At    time.Time
	Score float64
}

// Risk is the history of the risk score, as steps.
type Risk struct {
	Steps []Sample
	// Estimated is the time before which the scores were recalculated from the crash records,
	// because the server has no samples. It is zero if no score was.
	Estimated time.Time
}

// RiskOf joins the samples that the server has taken with the crash records. The score rises only
// with a crash, so each rise is placed at the crash and not at the next sample.
func RiskOf(p Page, samples []Sample, now time.Time) (out Risk) {
	if end := p.reverted(); !end.IsZero() && end.Before(now) {
		now = end
	}
	samples = slices.DeleteFunc(slices.Clone(samples), func(s Sample) bool { return s.At.After(now) })
	samples = append(samples, Sample{now, p.Status.Gate.E})
	out.Steps = []Sample{{p.Status.Started, 1}}
	for _, s := range recalculate(p.Record) {
		if s.At.Before(samples[0].At) {
			out.add(s)
			out.Estimated = samples[0].At
		}
	}
	for _, s := range samples {
		if last := out.Steps[len(out.Steps)-1]; s.Score > last.Score {
			if at, found := lastCrash(p.Record.Crashes, last.At, s.At); found {
				out.add(Sample{at, s.Score})
			}
		}
		out.add(s)
	}
	return out
}

// reverted returns where the history of a reverted rollout ends: a little after its last event. It
// returns the zero time for other rollouts, which the gate still watches.
func (p Page) reverted() time.Time {
	if p.Status.Phase != rollout.PhaseReverted {
		return time.Time{}
	}
	end := p.Record.Since
	for _, c := range p.Record.Crashes {
		if c.At.After(end) {
			end = c.At
		}
	}
	return end.Add(max(end.Sub(p.Status.Started)/5, time.Second))
}

// add appends a step. Times stay increasing, and scores below 1, which mean no risk, become 1.
func (r *Risk) add(s Sample) {
	if last := r.Steps[len(r.Steps)-1].At; !s.At.After(last) {
		s.At = last.Add(time.Millisecond)
	}
	r.Steps = append(r.Steps, Sample{s.At, max(1, s.Score)})
}

// lastCrash returns the time of the last crash in (from, to].
func lastCrash(crashes []gate.Crash, from, to time.Time) (at time.Time, found bool) {
	for _, c := range crashes {
		if c.At.After(from) && !c.At.After(to) && c.At.After(at) {
			at, found = c.At, true
		}
	}
	return at, found
}

// recalculate returns the score after each crash. It uses today's exposure, which is at least that
// of the time, so it understates old scores.
func recalculate(r Record) (out []Sample) {
	e := r.Exposure
	for i, c := range r.Crashes {
		arm := gate.ArmPatched
		if c.After <= gate.ApplyWindow {
			arm = gate.ArmFresh
		}
		e.Crash(c.Host, arm, gate.AtRisk{})
		out = append(out, Sample{c.At, e.E()})
		if i+1 == r.Accepted {
			e = r.Exposure
			if r.Freed.After(c.At) && (i+1 == len(r.Crashes) || r.Freed.Before(r.Crashes[i+1].At)) {
				out = append(out, Sample{r.Freed, e.E()})
			}
		}
	}
	return out
}

// AddSample appends a sample unless the score is unchanged. Above limit, it drops the sample that
// differs least from the one before it, so that the rises stay.
func AddSample(all []Sample, s Sample, limit int) []Sample {
	s.Score = max(1, s.Score)
	if len(all) > 0 && all[len(all)-1].Score == s.Score {
		return all
	}
	if all = append(all, s); len(all) <= limit {
		return all
	}
	change := func(i int) float64 { return math.Abs(math.Log(all[i].Score / all[i-1].Score)) }
	least := 1
	for i := 2; i < len(all); i++ {
		if change(i) < change(least) {
			least = i
		}
	}
	return slices.Delete(all, least, least+1)
}
