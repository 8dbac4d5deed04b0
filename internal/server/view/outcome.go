package view

import (
	"fmt"
	"strings"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Shortfall describes the hosts that are known not to get the target, or returns "" if there are
// none. Offline hosts may return, so they count only if there is no other host.
func (p Plan) Shortfall() string {
	var parts []string
	switch {
	case p.Against != nil && p.Against.Exposed > p.Left:
		parts = append(parts, fleet.Count(p.Against.Exposed-p.Left)+" would stay exposed")
	case p.Blocked > 0:
		parts = append(parts, fleet.Count(p.Blocked)+" cannot be changed")
	case p.Hosts == 0:
		parts = append(parts, "no selected host is available")
	}
	if p.Stuck != "" {
		parts = append(parts, fmt.Sprintf("%s can never start: %s", fleet.Count(p.Left), p.Stuck))
	}
	return strings.Join(parts, "; ")
}
