package gate

import (
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// unhealthy judges the hosts that failed their health checks after a package update.
func unhealthy(_ policy.Gate, f Facts) *Finding {
	if len(f.Unhealthy) == 0 {
		return nil
	}
	ids := hostsOfFailures(f.Unhealthy)
	symptom := f.Unhealthy[0].Reason
	if _, rest, found := strings.Cut(symptom, packages.Unhealthy); found {
		symptom = rest
	}
	found := &Finding{Level: LevelRevert, Text: fmt.Sprintf("%s failed a health check after the update: %s", Some(ids, f.Name), symptom)}
	if len(ids) < RevertHosts && f.Updated > 0 { // one host's report moves no other host
		found.Level, found.Detail = LevelHold, ifAlone(len(ids))
	}
	return found
}
