package view

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// UntestedBundle is a bundle that was signed without a boot test.
type UntestedBundle struct {
	Digest api.Digest `json:"digest"`
	Name   string     `json:"name"`
	Kernel string     `json:"kernel"` // the release
}

func (u UntestedBundle) String() string {
	return fmt.Sprintf("bundle %s (%s for %s) had no boot test", u.Digest.Short(), u.Name, u.Kernel)
}

// UsesBundles reports whether a rollout of the policy can load live patches.
func UsesBundles(p *policy.Policy) bool { return p.Target.CVE || p.Target.Action == policy.Live }

// Untested returns the bundles without a boot test that the policy could load on a selected host.
func Untested(p *policy.Policy, hosts []api.Host, catalog []api.Bundle) (untested []UntestedBundle) {
	kernels := map[api.Kernel]bool{}
	for _, h := range hosts {
		if h.Report != nil && p.Select.Matches(selectable(h)) {
			kernels[h.Report.Kernel] = true
		}
	}
	for _, b := range catalog {
		m := b.Manifest
		provides := m.Name == p.Target.Name || slices.Contains(m.CVEs, p.Target.Name)
		if provides && kernels[m.Kernel] && b.State != api.BundleWithdrawn && !bundle.BootTestPassed(m.Evidence.BootTest) {
			untested = append(untested, UntestedBundle{Digest: b.Digest, Name: m.Name, Kernel: m.Kernel.Release})
		}
	}
	return untested
}
