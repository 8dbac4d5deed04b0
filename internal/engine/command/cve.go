package command

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/cve"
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
