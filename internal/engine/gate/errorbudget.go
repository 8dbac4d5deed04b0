package gate

import (
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// Reading is one measurement of a budget. The zero value means that there is none yet.
type Reading struct {
	// Remaining is 1 for an untouched budget, and negative for an overspent one.
	Remaining float64
	// Unknown is why the measurement failed, or "".
	Unknown string
	At      time.Time
}

// MaxAge is how long a reading counts.
const MaxAge = 2 * time.Minute

// Remaining returns the unspent share of an objective's budget. observed and down are in
// host-seconds. The budget is that of a whole window even if less was observed: otherwise one
// reboot would exhaust the budget of a new fleet.
func Remaining(b policy.ErrorBudget, hosts int, observed, down float64) float64 {
	return 1 - down/((1-b.Objective)*max(observed, float64(hosts)*b.Window.Seconds()))
}

// Status is a reading compared with a policy.
type Status struct {
	// Remaining is meaningful only if Known is set.
	Remaining float64
	Known     bool
	Min       float64
	// Code is why disruptive actions may not start, or "" if they may.
	Code reason.Code
	// Waiting is set by the caller if a host waits because of Code.
	Waiting bool
	unknown string
}

// JudgeBudget compares a reading with a budget. A missing, failed or old reading blocks.
func JudgeBudget(b policy.ErrorBudget, r Reading, now time.Time) Status {
	s := Status{Min: b.MinRemaining, Code: reason.ErrorBudgetUnknown}
	switch {
	case r.At.IsZero():
		s.unknown = "it has not been measured yet"
	case r.Unknown != "":
		s.unknown = r.Unknown
	case now.Sub(r.At) > MaxAge:
		s.unknown = "it was last measured at " + humanize.Time(r.At.UTC())
	case math.IsNaN(r.Remaining) || math.IsInf(r.Remaining, 0):
		s.unknown = fmt.Sprintf("the query returns %v, for example because the service had no requests", r.Remaining)
	case r.Remaining > 1+rounding:
		s.unknown = fmt.Sprintf("the query returns %.4g, expected a share of at most 1; divide a percentage by 100", r.Remaining)
	case r.Remaining < rounding || r.Remaining < b.MinRemaining-rounding:
		s.Remaining, s.Known, s.Code = r.Remaining, true, reason.ErrorBudgetLow
	default:
		s.Remaining, s.Known, s.Code = r.Remaining, true, ""
	}
	return s
}

// rounding absorbs the error of floating-point arithmetic, by which 1 - 0.9 is less than 0.1.
const rounding = 1e-9

// String describes the budget in a clause.
func (s Status) String() string {
	switch {
	case !s.Known:
		return "the error budget is unknown: " + s.unknown
	case s.Remaining < rounding:
		return fmt.Sprintf("the error budget is spent (%s used)", budgetPercent(1-s.Remaining))
	case s.Min > 0:
		return fmt.Sprintf("%s of the error budget is left (minimum: %s)", budgetPercent(s.Remaining), budgetPercent(s.Min))
	}
	return budgetPercent(s.Remaining) + " of the error budget is left"
}

// Reason is String, with the consequence if the budget blocks.
func (s Status) Reason() string {
	if s.Code == "" {
		return s.String()
	}
	return "disruptive actions wait, because " + s.String()
}

// budgetPercent rounds down, so that a share just below the minimum does not look equal to it.
func budgetPercent(share float64) string {
	return strconv.FormatFloat(math.Floor((share+rounding)*1e4)/100, 'g', 8, 64) + "%"
}
