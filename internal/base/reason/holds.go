package reason

const (
	seeEvidence = "Run `afloat rollout evidence`, then revert or resume the rollout."
	seeConsoles = "Check the hosts' consoles, then revert or resume the rollout."
	seeHosts    = "Run `afloat host explain` for one of the hosts."
)

// The stop rules. Each code is the name of a row of gate.StopRules; a test in package explain keeps both in step.
var (
	RuleInternalError    = Hold.define("internal-error", "The server hit a bug while evaluating the rollout.", "Read the server log, then resume, abort or revert the rollout.")
	RuleBundleWithdrawn  = Hold.define("bundle-withdrawn", "One of the rollout's bundles was withdrawn.", "Start a new rollout with another bundle.")
	RuleParentReverted   = Hold.define("parent-reverted", "The rollout reboots the hosts of a live patch rollout that was reverted.", "Check why the live patch rollout was reverted.")
	RuleOriginalReverted = Hold.define("original-reverted", "The rollout changed no host, and the rollout that applied the same target was reverted.", "Check why the other rollout was reverted.")
	RuleBadElsewhere     = Hold.define("bad-elsewhere", "Another rollout or shard reverted the same bundle.", "Fix the patch and start a new rollout.")
	RuleBootSampleFailed = Hold.define("boot-sample-failed", "Hosts that were rebooted to test the live patch did not come back correctly.", "Fix the patch and start a new rollout.")
	RuleHostDown         = Hold.define("host-down", "A host was healthy before the change, and is still broken after all that its agent can do.", "Repair the host, and check the others for the same fault. Then run `afloat rollout resume`.")
	RuleSecondPerson     = Hold.define("second-person", "The rollout covers more hosts than one operator may change alone.", "Ask another operator to run `afloat rollout resume`.")
	RuleCrashCap         = Hold.define("crash-cap", "More patched hosts crashed than the policy allows.", seeEvidence)
	RuleCrashEvidence    = Hold.define("crash-evidence", "Patched hosts crash more often than expected.", seeEvidence)
	RuleEarlyBoots       = Hold.define("early-boots", "A host went down soon after patching and left no crash evidence.", seeConsoles)
	RuleUnexplainedBoots = Hold.define("unexplained-boots", "Patched hosts reboot unexpectedly more often than unpatched hosts.", seeConsoles)
	RuleRebootLost       = Hold.define("reboot-lost", "A patched host rebooted and did not come back.", seeConsoles)
	RuleCrashSignature   = Hold.define("crash-signature", "Several patched hosts had the same crash.", seeEvidence)
	RuleKernelFault      = Hold.define("kernel-fault", "A patched host reported a kernel fault over netconsole.", seeConsoles)
	RuleUpdateUnhealthy  = Hold.define("update-unhealthy", "Hosts failed their health checks after a package update.", seeHosts)
	RuleUpdateSymptom    = Hold.define("update-symptom", "A host has a lasting symptom within the watch period of its package updates.", "Run `afloat host explain`. afloat tests the suspicion with an undo, and the hold ends with the symptom.")
	RuleUpdateHint       = Hold.define("update-hint", "Requests, logins or jobs that worked before a package update now only fail. If two hosts report that, the suspected updates wait for up to a day.", "Read the hint with `afloat rollout status`. If an update is the cause, run `afloat undo PACKAGE`.")
	RuleWaveFailures     = Hold.define("wave-failures", "More hosts failed in a wave than the policy allows.", seeHosts)
	RuleMetrics          = Hold.define("metrics", "A metric in `gate.metrics` is over its limit or cannot be checked.", "Check the metric. The hold ends when its cause does.")
	RuleResourceUse      = Hold.define("resource-use", "Changed hosts use far more resources than before and than unchanged hosts.", "Revert the rollout, or resume it if the rise is expected.")
	RuleParentRebootLost = Hold.define("parent-reboot-lost", "The rollout reboots the hosts of a live patch rollout that `reboot-lost` holds.", "Clear the hold of the live patch rollout.")
	RuleHostsOffline     = Hold.define("hosts-offline", "Too many hosts of a wave are offline.", "Check the hosts. The hold ends when they report again.")
	RuleHostsRevoked     = Hold.define("hosts-revoked", "Hosts went offline during their soak and were then revoked.", "If the patch is not the cause, run `afloat rollout resume`.")
	RuleNoCrashDetection = Hold.define("no-crash-detection", "Too many patched hosts cannot detect crashes.", seeHosts)
	RuleHostsStuck       = Hold.define("hosts-stuck", "Too many hosts of a wave have made no progress.", seeHosts)
	RuleInconclusive     = Hold.define("inconclusive", "The soak is over, but there is too little data to show that the change is safe.", "Wait, or run `afloat rollout resume`.")
	RuleWaveApproval     = Hold.define("wave-approval", "The next wave starts only after an operator approves it.", "Run `afloat rollout promote`.")
)

// Other reasons for the state of a rollout or the fleet.
var (
	Operator   = Hold.define("operator", "An operator paused, resumed, aborted or reverted the rollout. The state shows which.", "Run `afloat audit` to see who did, and why.")
	Superseded = Hold.define("superseded", "A newer rollout replaced this one.", "Follow the newer rollout.")
	Complete   = Hold.define("complete", "All waves are over, and every selected host has the change.", "None.")
	Incomplete = Hold.define("incomplete", "All waves are over, but some hosts lack the change.", "Run `afloat rollout status` to list them.")
	Stopped    = Hold.define("stopped", "The emergency stop is on, so no host starts a new action.", "Run `afloat resume --all`.")
	ServerHeld = Hold.define("server-held", "The server cannot make decisions, for example because its store is unavailable.", "Read the server log. If the disk is full, free some space.")
	Unrecorded = Hold.define("unrecorded", "An older server ended the rollout and did not record the cause.", "Read the text of the reason.")
)
