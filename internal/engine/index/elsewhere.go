package index

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// elsewhere is what other rollouts that stand have shown of the live patches of r,
// of which hosts have crashed.
func (t *Moment) elsewhere(r *rollout.Rollout, f gate.Facts) (e gate.Elsewhere) {
	for _, o := range t.State.Guarded() {
		if o == r || o.Limited || o.Phase == rollout.PhaseReverting || !slices.ContainsFunc(o.Bundles, func(d bundle.Digest) bool { return slices.Contains(r.Bundles, d) }) {
			continue
		}
		shown := o.Facts(t.Now)
		e.Exposed, e.HoursWithin, e.Crashed = e.Exposed+shown.Exposed, e.HoursWithin+shown.HoursWithin, append(e.Crashed, shown.Crashed...)
		if few := f.Exposed == 1 || f.Boots != nil && len(f.Boots.Early) > 1; few && !e.Proven { // else one host moves no other anyway
			e.Proven = t.proves(o, r.Bundles, f.Crashed)
		}
	}
	return e
}

// proves says that a host which has not crashed came through a wave of the rollout with
// one of the live patches, and runs that.
func (t *Moment) proves(r *rollout.Rollout, lives []bundle.Digest, crashed []fleet.HostID) bool {
	return t.Index.Any(func(x *Host) bool {
		return x.Decided.ProvenBy(r) && slices.Contains(lives, x.Decided.Live) && x.Without() == "" && !slices.Contains(crashed, x.Status.ID)
	})
}
