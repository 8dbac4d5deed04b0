package converge

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/signals"
	"github.com/afloat-project/afloat/internal/model/verdict"
)

// StartError is the error of a StepChange that has changed the packages, after which some services would not start
// again. The trial then fails without a restart.
type StartError struct{ Failing signals.Readings }

func (e *StartError) Error() string {
	const named = 3
	return Unhealthy + verdict.Describe(e.Failing[:min(len(e.Failing), named)].Observations())
}

// sparingUnstartable notes the services that an undo leaves running, because they would not start again.
// That fault does not depend on the updates, so it clears them, unless one on trial could not be undone.
func (u Update) sparingUnstartable(units []string) Update {
	for _, name := range units {
		if left := (restart.Left{Unit: name, Code: reason.ConfigTestFailed}); !slices.Contains(u.Services.Left, left) {
			u.Services.Left = append(slices.Clip(u.Services.Left), left)
		}
	}
	if s := u.Search; len(units) > 0 && s != nil && len(s.Fixed.minus(s.Good)) == 0 {
		detail := strings.Join(units, ", ") + " would not start again without the updates either"
		u.Search = new(s.abandon(Verdict{Code: reason.ConfigTestFailed, Detail: detail}))
		u.Search.Rejected = nil
	}
	return u
}
