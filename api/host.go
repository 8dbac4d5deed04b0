package api

import "time"

// Mode tells whether an agent may change its host.
type Mode string

// The modes.
const (
	ModeObserve Mode = "observe" // the agent only reports
	ModeAct     Mode = "act"     // the agent carries out rollouts
)

// Action is a kind of change to a host.
type Action string

// The actions.
const (
	ActionLive     Action = ""         // apply or revert a live patch
	ActionReboot   Action = "reboot"   // reboot, possibly into another kernel
	ActionReplace  Action = "replace"  // replace the machine with one made from an image
	ActionModule   Action = "module"   // reload a kernel module
	ActionRestart  Action = "restart"  // restart a systemd unit
	ActionShield   Action = "shield"   // block or unblock kernel modules
	ActionServices Action = "services" // restart several systemd units, or those that run replaced code
	ActionPackages Action = "packages" // install or revert package updates
	ActionVendor   Action = "vendor"   // apply or revert a vendor's live patch
)

// Host is an enrolled host.
type Host struct {
	// ID is assigned when the host joins, and never changes.
	ID string `json:"id"`
	// Name is chosen by the host when it joins. It need not be unique.
	Name string `json:"name"`
	// Labels are assigned by the join token or an administrator. Selectors match these,
	// not the labels in the report.
	Labels map[string]string `json:"labels"`
	// Facts are what the host reports about itself, by the keys that selectors use, such as host.os.
	// A label of the same name takes precedence. Older agents report none.
	Facts map[string]string `json:"facts,omitempty"`
	// Mode is the mode that the server allows. The report has the effective mode.
	Mode Mode `json:"mode"`
	// Joined is when the host enrolled.
	Joined time.Time `json:"joined"`
	// Seen is the time of the host's last message.
	Seen time.Time `json:"seen,omitzero"`
	// Silent is set if the host is offline: it has not been seen for two minutes.
	Silent bool `json:"silent"`
	// SharedSince is set while several machines use the host's identity. It gets no orders then.
	SharedSince time.Time `json:"shared_since,omitzero"`
	// TimedOut is set if the host is ephemeral, and was revoked because it was offline. It may return.
	TimedOut bool `json:"timed_out,omitempty"`
	// Condition says whether the host is patched. It is absent for a revoked host.
	Condition Condition `json:"condition,omitempty"`
	// Standing also says whether the host requires an operator. It is absent for a revoked host.
	Standing Standing `json:"standing,omitempty"`
	// CVEs counts the CVEs of the host's kernel and packages. It is absent for a revoked host.
	CVEs *HostCVEs `json:"cves,omitempty"`
	// Report is the host's latest report. It is absent until the host has sent one.
	Report *Report `json:"report,omitempty"`
	// Patches are the patch set names of the report's live patches, in the same order.
	Patches []string `json:"patches,omitempty"`
	// Action is the action in progress while the host's phase is "rebooting".
	Action Action `json:"action,omitempty"`
	// PhaseLabel is the display name of that phase for Action, such as "restarting".
	PhaseLabel string `json:"phase_label,omitempty"`
	// Revoked is when the host was revoked. Lists omit revoked hosts.
	Revoked time.Time `json:"revoked,omitzero"`
	// EphemeralSeconds is how long a short-lived host may be offline before it is removed. Its join token sets it.
	EphemeralSeconds int64 `json:"ephemeral_s,omitempty"`
	// Pause is absent unless an operator has paused the host.
	Pause *HostPause `json:"pause,omitempty"`
	// QuarantinedSince is when the host was quarantined, if it is.
	QuarantinedSince time.Time `json:"quarantined_since,omitzero"`
	// LockedSince is when a host without an agent took its FleetLock reboot slot, if it holds one.
	LockedSince time.Time `json:"locked_since,omitzero"`
}

// Patch returns the display name of h.Report.Live[i].
func (h Host) Patch(i int) string {
	if i < len(h.Patches) {
		return h.Patches[i]
	}
	return h.Report.Live[i].Name // older servers do not send Patches
}

