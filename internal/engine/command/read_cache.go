package command

import (
	"time"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// runPolicy is a stored policy with the waves for a number of selected hosts and peer groups.
type runPolicy struct {
	hosts, groups int
	text          string
	parsed        *policy.Policy // nil if the text is invalid
}

// readCached reads the policy of a start for Do. A continuous policy tries to start every few
// seconds, and parsing it each time would cost more than the rest of the attempt.
func (a *attempt) readCached(c state.Command, groups int) state.Command {
	if hosts := a.v.Selecting(a.parsed.Select); a.cached.text == "" || a.cached.hosts != hosts || a.cached.groups != groups {
		a.cached = runPolicy{hosts: hosts, groups: groups, text: withWaves(c.Policy, func(fleet.Selector) int { return hosts }, groups)}
		if parsed, err := parse(a.cached.text); err == nil { // otherwise Do reports the error
			a.cached.parsed = parsed
		}
	}
	if p := a.cached.parsed; p != nil && !p.Target.CVE { // ResolveCVE rewrites the author's text
		c.Policy, c.Parsed = a.cached.text, p
	}
	return c
}

// cachedRun is a result of StoredPolicy.NextRun, with the fields that it depends on.
type cachedRun struct {
	from [3]time.Time
	at   time.Time
}

// nextRun is p.NextRun, which the scheduler needs in every turn. It searches the calendar only if p has changed.
func (e *entry) nextRun(p *state.StoredPolicy) time.Time {
	if from := [3]time.Time{p.Retry, p.Handled, p.Skipped}; e.next.at.IsZero() || e.next.from != from {
		e.next = cachedRun{from, p.NextRun(e.parsed.Schedule)}
	}
	return e.next.at
}

// maxShared limits how many policies ParseShared remembers.
const maxShared = 256

var sharedPolicies = lazy.Memo(maxShared, ParseStored)

// ParseShared is ParseStored for callers that read every stored policy for each request.
// They share the result, and must not change it.
func ParseShared(text string) (*policy.Policy, error) { return sharedPolicies(text) }
