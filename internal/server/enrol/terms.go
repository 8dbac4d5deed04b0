package enrol

import (
	"fmt"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
)

// Terms describes what a token grants, for the audit log.
func (t Token) Terms() string {
	labels := "no labels"
	if len(t.Labels) > 0 {
		labels = "labels " + t.Labels.String()
	}
	if len(t.Claims) > 0 {
		labels += ", host-supplied labels " + strings.Join(t.Claims, ",")
	}
	if t.Ephemeral > 0 {
		labels += ", hosts removed after " + humanize.Duration(t.Ephemeral) + " offline"
	}
	return fmt.Sprintf("uses %d, mode %s, %s, expires %s", t.Uses, t.Mode, labels, t.Expires.Format(time.RFC3339))
}
