package gate

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

func TestJudgeBudget(t *testing.T) {
	now, used := time.Date(2026, 11, 21, 9, 0, 0, 0, time.UTC), 0.9
	const low, unknown = "error-budget-low", "error-budget-unknown"
	for _, c := range []struct {
		min     float64
		reading Reading
		code    reason.Code
		text    string
	}{
		{0, Reading{Remaining: 1, At: now}, "", "100% of the error budget is left"},
		{0.1, Reading{Remaining: 1 - used, At: now}, "", "10% of the error budget is left (minimum: 10%)"},
		{0.1, Reading{Remaining: 0.099999, At: now}, low, "wait, because 9.99% of the error budget is left (minimum: 10%)"},
		{0, Reading{At: now}, low, "spent (100% used)"},
		{0, Reading{Remaining: -1.5, At: now}, low, "spent (250% used)"},
		{0, Reading{}, unknown, "not been measured yet"},
		{0, Reading{Remaining: 1, Unknown: "refused", At: now}, unknown, "unknown: refused"},
		{0, Reading{Remaining: 1, At: now.Add(-MaxAge - 1)}, unknown, "last measured at 2026-11-21 08:57:59"},
		{0, Reading{Remaining: math.NaN(), At: now}, unknown, "returns NaN"},
		{0, Reading{Remaining: math.Inf(1), At: now}, unknown, "returns +Inf"},
		{0.1, Reading{Remaining: 5, At: now}, unknown, "divide a percentage by 100"},
	} {
		s := JudgeBudget(policy.ErrorBudget{MinRemaining: c.min}, c.reading, now)
		if s.Code != c.code || s.Known != (c.code != unknown) || !strings.Contains(s.Reason(), c.text) {
			t.Errorf("%+v: got %q, %q; want %q, %q", c.reading, s.Code, s.Reason(), c.code, c.text)
		}
	}
}

// At 99.9% over 30 days, each host may be down for 43.2 minutes.
func TestRemaining(t *testing.T) {
	b := policy.ErrorBudget{Objective: 0.999, Window: 30 * 24 * time.Hour}
	const month, allowed = 30 * 86400, 2592
	for name, c := range map[string]struct{ observed, down, want float64 }{
		"a whole window":          {10 * month, 5 * allowed, 0.5},
		"a fleet of one hour":     {10 * 3600, allowed, 0.9},
		"a fleet that has shrunk": {20 * month, 5 * allowed, 0.75},
		"overspent":               {10 * month, 30 * allowed, -2},
	} {
		if got := Remaining(b, 10, c.observed, c.down); math.Abs(got-c.want) > 1e-9 {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
