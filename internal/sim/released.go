package sim

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// released reports whether the host has the agent of release 0.3.0.
func (h *host) released() bool { return h.pkgs != nil && h.pkgs.faults.Released }

// asReleased removes from a report what that agent does not know.
func asReleased(r *wire.Report) {
	r.Troubles, r.Updates.LeftOut = nil, withoutEvidence(r.Updates.LeftOut)
	if u := r.UpdateResult; u != nil {
		u.Persisted, u.LeftOut = false, withoutEvidence(u.LeftOut)
	}
}

func withoutEvidence(all []packages.LeftOut) []packages.LeftOut {
	all = slices.Clone(all)
	for i := range all {
		all[i].Evidence = verdict.Evidence{}
	}
	return all
}
