package gate

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// hostDown holds at the first host that the change has left broken. It never reverts: the cause may be
// the host's own, and a revert would restart the same services on the others.
func hostDown(_ policy.Gate, f Facts) *Finding {
	if len(f.Down) == 0 {
		return nil
	}
	hosts, cause := hostsOfFailures(f.Down), "revert"
	if slices.ContainsFunc(hosts, func(id fleet.HostID) bool { return !slices.Contains(f.DownByRevert, id) }) {
		cause = "change"
	}
	return &Finding{Level: LevelHold, Text: fmt.Sprintf("%s went down with the %s: %s", Some(hosts, f.Name), cause, f.Down[0].Reason),
		Detail: "other hosts may have the same fault; check them before you resume"}
}

func hostsOfFailures(failures []Failure) (ids []fleet.HostID) {
	for _, failure := range failures {
		ids = append(ids, failure.Host)
	}
	return ids
}
