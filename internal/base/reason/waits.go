package reason

const (
	noAction    = "None."
	explainHost = "Run `afloat host explain`."
)

// Why a rollout has not started a host yet.
var (
	NotStarted         = Wait.define("not-started", "The rollout has not reached the host yet, or ended first.", noAction)
	WaveNotOpen        = Wait.define("wave-not-open", "The host's wave has not opened yet.", noAction)
	ControlGroup       = Wait.define("control-group", "The host stays unpatched for now, for comparison with patched hosts.", noAction)
	BatchUnsettled     = Wait.define("batch", "The previous batch of hosts has not yet reported that it is healthy.", noAction)
	BudgetFull         = Wait.define("budget", "Starting the host would exceed a budget or the policy's `unavailable`.", "Run `afloat host explain` to see which hosts use the budget.")
	RebootScheduled    = Wait.define("reboot-scheduled", "The host owes a reboot, and a stored policy is expected to reboot it before the deadline.", "Wait. If that policy does not reboot the host, this rollout does so in time.")
	ErrorBudgetLow     = Wait.define("error-budget-low", "Too little of the policy's error budget is left for a disruptive action.", "Wait for the budget to recover, or supersede the rollout with an emergency.")
	ErrorBudgetUnknown = Wait.define("error-budget-unknown", "The policy's error budget cannot be measured, so disruptive actions wait.", "Run `afloat rollout status` for the cause, and check Prometheus and the query.")
	LoadHigh           = Wait.define("load-high", "Without the host, the rest of its group would exceed the budget's `headroom`.", "Wait for the load to fall, add hosts, or raise `headroom`.")
	LoadUnknown        = Wait.define("load-unknown", "A budget's `loadQuery` has no current value for the host's group.", "Check Prometheus and the query.")
	OutsideWindow      = Wait.define("maintenance-window", "The policy's maintenance window is closed, or a change freeze is in effect.", noAction)
	RateLimitReached   = Wait.define("rate-limit", "Starting the host would exceed a limit on how many hosts start per period.", noAction)
	BundleOnTrial      = Wait.define("bundle-on-trial", "The host's bundle is new, and one other host is testing it first.", noAction)
	MinInterval        = Wait.define("min-interval", "The host was disrupted less than `minInterval` ago.", noAction)
	ShardsPending      = Wait.define("shards", "A budget or a package rollout spans shards, and another shard is busy, held or unreachable.", "Run `afloat status` to list the shards.")
	MetricsPending     = Wait.define("metrics-pending", "The rollout waits for the first result of its metrics queries.", noAction)
	RolloutHeld        = Wait.define("rollout-held", "A stop rule holds the host's rollout.", "Run `afloat rollout status`.")
	RolloutPaused      = Wait.define("rollout-paused", "The host's rollout is paused.", "Run `afloat rollout status`.")
	RolloutEnded       = Wait.define("rollout-ended", "The host's rollout was aborted or reverted.", "Start a new rollout.")
	OtherRollout       = Wait.define("other-rollout", "Another rollout is changing the host, or has taken it over.", noAction)
)

