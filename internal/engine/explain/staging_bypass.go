package explain

import (
	"fmt"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// StagingBypasses warns of each scheduled policy that installs unproven versions on the hosts of one
// with packages.from. p can be either of the two.
func StagingBypasses(p *policy.Policy, neighbours []Neighbour) (notes []string) {
	if p.Schedule.Once() {
		return nil
	}
	for _, n := range neighbours {
		direct, promoted := p, n.Policy
		if p.Packages.From != "" {
			direct, promoted = n.Policy, p
		}
		if n.Runs && bypasses(direct, promoted) {
			notes = append(notes, fmt.Sprintf("warning: policy %s updates %s of policy %s without waiting for %s; give it the same packages.from, or select other hosts",
				direct.Name, fleet.Count(n.Hosts), promoted.Name, promoted.Packages.From))
		}
	}
	return notes
}

// bypasses reports whether direct takes routine updates that promoted would wait for.
// A policy for named packages, emergencies or exploited CVEs does so on purpose.
func bypasses(direct, promoted *policy.Policy) bool {
	source := promoted.Packages.From
	switch {
	case source == "", direct.Packages.From != "", direct.Name == source, direct.Name == promoted.Name:
		return false
	case direct.Target.Action != policy.Packages, direct.Urgency == policy.Emergency, direct.Packages.Exploited == policy.ExploitedOnly:
		return false
	}
	return direct.Target.Name == policy.SecurityUpdates || direct.Target.Name == policy.AllUpdates
}
