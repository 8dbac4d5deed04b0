package eligible

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// untrustedKey returns a blocker if the host is known not to accept the key that signed a bundle.
func untrustedKey(v *inventory.Inventory, r *wire.Report, d bundle.Digest) *Blocker {
	signer, keys := v.Catalog[d].Signer, r.PublisherKeys
	current := func(id string) bool { return slices.Contains(keys.Current, id) }
	kept := signer.KeptBy != ""
	switch {
	case signer.Retired && !kept:
		return Blocked(KindAbility, `you keep the bundle ("afloat publisher retire --keep"), or add one signed with the current key`,
			"bundle %s is signed with the retired publisher key %s", d.Short(), signer.ID).WithCode(reason.PublisherKeyRetired)
	case PredatesRotation(v, r, r.Protocol, d):
		return Blocked(KindAbility, "you upgrade afloat-agent on the host",
			"the agent (version %s) is too old to accept the rotated publisher key %s", r.Agent, signer.ID).WithCode(reason.AgentTooOld)
	case keys.None(): // the self-check has the cause if a key file is damaged
		return cmp.Or(failedCheck(r, wire.ActionLive), Blocked(KindAbility, pinKey, NoPublisherKey).WithCode(reason.PublisherKeyUntrusted))
	case keys == nil: // an older agent, or the first report after connecting
		if r.Protocol < wire.RotationProtocol || len(signer.Predecessors) == 0 {
			return nil
		}
	case signer.ID == "" || slices.Contains(keys.Trusted, signer.ID):
		return nil
	case kept && slices.Contains(keys.Histories, signer.KeptBy):
		return nil
	case !slices.ContainsFunc(signer.Predecessors, current): // also if the host has accepted another successor
		return Blocked(KindAbility, pinKey, "does not trust the publisher key %s", signer.ID).WithCode(reason.PublisherKeyUntrusted)
	case keys.PinnedOnly:
		return Blocked(KindAbility, pinKey, "has key rotation disabled, and does not pin the publisher key %s", signer.ID).WithCode(reason.PublisherKeyUntrusted)
	}
	return Blocked(KindAbility, "the agent gets the publisher's withdrawal list, usually within seconds of connecting",
		"has not accepted the rotated publisher key %s yet", signer.ID).WithCode(reason.PublisherKeyPending)
}

// NoPublisherKey describes a host that joined without a key.
const NoPublisherKey = "has no publisher key in /etc/afloat/publishers.d, so it takes no live patch"

const pinKey = "the host's administrator adds the key to /etc/afloat/publishers.d"

// PredatesRotation reports whether a bundle has a rotated key, and the agent is too old to follow
// rotations. Such an agent reports no keys, so only a loaded bundle shows that it pins the new one.
func PredatesRotation(v *inventory.Inventory, r *wire.Report, protocol int, d bundle.Digest) bool {
	if protocol >= wire.RotationProtocol {
		return false
	}
	signer := v.Catalog[d].Signer
	return len(signer.Predecessors) > 0 && v.Catalog[inventory.Enabled(r.Live)].Signer.ID != signer.ID
}
