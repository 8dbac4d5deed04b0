package command

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/shield"
)

// checkCVE refuses a CVE of which neither data nor bundles know, and reboots into a kernel that
// is not known to have its fix.
func checkCVE(s *state.State, v *inventory.Inventory, p *policy.Policy) error {
	id := cve.ID(p.Target.Name)
	switch {
	case !p.Target.CVE:
	case !v.CVEs.Knows(id) && checkSet(s, v, p.Target.Name) != nil:
		return &RefusedError{Verb: state.Start, Subject: AboutTarget, Reason: fmt.Sprintf("neither the server's CVE data nor a bundle name %s", id),
			Hint: "afloat cve update --send gives the server the data"}
	case p.Fallback == policy.FallbackReboot && !v.CVEs.FixedIn(id, p.FallbackKernel):
		return &RefusedError{Verb: state.Start, Subject: AboutTarget, Reason: fmt.Sprintf("kernel %s is not known to have the fix of %s", p.FallbackKernel, id),
			Hint: fmt.Sprintf("name it by its package version; afloat cves --explain %s says which has the fix", id)}
	}
	return nil
}

// checkShield refuses to block what any selected host uses, or may: the others are likely to
// need it too.
func checkShield(v *inventory.Inventory, p *policy.Policy) error {
	if p.Target.Action != policy.Shield {
		return nil
	}
	var clean []string // on all hosts so far
	if p.Target.Until == shield.UntilFixed {
		clean = slices.Clone(p.Target.Modules())
	}
	for _, id := range v.Hosts() {
		h := v.Host(id)
		if !p.Select.Matches(h.Labels) || eligible.Agentless(h) != nil {
			continue
		}
		clean = slices.DeleteFunc(clean, func(m string) bool { return !v.CVEs.Clean(m, h.Report.Kernel, nil) })
		if b := eligible.ShieldBlocker(v, p.Target, h); b != nil {
			return &RefusedError{Verb: state.Start, Subject: AboutTarget, Reason: fmt.Sprintf("host %s: %s", h.Name, b.Reason),
				Hint: "afloat shield lists what can be blocked; select can leave hosts out, and target.unused ask for fewer days"}
		}
	}
	if len(clean) > 0 {
		return &RefusedError{Verb: state.Start, Subject: AboutTarget, Reason: fmt.Sprintf("the block of %s would lift at once: the server's CVE data have no open CVE in it", clean[0]),
			Hint: "afloat cve update --send gives the server newer data; without until, a block stays"}
	}
	return nil
}
