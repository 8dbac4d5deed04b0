package doctor

import (
	"time"

	"github.com/afloat-project/afloat/api"
)

// revertDefault mentions a setting that differs from a new server's. It passes, because either is valid.
func revertDefault(v api.Diagnostics, _ time.Time) finding {
	if v.RevertDefault != api.RevertKeep {
		return finding{}
	}
	return finding{says: `a pause or an abort leaves them running, unless it has --stop-revert; to change that, run "afloat server revert-default stop"`}
}
