package eligible

import (
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// agentTooOld returns a blocker if the host's agent cannot read the bundle. A
// report stored by an earlier server has no protocol; the host's next report supplies it.
func agentTooOld(v *inventory.Inventory, h *inventory.HostStatus, d bundle.Digest) *Blocker {
	p := h.Report.Protocol
	knownToBeOld := p != 0 && p < bundle.NewestProtocol
	if d == "" || !knownToBeOld || p >= v.Catalog[d].Manifest.MinProtocol() {
		return nil
	}
	return Blocked(KindAbility, "you upgrade afloat-agent on the host", "the agent (version %s) is too old to read bundle %s", h.Report.Agent, d.Short()).WithCode(reason.AgentTooOld)
}
