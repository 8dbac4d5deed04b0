package rollout

import (
	"cmp"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Miss counts a host that was gone for a while, and nobody knows why, and says whether it
// was compared with others. The caller knows of the boot what others have no part in.
func (r *Rollout) Miss(b gate.Boot, applied time.Time, at gate.AtRisk) (compared bool) {
	b.Arm, b.After = armOf(b.Crash, applied), max(0, b.Crash.At.Sub(applied))
	b.AtRisk, b.Exposed = at, r.Exposure.Exposed
	return r.Boots.Observe(b)
}

// Lose counts a host with the target that did not come back from a boot.
func (r *Rollout) Lose(c gate.Crash) {
	r.Reboots.Lose(c)
	r.stir(c.At)
}

func (r *Rollout) stir(at time.Time) {
	if at.After(r.Stirred) {
		r.Stirred = at
	}
}

// armOf says where a crash counts, by since when the host had the target; applied is
// zero for a host without it.
func armOf(c gate.Crash, applied time.Time) gate.Arm {
	switch {
	case applied.IsZero():
		return gate.ArmControl
	case c.At.Sub(applied) <= gate.ApplyWindow:
		return gate.ArmFresh
	}
	return gate.ArmPatched
}

// Observe counts one crash: on a host that has the target since applied, or on
// a host without it (applied is zero).
func (r *Rollout) Observe(c gate.Crash, applied time.Time, at gate.AtRisk) {
	if !c.Counts() {
		return
	}
	onPatched, count := !applied.IsZero(), r.Filter.Count
	if onPatched {
		count = r.Filter.CountPatched
	}
	if r.sign(c, onPatched); onPatched && r.crashesAgain(c, applied) || !count(c) {
		return
	}
	r.Filter.Forget(c.At.Add(-gate.ReportsReach))
	if at.Patched == 0 {
		at.Patched = r.Exposure.Steady(c.At, gate.ApplyWindow)
	}
	if onPatched {
		r.stir(c.At)
		c.After = max(0, c.At.Sub(applied))
		r.Crashed = append(r.Crashed, c)
	}
	r.Evidence.Crash(c.Host, armOf(c, applied), at)
}

// crashesAgain says that a crash of the host with the target has counted already: one host
// with bad memory, and any second one, are no evidence against a patch, and it hides no
// crash of its neighbours. The crash soonest after apply is kept, as the cap looks at those.
func (r *Rollout) crashesAgain(c gate.Crash, applied time.Time) bool {
	now := r.Crashed[r.Pardoned:]
	i := slices.IndexFunc(now, func(o gate.Crash) bool { return o.Host == c.Host })
	if i < 0 {
		return false
	}
	if len(now[i].Suspects) < len(c.Suspects) { // the crash with fewer suspects says more
		c.Suspects = now[i].Suspects
	}
	now[i].Suspects = c.Suspects
	if c.After = max(0, c.At.Sub(applied)); c.After < now[i].After {
		r.stir(c.At)
		now[i] = c
	}
	return true
}

// sign notes on which side the crash's signature was seen.
func (r *Rollout) sign(c gate.Crash, onPatched bool) {
	same := func(s gate.Signature) bool { return s.Sum == c.Signature }
	i := slices.IndexFunc(r.Signatures, same)
	if c.Signature == "" || (i < 0 || !r.Signatures[i].ToldBy(c.Host)) && !r.hears(c.Host) {
		return
	}
	if i = slices.IndexFunc(r.Signatures, same); i < 0 {
		i = len(r.Signatures)
		r.Signatures = append(r.Signatures, gate.Signature{Sum: c.Signature})
	}
	s := &r.Signatures[i]
	switch {
	case !onPatched:
		s.Elsewhere = s.Elsewhere || s.Told != "" && s.Told != c.Host
		s.Told = cmp.Or(s.Told, c.Host)
	case !slices.Contains(s.Hosts, c.Host) && len(s.Hosts) < 16:
		s.Hosts = append(s.Hosts, c.Host)
	}
}

// mostTold is how many signatures are kept of one host.
const mostTold = 16

// hears says whether another signature of the host is taken in. Of one that tells too many
// the oldest makes room that nobody else told.
func (r *Rollout) hears(host fleet.HostID) bool {
	told, oldest := 0, -1
	for i, s := range r.Signatures {
		if !s.ToldBy(host) {
			continue
		}
		if told++; oldest < 0 && s.ToldByNoOther(host) {
			oldest = i
		}
	}
	if told < mostTold {
		return true
	}
	if oldest >= 0 {
		r.Signatures = slices.Delete(r.Signatures, oldest, oldest+1)
	}
	return oldest >= 0
}
