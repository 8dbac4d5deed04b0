package fleet

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Pause is an operator's decision that no rollout starts a change on a host. Reverts still reach it.
type Pause struct {
	// Until is a time of the wall clock. The server then removes the pause, so its readers need no clock.
	Until  time.Time `json:"until"`
	By     string    `json:"by"`
	Reason string    `json:"reason"`
}

// String completes "the host is".
func (p *Pause) String() string {
	return "paused by " + p.By + " until " + humanize.Time(p.Until.UTC()) + ": " + p.Reason
}
