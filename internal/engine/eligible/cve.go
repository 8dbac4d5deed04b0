package eligible

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// CoverOf says what keeps a CVE from a host by its last report. A module that merely is not
// loaded is no cover: it may be at any time.
func CoverOf(v *inventory.Inventory, c cve.Case, r wire.Report) state.Cover {
	_, live := v.InEffect(r)
	id := string(c.Record.ID)
	return Cover(c, slices.Contains(live.CVEs, id) || r.Vendor.Value().CVEs.Has(id), r.Shield.Effective())
}

// Cover returns what protects a kernel from a CVE, given whether a live patch fixes it and which
// modules are shielded.
func Cover(c cve.Case, live bool, shielded []string) state.Cover {
	switch {
	case c.Absent():
		return state.ByKernel
	case live:
		return state.ByLive
	case !c.Exposes(live, shielded):
		return state.ByShield
	}
	return state.Exposed
}

// remedy is what a host gets against the rollout's CVE: a live patch, as that fixes it and
// disturbs nobody; else a shield; else a reboot. live is what its kernel gets of the catalog.
func (e *Terms) remedy(h *inventory.HostStatus, live *choice) *choice {
	p := e.Rollout.Policy
	cover := CoverOf(e.v, live.fault, h.Report)
	has := &choice{block: Blocked(KindHas, "", "already protected from %s by its %s", p.Target.Name, cover)}
	if cover == state.ByKernel || cover == state.ByLive {
		return has
	}
	noLive := e.noLive(h, live)
	if noLive == nil {
		return live
	}
	if cover == state.ByShield {
		return has
	}
	unshieldable := noShield(h, live.fault, p.Target.Unused)
	if unshieldable == nil {
		return blocks(shield.Order{Rollout: e.Rollout.ID, Modules: live.fault.In, Days: p.Target.Unused, Until: p.Target.Name})
	}
	if p.Fallback == policy.FallbackReboot && e.v.CVEs.Knows(live.fault.Record.ID) && !h.Report.Kernel.Named(p.FallbackKernel) {
		if e.v.CVEs.Downgrades(p.FallbackKernel, h.Report.Kernel) {
			return &choice{block: Blocked(KindRemedy, "you start a rollout with a newer fallbackKernel", "the running kernel %s is newer than the fallback kernel %s", h.Report.Kernel.Release, p.FallbackKernel)}
		}
		if id := e.lostByReboot(h); id != "" {
			return &choice{block: Blocked(KindRemedy, "you start a rollout with a newer fallbackKernel", "a reboot could lose the live fix for %s: kernel %s is not known to fix it", id, p.FallbackKernel)}
		}
		if !h.Report.Can(wire.ActionReboot) {
			return &choice{block: Blocked(KindRemedy, `you build a live patch ("afloat cve fix")`, "no live patch (%v), no shield (%v), and %s", noLive, unshieldable, h.Report.Cannot(wire.ActionReboot))}
		}
		return chooseAction(e.s, e.Rollout, policy.Target{Action: policy.Kernel, Name: p.FallbackKernel}, h.Report.Kernel)
	}
	b := Blocked(KindRemedy, `you build a live patch ("afloat cve fix"), or start a rollout with "fallback: reboot"`, "no live patch (%v), no shield (%v)", noLive, unshieldable)
	if live.block != nil {
		b.since(live.block.BlockedBy, live.block.BlockedAt)
	}
	return &choice{block: b}
}

// lostByReboot is a CVE that a host has fixed live and the fallback's kernel has not, "" for none.
func (e *Terms) lostByReboot(h *inventory.HostStatus) string {
	_, live := e.v.InEffect(h.Report)
	for _, id := range slices.Concat(live.CVEs, h.Report.Vendor.Value().CVEs.List()) {
		if !e.v.CVEs.FixedIn(cve.ID(id), e.Rollout.Policy.FallbackKernel) {
			return id
		}
	}
	return ""
}

// noLive says why a host gets no live patch. One replaces the other, so none may take a fix away.
func (e *Terms) noLive(h *inventory.HostStatus, live *choice) error {
	if b := vendorBlocks(&h.Report); b != nil {
		return errors.New("the host " + b.Reason)
	}
	switch {
	case live.block != nil && live.block.Kind == KindKernel:
		return fmt.Errorf("no bundle for %s fixes this CVE", h.Report.Kernel.Release)
	case live.block != nil:
		return errors.New(live.block.Reason)
	}
	if old := agentTooOld(e.v, h, live.live); old != nil {
		return errors.New(old.Reason)
	}
	next := e.v.Catalog[live.live].Manifest
	runs := inventory.Enabled(h.Report.Live)
	entry, known := e.v.Catalog[runs]
	if runs != "" && !known {
		return fmt.Errorf("the host runs bundle %s, which is not on the server", runs.Short())
	}
	return lacks(next, entry.Manifest)
}

// lacks says what a live patch would take away from a host that runs another.
func lacks(next, now bundle.Manifest) error {
	for _, id := range now.CVEs {
		if !slices.Contains(next.CVEs, id) {
			return fmt.Errorf("%s would remove the host's fix for %s", next.Name, id)
		}
	}
	for _, had := range now.Sources {
		if !slices.ContainsFunc(next.Sources, func(s bundle.Source) bool { return s.SHA256 == had.SHA256 }) {
			return fmt.Errorf("%s would remove %s of the loaded patch %s; rebuild it with --on", next.Name, had.Name, now.Name)
		}
	}
	return nil
}

func noShield(h *inventory.HostStatus, c cve.Case, days int) error {
	switch {
	case !c.Blockable() && c.Assumed != "":
		return errors.New(cve.DescribeAssumed(c.Assumed))
	case !c.Blockable() || len(c.In) > shield.MaxModules:
		return fmt.Errorf("%s cannot be blocked", state.Clip(strings.Join(c.In, ", "), state.MaxClaim))
	case !h.Report.Can(wire.ActionShield):
		return errors.New(h.Report.Cannot(wire.ActionShield))
	}
	return h.Report.Shield.Unused(days, c.In...)
}

// Bundle returns the live patch that the task loads, or "".
func (o *Task) Bundle() bundle.Digest { return o.live }

// Act returns the order of the task, or the zero value if it only loads a live patch.
func (o *Task) Act() state.Act {
	if o.act == nil {
		return state.Act{}
	}
	return *o.act
}

// Does is the action of a task.
func (o *Task) Does() wire.Action {
	if o.act == nil {
		return wire.ActionLive
	}
	return o.act.Action
}
