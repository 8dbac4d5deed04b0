package api

import "time"

// Evidence is the data behind the gate's verdict on a rollout.
type Evidence struct {
	// Events lists the crashes and unexpected reboots, the oldest first.
	Events []CrashEvent `json:"events"`
	Gate   Verdict      `json:"gate"`
	Levels Thresholds   `json:"levels"`
	// Summary is that of Rollout.
	Summary string `json:"summary,omitempty"`
	// Compared is that of Rollout.
	Compared Compared `json:"compared,omitzero"`
	// Hold is text that says why the rollout is held, if it is.
	Hold string `json:"hold,omitempty"`
	// Held is that of RolloutDetail.
	Held *HeldChange `json:"held,omitempty"`
	// Undo is that of Rollout.
	Undo *RolloutUndo `json:"undo,omitempty"`
	// Userspace is set for a package update or a restart. Its crash statistics matter only once a host has crashed.
	Userspace bool `json:"userspace,omitempty"`
	// Exposed is the number of hosts that have had the target.
	Exposed int `json:"exposed"`
	// Hours is the total time for which they have had it.
	Hours float64 `json:"hours"`
	// Updates lists the package updates that hosts could not install or keep, the oldest first.
	Updates []UpdateFailure `json:"updates,omitempty"`
	// Crashed is that of Rollout.
	Crashed int `json:"crashed"`
	// CrashedSince is the number of further hosts that crashed after the rollout had finished.
	CrashedSince int `json:"crashed_since,omitempty"`
}

// Compared says what the gate looked at in the waves that have passed.
type Compared struct {
	// Hosts is the number of hosts that got the change in those waves. All were watched for kernel crashes.
	Hosts int `json:"hosts"`
	// Services is the number of those that compared services, listening sockets, routes, rules,
	// forwarding, firewall chains, mounts and crashes before and after the change.
	Services int `json:"services"`
	// Basic is the number with an older agent, which compares only failed units, mounts and default routes.
	Basic int `json:"basic"`
	// Checks is the number that ran the policy's health checks.
	Checks int `json:"checks"`
	// Metrics is set if the policy's metrics were checked.
	Metrics bool `json:"metrics"`
	// Resources is the number of hosts whose resource use was compared with that of unchanged hosts.
	Resources int `json:"resources"`
	// Unchanged is the most unchanged hosts that one of them was compared with.
	Unchanged int `json:"unchanged"`
}

// UpdateFailure is a group of package updates that one host could not install or keep.
type UpdateFailure struct {
	// Host is the host's ID.
	Host string `json:"host"`
	// Name is the host's name.
	Name string `json:"name"`
	// Updates lists the updates as SOURCE=VERSION.
	Updates []string `json:"updates,omitempty"`
	// Code is the stable identifier of the reason, such as "package-unhealthy".
	Code string `json:"code"`
	// Detail is text that describes the reason.
	Detail string `json:"detail,omitempty"`
	// Installations is the number of combinations of updates that the host installed and checked.
	Installations int `json:"installations,omitempty"`
	// UnitLog has the last log lines of the unit that failed.
	UnitLog string `json:"unit_log,omitempty"`
	// Output has the last lines of the package manager's output.
	Output string `json:"output,omitempty"`
	// Proof is text that says what the failure shows. It is absent if the host has not installed the updates.
	Proof string `json:"proof,omitempty"`
}

// CrashEvent is a crash or an unexpected reboot of a host that had a rollout's target.
type CrashEvent struct {
	// At is the time of the event.
	At time.Time `json:"at"`
	// Host is the host's ID.
	Host string `json:"host"`
	// Name is the host's name.
	Name string    `json:"name"`
	Kind CrashKind `json:"kind"`
	// After is how long the host had had the target, in nanoseconds.
	After time.Duration `json:"after_ns"`
	// Passed is set if an operator has accepted the event, so that it no longer counts.
	Passed bool `json:"passed,omitempty"`
	// Signature is a hash of the top stack frames.
	Signature string `json:"signature,omitempty"`
	// Text is the first lines of the evidence.
	Text string `json:"text,omitempty"`
}

// VerdictLevel is the gate's conclusion.
type VerdictLevel string

// The verdict levels, from best to worst.
const (
	VerdictGo           VerdictLevel = "go"           // no harm seen, with enough data to be sure
	VerdictInconclusive VerdictLevel = "inconclusive" // no harm seen, with too little data to be sure
	VerdictHold         VerdictLevel = "hold"         // admit no more hosts
	VerdictRevert       VerdictLevel = "revert"       // undo the change
)

// Verdict is the combined result of the gate's rules.
type Verdict struct {
	// Level is the worst level among the findings.
	Level VerdictLevel `json:"level"`
	// Findings are sorted with the worst first.
	Findings []Finding `json:"findings,omitempty"`
	// E is the e-value: the weight of the evidence that the change causes crashes.
	E float64 `json:"e,omitempty"`
}

// Finding is the result of one stop rule.
type Finding struct {
	// Rule is the stored name of the stop rule. Some rules share one; prefer Code.
	Rule string `json:"rule"`
	// Code is the name of the stop rule in the reference, such as "crash-cap".
	Code  string       `json:"code,omitempty"`
	Level VerdictLevel `json:"level"`
	// Text describes what the rule found.
	Text string `json:"text"`
	// Detail is text with the statistics behind the finding, if there are any.
	Detail string `json:"detail,omitempty"`
}

// Thresholds are the limits at which the gate's verdict changes.
type Thresholds struct {
	// Hold is the e-value at which the rollout is held.
	Hold float64 `json:"hold"`
	// Revert is the e-value at which the rollout is reverted.
	Revert float64 `json:"revert"`
	// Hosts is the number of distinct hosts that must crash before a revert.
	Hosts int         `json:"hosts"`
	Aim   Sensitivity `json:"aim"`
}

// Sensitivity is the smallest harm that the data must rule out for the verdict "go".
type Sensitivity struct {
	// OnApply is in crashes per patched host.
	OnApply float64 `json:"on_apply"`
	// Ratio is the steady crash rate divided by the upper bound of the baseline rate.
	Ratio float64 `json:"ratio"`
}