// HostPage is one page of the hosts that match a query, sorted by name.
type HostPage struct {
	// Total is the number of matching hosts on all pages.
	Total int `json:"total"`
	// Groups counts the matching hosts by the value of a label, if the query names one.
	Groups []HostCount `json:"groups,omitempty"`
	Hosts  []Host      `json:"hosts"`
}

// Explanation describes a host's state, its desired state, and what it is waiting for.
type Explanation struct {
	Host Host `json:"host"`
	// Needs are the fixes that the host lacks, the greatest risk first. Those of an unknown host are the last known ones.
	Needs []Need `json:"needs,omitempty"`
	// StaleServices are the services that run old code now.
	StaleServices []StaleService `json:"stale_services,omitempty"`
	// Unknown is text that says why the host's condition is unknown, if it is.
	Unknown string `json:"unknown,omitempty"`
	// Desired is text that describes the desired state.
	Desired string `json:"desired"`
	// Generation increases with each change of the desired state.
	Generation uint64 `json:"generation"`
	// Rollout is the ID of the rollout that the host is part of, if any.
	Rollout string `json:"rollout,omitempty"`
	// Phase is the host's phase in that rollout.
	Phase HostPhase `json:"phase,omitempty"`
	// Reasons has one sentence for each wait, hold and refusal.
	Reasons []string `json:"reasons"`
	// Code is the stable identifier of the first reason, such as "host-offline".
	Code string `json:"code,omitempty"`
	// Causes has an entry for each of Reasons, in the same order.
	Causes []Cause `json:"causes,omitempty"`
	// Until is when the host's current wait ends, if that is known.
	Until time.Time `json:"until,omitzero"`
	// UntilEstimated is set if Until is an estimate from earlier hosts of the same hardware class.
	UntilEstimated bool `json:"until_estimated,omitempty"`
	// UntilTimeout is set if the host counts as failed when it is still waiting at Until.
	UntilTimeout bool `json:"until_timeout,omitempty"`
	// DebtSince is when the host's reboot debt began, if it has one.
	DebtSince time.Time `json:"debt_since,omitzero"`
	// DebtDue is the deadline for that reboot, if there is one.
	DebtDue time.Time `json:"debt_due,omitzero"`
	// DebtEnds is when the rollout's last reboot is expected to finish. It is set if the host will be late.
	DebtEnds time.Time `json:"debt_ends,omitzero"`
	// StoppedAt is when the emergency stop was set, if one is in effect.
	StoppedAt time.Time `json:"stopped_at,omitzero"`
}

// Cause is one reason for a host's state.
type Cause struct {
	// Code is the stable identifier of the cause.
	Code string `json:"code"`
	// Text describes the cause.
	Text string `json:"text"`
	// EndsWhen is text that describes the event or command that ends it, if one is known.
	EndsWhen string `json:"ends_when,omitempty"`
}

// SetModeRequest sets the mode of hosts.
type SetModeRequest struct {
	// Select is a label selector. Empty selects all hosts.
	Select string `json:"select"`
	Mode   Mode   `json:"mode"`
}

// LabelRequest changes the labels of one host, or of the hosts that match a selector.
type LabelRequest struct {
	// Host is a host's ID or name. It takes precedence over Select.
	Host string `json:"host,omitempty"`
	// Select is a label selector. If Host is empty too, all hosts are selected.
	Select string `json:"select,omitempty"`
	LabelChange
}

// LabelChange is an edit of a host's labels.
type LabelChange struct {
	// Set lists the labels to add or overwrite.
	Set map[string]string `json:"set,omitempty"`
	// Remove lists the keys to delete.
	Remove []string `json:"remove,omitempty"`
	// Accept lists the keys whose values are copied from each host's report.
	Accept []string `json:"accept,omitempty"`
}

// ChangedHosts lists the hosts that a request changed.
type ChangedHosts struct {
	// Hosts are host IDs.
	Hosts []string `json:"hosts"`
}

