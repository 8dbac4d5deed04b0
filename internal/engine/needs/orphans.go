package needs

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// OrphanedShield is a shield that waits for the fix of a CVE which the CVE data lacks. No kernel lifts it.
type OrphanedShield struct{ Rollout, CVE string }

// orphanedShields returns those of a host. A server without CVE data cannot tell.
func orphanedShields(s *state.State, cves *cve.Lookup, r *wire.Report) (all []OrphanedShield) {
	if r.Shield == nil || cves == nil {
		return nil
	}
	for _, text := range r.Shield.Orders {
		o, err := shield.ParseOrder(text)
		if err != nil || o.Until == "" || o.Until == shield.UntilFixed || cves.Knows(cve.ID(o.Until)) {
			continue
		}
		if by := s.Rollout(o.Rollout); by == nil || by.Phase != rollout.PhaseReverting {
			all = append(all, OrphanedShield{o.Rollout, o.Until})
		}
	}
	return all
}

func (s *Situation) orphanConcerns() (all []Concern) {
	for _, o := range s.Orphans {
		all = append(all, Concern{reason.ShieldOrphaned, o.Rollout, "the shield of rollout " + o.Rollout + " will not be lifted, because " + o.CVE +
			" is not in the CVE data; remove the shield if the CVE was rejected, and otherwise update the data"})
	}
	return all
}
