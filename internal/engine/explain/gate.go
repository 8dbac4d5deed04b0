package explain

import (
	"fmt"
	"math"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// exposure is what the hosts started so far will have lived through by then: so many of
// them their whole apply window, all together so many host-hours inside and after it.
func (a *ahead) exposure(at time.Duration) (through int, apply, steady float64) {
	for _, t := range a.f.Times {
		had := max(0, at-t.Back)
		if had >= gate.ApplyWindow {
			through++
		}
		apply += min(had, gate.ApplyWindow).Hours()
		steady += max(0, had-gate.ApplyWindow).Hours()
	}
	return through, apply, steady
}

// sure is when the gate can say go on the hosts started so far, not before
// from; false if it never can, as they are too few.
func (a *ahead) sure(from time.Duration, need gate.Need) (time.Duration, bool) {
	n := len(a.f.Times)
	if n == 0 || float64(n) < need.Hosts {
		return 0, false
	}
	at, sum := from, 0.0
	for _, t := range a.f.Times {
		at = max(at, t.Back+gate.ApplyWindow)
		sum += (t.Back + gate.ApplyWindow).Hours()
	}
	mean := sum / 24 / float64(n)
	return max(at, days(mean+need.HostDays/float64(n))+time.Second), true
}

func days(d float64) time.Duration { return time.Duration(d * 24 * float64(time.Hour)) }

// await lets the time pass until wave w may end or, for the control arm, begin.
// It says why it never may, "" if it may.
func (a *ahead) await(w int) string {
	wave := a.pol.Waves[w]
	switch at, ok := a.sure(a.now, a.need); {
	case wave.Control:
		if by := a.pol.Gate.Control.By; !ok || at > by {
			at = by
		}
		a.now = max(a.now, at)
	case a.pol.Gate.OnInconclusive != policy.InconclusiveHold:
	case !ok:
		return fmt.Sprintf("wave %s is held until an operator resumes it: the gate needs data from %s hosts and will have %d (onInconclusive: hold)",
			wave.Name, humanize.Thousands(a.need.Hosts), len(a.f.Times))
	default:
		a.now = max(a.now, at)
	}
	return ""
}

// judge writes into the plan of a wave what the gate can say at its end.
func (a *ahead) judge(w *WavePlan) {
	through, apply, steady := a.exposure(w.Ends)
	w.DetectableHarm = gate.DetectableAfter(a.pol.Gate, apply, steady)
	w.Shown, w.HostDays, w.Verdict = through, steady/24, gate.LevelGo
	if w.Lacks = lacks(*w, a.need); w.Lacks != "" {
		w.Verdict = gate.LevelInconclusive
	}
}

// lacks says what a wave has too little of, "" for nothing.
func lacks(w WavePlan, need gate.Need) string {
	hosts := fmt.Sprintf("%s of %s hosts", humanize.Thousands(w.Shown), humanize.Thousands(need.Hosts))
	days := fmt.Sprintf("%s of %s host-days", humanize.Thousands(math.Floor(w.HostDays)), humanize.Thousands(need.HostDays))
	few, short := float64(w.Shown) < need.Hosts, w.HostDays < need.HostDays
	switch {
	case few && short:
		return fmt.Sprintf("too few hosts and too little time (%s, %s needed)", hosts, days)
	case few:
		return fmt.Sprintf("too few hosts (%s needed)", hosts)
	case short:
		return fmt.Sprintf("too little time (%s needed)", days)
	}
	return ""
}

// gateBounds are what the gate's own need of exposure costs at least: where an
// inconclusive wave holds, the first wave must gather all of it on its few
// hosts; the control arm waits for it, or for its time.
func gateBounds(pol *policy.Policy, waves []WavePlan, n int) []Bound {
	need := gate.Needed(pol.Gate)
	var out []Bound
	var soaks time.Duration
	for i := len(pol.Waves) - 1; i >= 0; i-- {
		w := pol.Waves[i]
		if i >= len(waves) || waves[i].Hosts == 0 {
			continue
		}
		hosts := reached(pol, i, n)
		least := days(need.HostDays / float64(max(1, hosts)))
		switch {
		case w.Control:
			out = append(out, Bound{Name: "control arm", Least: min(pol.Gate.Control.By, days(need.HostDays/float64(n))), Why: "the control wave, which waits until the gate has enough data"})
		case i < len(pol.Waves)-1 && pol.Gate.OnInconclusive == policy.InconclusiveHold && float64(hosts) >= need.Hosts:
			out = append(out, Bound{Name: "gate", Least: least + soaks, Why: fmt.Sprintf("wave %s, held until %s hosts have run the change for %s host-days", w.Name, humanize.Thousands(hosts), humanize.Thousands(need.HostDays))})
		}
		if i < len(pol.Waves)-1 {
			soaks += w.Soak
		}
	}
	return out
}

// reached is how many of n hosts have the change at most when wave i is over.
func reached(pol *policy.Policy, i, n int) int {
	most := 0
	for _, w := range pol.Waves[:i+1] {
		switch {
		case w.Select != nil:
			return n // as many as match: not known here
		case w.Size.Share > 0:
			most = max(most, w.Size.Up(n))
		default:
			most = min(n, most+w.Size.N)
		}
	}
	return most
}
