package converge

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Lifted says which blocks are not to be in force: modules whose fix the host runs at this
// moment, by the rollout that blocked them, and rollouts whose blocks go for good. Among those is
// one after which the host's probes failed: that needs no server.
func Lifted(j Journal, o Observed) (fixed map[string][]string, gone []string) {
	if last := j.OrderedAction; last != nil && last.Action == wire.ActionShield && last.Failed != "" {
		if order, err := shield.ParseOrder(last.Object); err == nil {
			gone = append(gone, order.Rollout)
		}
	}
	l := j.Desired.Lift
	if l == nil {
		return nil, gone
	}
	runs := slices.ContainsFunc(j.Loaded, func(p LoadedPatch) bool {
		return p.Digest == l.Live && slices.Contains(o.Patches, Patch{Name: p.Module, Enabled: true})
	})
	if l.Kernel == o.Kernel.BuildID && (l.Live == "" || runs) {
		fixed = l.Fixed
	}
	return fixed, append(gone, l.Reverted...)
}
