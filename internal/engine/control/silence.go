package control

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Silent is the crash of a host that is silent for too long since it has
// what the rollout brought, nil while it is not.
func Silent(t *index.Moment, r *rollout.Rollout, id fleet.HostID) *gate.Crash {
	h, seen := t.State.Decided(id), t.Inventory.Host(id)
	if p := r.HostPhase(h.Phase, h.Wave); p == rollout.Reverting || seen.Unheard { // it had no chance to be heard yet
		return nil
	}
	crash := SilentID(h)
	if t.Now.Before(index.CrashedAt(seen, r, h)) || slices.Contains(h.Crashes, crash) || r.CrashedHost(id) {
		return nil
	}
	return &gate.Crash{Host: id, ID: crash, Kind: wire.CrashSilent, Live: h.Live, At: state.Later(seen.Heard, h.Since),
		Off:     gate.Faulted(seen.Report.Crashes, seen.Report.Boot, h.Live),
		Domains: gate.Domains(seen.Labels), Text: WentQuiet(seen)}
}

// SilentID is the id of the crash of a host that went quiet.
func SilentID(h *state.Host) string { return fmt.Sprintf("silent-%d", h.Generation) }

// WentQuiet is the reason for which a silent host counts as crashed.
func WentQuiet(seen *inventory.HostStatus) string {
	return fmt.Sprintf("offline since %s while other hosts are reporting", humanize.Time(seen.Heard.UTC()))
}

// Lost is the crash of a host that did not come back from an order, nil if
// it was counted.
func Lost(t *index.Moment, r *rollout.Rollout, id fleet.HostID) *gate.Crash {
	h, seen := t.State.Decided(id), t.Inventory.Host(id)
	if h.Phase == rollout.Reverting || slices.Contains(h.Crashes, LostID(h)) {
		return nil
	}
	return &gate.Crash{Host: id, ID: LostID(h), Kind: wire.CrashLost, Live: h.Live, At: state.Later(seen.Heard, h.Since),
		Domains: gate.Domains(seen.Labels), Text: NeverCame(r, seen)}
}

// LostID is the id of the crash of a host that never came back from an order.
func LostID(h *state.Host) string { return fmt.Sprintf("lost-%d", h.Generation) }

// NeverCame is the reason for which a host counts as lost.
func NeverCame(r *rollout.Rollout, seen *inventory.HostStatus) string {
	return fmt.Sprintf("did not come back within %s (last seen %s)", humanize.Duration(r.Policy.Timeouts.Boot), humanize.Time(seen.Heard.UTC()))
}
