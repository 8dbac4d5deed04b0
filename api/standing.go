package api

import "time"

// Standing says whether a host is patched, and if not, whether it will be without an operator.
type Standing string

// The standings. Each host has exactly one.
const (
	// StandingFine means that the host lacks no fix, apart from those that were left out on purpose.
	StandingFine Standing = "fine"
	// StandingScheduled means that a policy or a rollout brings each fix that the host lacks, and none is overdue.
	StandingScheduled Standing = "scheduled"
	// StandingNeedsYou means that a fix is blocked, uncovered or overdue, or that the host must be repaired.
	StandingNeedsYou Standing = "needs-you"
	// StandingUnknown means that afloat cannot tell what the host lacks, for example because it is offline.
	StandingUnknown Standing = "unknown"
)

// Standings returns all standings.
func Standings() []Standing {
	return []Standing{StandingFine, StandingScheduled, StandingNeedsYou, StandingUnknown}
}

// HostsIn returns the number of hosts with a standing.
func (s NeedSummary) HostsIn(standing Standing) int {
	return map[Standing]int{StandingFine: s.Fine, StandingScheduled: s.Scheduled, StandingNeedsYou: s.NeedsYou, StandingUnknown: s.Unknown}[standing]
}

// Step is an action that an operator can take to resolve an alert.
type Step string

// The steps.
const (
	// StepFix applies the fix of each subject.
	StepFix Step = "fix"
	// StepUndo reverts the package of each subject.
	StepUndo Step = "undo"
	// StepUnblock lifts the block of each subject, or all blocks of the rollout if there is no subject.
	StepUnblock Step = "unblock"
	// StepRevert reverts the rollout.
	StepRevert Step = "revert"
	// StepPromote approves the rollout's next wave.
	StepPromote Step = "promote"
	// StepRelease lets rollouts take the host again.
	StepRelease Step = "release"
	// StepResumePolicy resumes the policy.
	StepResumePolicy Step = "resume-policy"
	// StepResumeAll lifts the emergency stop.
	StepResumeAll Step = "resume-all"
)

// Item is one thing for an operator to deal with: a cause with its consequences, or the troubles of one host.
type Item struct {
	Alert
	// Related are the alerts that follow from this one, or that concern the same host.
	Related []Alert `json:"related,omitempty"`
}

// UncoveredFix is a fix that hosts lack, and that no policy or rollout will apply.
type UncoveredFix struct {
	Kind NeedKind `json:"kind"`
	// Subject is that of its needs.
	Subject string `json:"subject"`
	// Severity is critical, high, medium, low or unrated.
	Severity string `json:"severity"`
	// CVEs are those that a package update is known to fix.
	CVEs []string `json:"cves,omitempty"`
	// Hosts is the hosts on which it is uncovered.
	Hosts HostSample `json:"hosts"`
	// Due is the earliest deadline among the hosts.
	Due time.Time `json:"due,omitzero"`
	// Do is the command to run next.
	Do string `json:"do"`
}
