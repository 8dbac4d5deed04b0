package policy

import (
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Severity ranks CVEs. Its values are stored.
type Severity int

// The severities, lowest first.
const (
	Other     Severity = iota // a score below 7, or none
	High                      // a CVSS score from 7
	Critical                  // a CVSS score from 9
	Exploited                 // on CISA's list, whatever its score
)

func (s Severity) String() string {
	return map[Severity]string{Other: "ordinary", High: "high", Critical: "critical", Exploited: "exploited"}[s]
}

// SeverityOf returns the severity of a CVE.
func SeverityOf(r cve.Record) Severity {
	switch rating := r.Severity(); {
	case r.Exploited != "":
		return Exploited
	case rating == "critical":
		return Critical
	case rating == "high":
		return High
	}
	return Other
}

// Shielding says when a policy blocks the unused modules of a CVE that has no live patch.
type Shielding int

// The values of feed.shield.
const (
	ShieldScheduled Shielding = iota // in a run of the policy, until the module has no known CVE
	ShieldNever
	ShieldNow // outside the schedule and beside other runs, until that CVE is fixed
)

// Rule is how a policy treats one severity.
type Rule struct {
	MinAge    time.Duration
	Emergency bool
	// Deadline is how long a CVE may stay open, or 0 for no limit.
	Deadline time.Duration
	Shield   Shielding
}

// Rules are indexed by severity.
type Rules [Exploited + 1]Rule

// Inherited returns the rule for a severity that a policy does not mention: that of the next lower
// one, with the default deadline if that is shorter.
func (r *Rules) Inherited(s Severity) Rule {
	const day = 24 * time.Hour
	rule, limit := r[s-1], map[Severity]time.Duration{Critical: 14 * day, Exploited: 7 * day}[s]
	if rule.Deadline == 0 || limit < rule.Deadline {
		rule.Deadline = limit
	}
	return rule
}

// Run is what one rollout of the policy does: it loads live patches, shields modules or pays reboot debt.
type Run struct {
	// Policy is the stored policy that started the rollout, or "" if an operator did.
	Policy string `json:"policy,omitempty"`
	// Bundles has one live patch for each kernel.
	Bundles []bundle.Digest `json:"bundles,omitempty"`
	// Added are the CVEs that they add to what most hosts of their kernels run.
	Added []string `json:"added,omitempty"`
	// CVE is the most severe one that they add. With Shields, it is the one whose fix lifts them.
	CVE      cve.ID   `json:"cve,omitempty"`
	Severity Severity `json:"severity,omitempty"`
	// Shields are the modules to block.
	Shields []string `json:"shields,omitempty"`
	// Sample are the hosts that reboot first.
	Reboots bool           `json:"reboots,omitempty"`
	Sample  []fleet.HostID `json:"sample,omitempty"`
}

// ShieldedCVE returns the CVE for which ShieldNow started the run, or "". r may be nil.
func (r *Run) ShieldedCVE() cve.ID {
	if r == nil || len(r.Shields) == 0 {
		return ""
	}
	return r.CVE
}