// Why a rollout skips a host.
var (
	NotSelected        = Wait.define("not-selected", "No active rollout selects the host.", noAction)
	AlreadyApplied     = Wait.define("up-to-date", "The host already has the change, or does not need it.", noAction)
	HostOffline        = Wait.define("host-offline", "The host is offline, or has not reported yet.", "Check the host and its `afloat-agent` service.")
	HostPaused         = Wait.define("host-paused", "An operator has paused the host until a date.", "To end the pause early, run `afloat host resume HOST`.")
	ObserveMode        = Wait.define("observe-mode", "The host is in observe mode, so its agent only reports.", "Run `afloat host mode act HOST`, and check the mode in the agent's settings.")
	NoAgent            = Wait.define("no-agent", "The host has no agent, and coordinates its own reboots through FleetLock.", noAction)
	StopFile           = Wait.define("stop-file", "The host's administrator created the agent's stop file.", "Remove the stop file on the host.")
	ForeignPatch       = Wait.define("foreign-live-patch", "The host runs a live patch that afloat did not load.", "Unload that live patch on the host.")
	CannotDetect       = Wait.define("host-no-crash-detection", "The agent cannot read the host's crash evidence.", explainHost)
	NoBundle           = Wait.define("no-bundle", "The catalog has no bundle for the host's kernel.", "Build a bundle for that kernel, then run `afloat bundle add`.")
	UnsupportedAction  = Wait.define("unsupported-action", "The action is not enabled on the host, or its agent does not support it.", "Enable the action in the agent's settings, or upgrade the agent.")
	AgentTooOld        = Wait.define("agent-too-old", "The agent is too old to read the bundle, or to run the policy's checks.", "Upgrade `afloat-agent` on the host.")
	PolicyChecksOff    = Wait.define("policy-checks-off", "The policy has checks, and the host's administrator has turned them off.", "Set `policy-checks: true` in the host's `agent.yaml`, or give the host a policy without checks.")
	PolicyCheckFailing = Wait.define("policy-check-failing", "A check of the policy failed before the change, so the host is skipped for now.", "Repair the service, or correct the check. afloat tries again by itself.")
	NoRemedy           = Wait.define("no-remedy", "No live patch, shield or fallback reboot can fix the CVE on the host.", explainHost)
	RebootFirst        = Wait.define("reboot-required", "The host must boot a fixed kernel before it gets another live patch.", "Roll out the fixed kernel.")
	BadTarget          = Wait.define("target-blocked", "The bundle or target was reverted or withdrawn, or this rollout cannot use it.", explainHost)
	Quarantined        = Wait.define("quarantined", "The host failed repeatedly, so all rollouts skip it.", "Fix the host, then run `afloat host release`.")
	HostReplaced       = Wait.define("host-replaced", "Another machine has replaced the host.", noAction)
	NotEnrolled        = Wait.define("not-enrolled", "The host was revoked.", "Join the host again with a new token.")
)

// The progress of a host or a wave.
var (
	InProgress   = Wait.define("in-progress", "The host is applying or reverting the change.", noAction)
	AgentWaiting = Wait.define("agent-waiting", "The agent is waiting for permission from the server, or for a condition on the host.", explainHost)
	AgentBlocked = Wait.define("agent-blocked", "The agent cannot continue until a problem on the host is fixed.", explainHost)
	AgentRefused = Wait.define("agent-refused", "The agent refused the change, for example because a signature is invalid.", explainHost)
	HostFailed   = Wait.define("host-failed", "The host could not apply, keep or revert the change.", "Run `afloat host explain`, fix the cause and start a new rollout.")
	ChangeLost   = Wait.define("change-lost", "The host had the change, but does not have it now.", explainHost)
	Soaking      = Wait.define("soaking", "The change is applied, and the gate is watching the wave for problems.", noAction)
	HostDone     = Wait.define("host-done", "The host has the change, and its wave is over.", noAction)
	HostReverted = Wait.define("host-reverted", "The host is back in its previous state.", noAction)
	WavePassed   = Wait.define("wave-passed", "The wave is over, and the gate found no problem.", noAction)
	WaveEmpty    = Wait.define("wave-empty", "The wave had no host to change.", noAction)
)

// Other conditions that `afloat status` and `afloat host explain` report.
var (
	RevertFailed     = Wait.define("revert-failed", "A revert failed on the host, which may still have the change.", "Repair the host, then run `afloat host release`.")
	KernelOops       = Wait.define("kernel-oops", "The host's kernel has had a fault since it booted, so the host is not used as a canary.", "Reboot the host.")
	RebootOwed       = Wait.define("reboot-owed", "The host runs a live patch and has yet to boot a fixed kernel.", "Run `afloat host debt`.")
	RebootOverdue    = Wait.define("reboot-overdue", "Hosts have missed the deadline for booting a fixed kernel.", "Run `afloat host debt`.")
	ClusterDegraded  = Wait.define("cluster-degraded", "A server, a gateway or a NATS node is offline or behind.", "Check that machine.")
	ShardUnavailable = Wait.define("shard-unavailable", "A shard is unreachable or misconfigured.", "Restore its server, or run `afloat cluster forget`.")
)
