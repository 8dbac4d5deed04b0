package explain

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// KeepSample marks the hosts outside target.sample as done. It is for a virtual fleet: the server
// draws the sample of a real one.
func KeepSample(pol *policy.Policy, hosts []plan.Work) {
	if pol.Target.Sample.Zero() {
		return
	}
	var selected []int
	for i := range hosts {
		if pol.Select.Matches(hosts[i].Labels) {
			selected = append(selected, i)
		}
	}
	slices.SortFunc(selected, func(a, b int) int { return cmp.Compare(draw(a), draw(b)) })
	for _, i := range selected[pol.Target.SampleSize(len(selected)):] {
		hosts[i].Done = true
	}
}