// RevokeHostRequest revokes the credentials of one host, or of those that Select and OfflineSeconds choose.
type RevokeHostRequest struct {
	// ID is the host's ID or name. It is empty if Select or OfflineSeconds is set.
	ID string `json:"id"`
	// Select chooses hosts by their labels and facts.
	Select string `json:"select,omitempty"`
	// OfflineSeconds chooses the hosts that have been offline for longer than this.
	OfflineSeconds int64 `json:"offline_s,omitempty"`
	// Online allows Select to revoke hosts that are online. Without it such a request is refused.
	Online bool `json:"online,omitempty"`
	// DryRun lists the chosen hosts, and revokes none.
	DryRun bool `json:"dry_run,omitempty"`
	// Reason is recorded in the audit log.
	Reason string `json:"reason,omitempty"`
	// KeepToken leaves the host's join token valid despite SameToken or Stolen.
	KeepToken bool `json:"keep_token,omitempty"`
	// SameToken also revokes the host's join token and all hosts that joined with it.
	SameToken bool `json:"same_token,omitempty"`
	// Stolen also revokes the host's join token.
	Stolen bool `json:"stolen,omitempty"`
}

// RevokeHostResult lists what was revoked, by ID.
type RevokeHostResult struct {
	// Token is the join token that was revoked, if any.
	Token string `json:"token,omitempty"`
	// Host is the host that the request named.
	Host string `json:"host"`
	// Also lists the other hosts that were revoked.
	Also []string `json:"also,omitempty"`
	// Left lists the hosts that joined with the same token and remain enrolled.
	Left []string `json:"left,omitempty"`
	// Selected lists the hosts that a selector or an offline time chose.
	Selected []RevokedHost `json:"selected,omitempty"`
}

// RevokedHost is a host that was revoked, or would be in a dry run.
type RevokedHost struct {
	// ID identifies the host.
	ID string `json:"id"`
	// Name is the host's name.
	Name string `json:"name"`
	// Seen is when the host was last known to be online.
	Seen time.Time `json:"seen,omitzero"`
	// Online is set unless the host is known to be offline.
	Online bool `json:"online"`
}

// RebootDebt describes a host that relies on live patches and has yet to boot a fixed kernel.
type RebootDebt struct {
	// Host is the host's ID.
	Host string `json:"id"`
	// Name is the host's name.
	Name string `json:"name"`
	// Kernel is the release of the running kernel.
	Kernel string `json:"kernel"`
	// Hardware is the value of the host's hardware label.
	Hardware string `json:"hardware,omitempty"`
	// Since is when the debt began.
	Since time.Time `json:"since"`
	// Patches is the number of live patches applied since then.
	Patches int `json:"patches"`
	// Due is the deadline for the reboot, if there is one.
	Due time.Time `json:"due,omitzero"`
	// Rollout is the ID of the rollout whose policy sets the deadline.
	Rollout string `json:"rollout,omitempty"`
	// CVEs are those that the live patch leaves to a reboot. They have a deadline even without a policy.
	CVEs []string `json:"cves,omitempty"`
	// Proven is set if a rollout has booted the host's kernel on this class of hardware.
	Proven bool `json:"proven"`
	// Overdue is set if the deadline has passed.
	Overdue bool `json:"overdue,omitempty"`
	// Late is set if the reboot is forecast to miss the deadline.
	Late bool `json:"late,omitempty"`
	// Outlook is text that explains that forecast for the whole rollout.
	Outlook string `json:"outlook,omitempty"`
	// OutlookEnds is when the rollout's last reboot is expected to finish. It is set with Outlook, if any host can reboot.
	OutlookEnds time.Time `json:"outlook_ends,omitzero"`
}

// ActionDurations tells how long an action has taken on a class of hardware, from the host's
// admission until it was back in service.
type ActionDurations struct {
	Action Action `json:"action"`
	// Hardware is the value of the hosts' hardware label.
	Hardware string `json:"hardware,omitempty"`
	// P90S is the 90th percentile, in seconds.
	P90S float64 `json:"p90_s"`
	// Hosts is the sample size.
	Hosts int `json:"hosts"`
}
