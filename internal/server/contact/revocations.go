package contact

import (
	"cmp"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"math"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/server/enrol"
)

// revocationKeepers is about how many hosts keep the newest revocations in their records.
const revocationKeepers = 32

// revocations are the newest ones by operators, and their digest.
type revocations struct {
	list   []wire.Revocation
	digest string
}

// revocationsFor returns what a host keeps. Whoever changes a revocation resets c.revocations.
func (c *Roster) revocationsFor(id fleet.HostID) revocations {
	if float64(plan.Order("revocations", id))/math.MaxUint64 > revocationKeepers/float64(len(c.inventory.ByID)) {
		return revocations{}
	}
	if c.revocations != nil {
		return *c.revocations
	}
	var list []wire.Revocation
	for revoked := range c.inventory.Revoked {
		if h := c.hosts[revoked]; h != nil && h.reg.RevokedBy == enrol.ByOperator && !h.reg.Agentless() {
			list = append(list, wire.Revocation{Host: revoked, NKey: h.reg.NKey, At: h.reg.Revoked})
		}
	}
	slices.SortFunc(list, func(a, b wire.Revocation) int { return cmp.Or(b.At.Compare(a.At), cmp.Compare(a.Host, b.Host)) })
	list = slices.Clone(list[:min(len(list), wire.MaxRevocations)])
	var ids []byte
	for _, r := range list {
		ids = fmt.Appendln(ids, r.Host)
		if r.NKey == "" { // a host whose record has the key must show it
			ids = append(ids, '?')
		}
	}
	c.revocations = &revocations{list: list}
	if len(list) > 0 {
		c.revocations.digest = fmt.Sprintf("%x", sha256.Sum256(ids))
	}
	return *c.revocations
}

// RecordDigest covers all that can change in a host's record, and the key that signs it.
func (c *Roster) RecordDigest(h *Host, key ed25519.PublicKey) string {
	r := &h.reg
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %q %q %s %s %d %s", []byte(key), r.Name, r.Labels.String(), r.Mode, r.Token, r.Ephemeral, c.revocationsFor(r.Host).digest))
	return fmt.Sprintf("%x", sum[:12])
}

// Revocations returns those that a host keeps in its enrollment record.
func (c *Roster) Revocations(id fleet.HostID) []wire.Revocation { return c.revocationsFor(id).list }
