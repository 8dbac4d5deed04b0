package command

import (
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
