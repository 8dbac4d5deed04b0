package command

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// MaxAcceptedFor is the longest time for which a need is accepted: a leap year, and the rest of its last day.
const MaxAcceptedFor = 367 * 24 * time.Hour

var subjectPattern = lazy.Regexp(`^[A-Za-z0-9][A-Za-z0-9._+~:@/-]{0,199}$`)

// checkAcceptance checks a command that accepts a need or withdraws an acceptance, and completes it.
func checkAcceptance(s *state.State, c *state.Command, now time.Time) error {
	refused := func(code reason.Code, hint, format string, args ...any) error {
		return &RefusedError{Code: code, Verb: c.Verb, Reason: fmt.Sprintf(format, args...), Hint: hint}
	}
	if c.Acceptance == nil {
		return refused(reason.InvalidRequest, "", "the request has no acceptance")
	}
	if len(c.Reason) > state.MaxAcceptanceText {
		return refused(reason.InvalidRequest, "", "the reason is too long: %d bytes (limit: %d)", len(c.Reason), state.MaxAcceptanceText)
	}
	all := s.AcceptanceHistory()
	if c.Verb == state.WithdrawAcceptance {
		const hint = `run "afloat need accepted" to list those in force`
		i := slices.IndexFunc(all, func(e state.AcceptanceEntry) bool { return e.ID == c.Acceptance.ID })
		if i < 0 {
			return refused(reason.NotFound, hint, "%.40q not found", c.Acceptance.ID)
		}
		if !all[i].InForce(now) {
			return refused(reason.InvalidState, hint, "%s has already ended", all[i].ID)
		}
		c.Acceptance = new(all[i].Acceptance)
		return nil
	}

	a := *c.Acceptance
	a.ID, a.Select, a.Reason, a.By, a.At, a.Until = s.NextAcceptanceID(), strings.TrimSpace(a.Select), strings.TrimSpace(c.Reason), c.By, now, a.Until.UTC().Round(0)
	others := 0
	for _, e := range all {
		if e.InForce(now) && !a.Replaces(e.Acceptance) {
			others++
		}
	}
	switch {
	case !subjectPattern().MatchString(a.Subject):
		return refused(reason.InvalidRequest, `name a source package, a CVE, a live patch, "reboot" or "restart"`, "%.80q is not the subject of a missing fix", a.Subject)
	case a.Reason == "":
		return refused(reason.InvalidRequest, "add --reason WHY; reports and the audit log show it", NoReason)
	case !a.Until.After(now):
		return refused(reason.InvalidRequest, "set --until to a date in the future, or to a duration such as 30d", "the end date is missing or has passed")
	case a.Until.Sub(now) > MaxAcceptedFor:
		return refused(reason.InvalidRequest, "choose an earlier date, and accept the fix again before then", "the end date is more than a year away")
	case len(a.Select) > state.MaxAcceptanceText:
		return refused(reason.InvalidRequest, "", "the selector is too long: %d bytes (limit: %d)", len(a.Select), state.MaxAcceptanceText)
	case others >= state.MaxAcceptances:
		return refused(reason.InvalidState, `withdraw some with "afloat need withdraw", or use one selector for many hosts`, "too many acceptances are in force (limit: %d)", state.MaxAcceptances)
	}
	if _, err := fleet.ParseSelector(a.Select); err != nil {
		return refused(reason.InvalidRequest, "", "%v", err)
	}
	c.Acceptance = &a
	return nil
}
