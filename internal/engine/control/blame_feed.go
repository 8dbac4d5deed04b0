package control

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// cleared returns the bundles of a reverting feed rollout that stay usable, because the evidence is
// against those of other kernels. Otherwise one kernel's fault would leave the others waiting for a
// newer bundle that may never come.
func (t *turn) cleared(r *rollout.Rollout) []bundle.Digest {
	if r.Policy.Target.Feed == "" {
		return nil
	}
	cleared := slices.DeleteFunc(slices.Clone(r.Bundles), func(d bundle.Digest) bool {
		entry := t.Inventory.Catalog[d]
		failedWith := func(f gate.Failure) bool {
			h := t.Inventory.Host(f.Host)
			return h != nil && h.Report.Kernel == entry.Manifest.Kernel
		}
		blockedAlready := entry.Withdrawn || t.State.Reverted(d).Everywhere() || t.Inventory.BadElsewhere[d] != ""
		harmedHosts := len(r.CrashedWith(d)) > 0 || slices.ContainsFunc(r.Unhealthy, failedWith)
		return blockedAlready || harmedHosts
	})
	if len(cleared) == len(r.Bundles) || len(cleared) == 0 {
		return nil
	}
	return cleared
}
