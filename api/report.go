package api

import (
	"fmt"
	"time"
)

// Report is what an agent reports about its host. The server cannot verify it.
type Report struct {
	// Version is the version of the report format.
	Version int `json:"v"`
	// Host is the host's ID.
	Host string `json:"host"`
	// Seq increases with each report until the agent restarts.
	Seq uint64 `json:"seq"`
	// Agent is the agent's version.
	Agent string `json:"agent"`
	// Name is the name that the host claims.
	Name   string `json:"name"`
	Kernel Kernel `json:"kernel"`
	// Boot is the kernel's boot ID.
	Boot string `json:"boot"`
	// UptimeS is the time since boot, in seconds.
	UptimeS float64 `json:"uptime_s"`
	// Protocol is the agent's protocol version, if known.
	Protocol int `json:"protocol,omitempty"`
	// LastBoot is text that describes how the previous boot ended.
	LastBoot string `json:"last_boot,omitempty"`
	// Going is set in the last report before a clean shutdown.
	Going Shutdown `json:"going,omitempty"`
	// Labels are the labels that the host claims. Selectors do not match them.
	Labels map[string]string `json:"labels,omitempty"`
	// Mode is the effective mode: act only if both the server and the host allow it.
	Mode Mode `json:"mode"`
	// Live lists the loaded live patches.
	Live []LivePatch `json:"live,omitempty"`
	// Epoch is the highest leader epoch that the agent has accepted.
	Epoch uint64 `json:"epoch"`
	// Generation identifies the desired state to which Phase refers.
	Generation uint64     `json:"generation"`
	Phase      AgentPhase `json:"phase"`
	// Reason is text that explains Phase.
	Reason string `json:"reason,omitempty"`
	// Code is the stable identifier of Reason. It is often absent, and older agents send none.
	Code string `json:"code,omitempty"`
	// ApplyMS is how long the last live patch took to load and transition, in milliseconds.
	ApplyMS int64 `json:"apply_ms,omitempty"`
	// UnpatchedMS is how long the host ran unpatched because the last live patch could not
	// replace its predecessor atomically, in milliseconds.
	UnpatchedMS int64 `json:"unpatched_ms,omitempty"`
	// Crashes lists up to 32 crashes of the last 7 days, the oldest first.
	Crashes []Crash `json:"crashes,omitempty"`
	// Nonce identifies the last action that the agent completed.
	Nonce string `json:"nonce,omitempty"`
	// Out is set while the host is drained.
	Out bool `json:"out,omitempty"`
	// Stopped is set if /etc/afloat/stop exists on the host.
	Stopped bool `json:"stopped,omitempty"`
	// GuardsReverts is set if the agent keeps a newer version that it needs, and downgrades no data store unasked. Older agents omit it.
	GuardsReverts bool `json:"guards_reverts,omitempty"`
	// RestartRules is set if the agent follows the restart rules of policies.
	RestartRules bool `json:"restart_rules,omitempty"`
	// Abilities lists the actions that the agent can perform besides live patches.
	Abilities []Action `json:"abilities,omitempty"`
	// Kinds lists the actions that the agent supports, enabled or not. Older agents list none.
	Kinds []Action `json:"kinds,omitempty"`
	// PolicyChecks is "on" if the agent runs the checks of policies, and "off" if they are turned off on the host. Older agents omit it.
	PolicyChecks string `json:"policy_checks,omitempty"`
	// Health is "passing" or "failing" for a member of a stored quorum or a control host, and otherwise "unchecked". It is empty
	// if the agent is too old, or may not run checks.
	Health string `json:"health,omitempty"`
	// Unable is the reason why the agent cannot reboot the host, if known.
	Unable string `json:"unable,omitempty"`
	// RetiredBytes is the memory used by disabled live patches that stay loaded until the next boot.
	RetiredBytes int64          `json:"retired_bytes,omitempty"`
	Pending      PendingUpdates `json:"pending,omitzero"`
	// BootS is how long the last boot took until all services had started, in seconds.
	BootS    float64   `json:"boot_s,omitempty"`
	BootWays BootWays  `json:"boot_ways,omitzero"`
	Rebooted *Rebooted `json:"rebooted,omitempty"`
	// Busy lists the busiest kernel functions, if the host was asked to profile its kernel.
	Busy    []BusyFunction `json:"busy,omitempty"`
	Modules Modules        `json:"modules,omitzero"`
	Facts   Facts          `json:"facts,omitzero"`
	Updates HostUpdates    `json:"updates,omitzero"`
	// UpdateResult is absent until the host's current package update has a result.
	UpdateResult *UpdateResult `json:"update_result,omitempty"`
	// Troubles are the lasting symptoms within the watch period of package updates. Older agents report none.
	Troubles []HostTrouble `json:"troubles,omitempty"`
	// Hints are the requests, logins and jobs that have only failed since a package update. Agents up to 0.3.1 report none.
	Hints []HostHint `json:"hints,omitempty"`
	// Seen is absent for agents up to 0.3.1, in lists of hosts, and unless the last package update has passed its health checks.
	Seen *HostSeen `json:"seen,omitempty"`
	// Services is absent for older agents, and in lists of hosts.
	Services *HostServices `json:"services,omitempty"`
	// Restarts is absent unless the current order has restarted services, or left some with old code.
	Restarts *OrderRestarts `json:"restarts,omitempty"`
	// Down is absent unless the last order has left the host broken.
	Down   HostDown `json:"down,omitzero"`
	Shield *Shield  `json:"shield,omitempty"`
	// DrainStops is what the host's drain hooks stop.
	DrainStops []DrainStop `json:"drain_stops,omitempty"`
	// ModuleTrust is absent for older agents.
	ModuleTrust *ModuleTrust `json:"module_trust,omitempty"`
	// PublisherKeys is absent for older agents.
	PublisherKeys *PublisherKeys `json:"publisher_keys,omitempty"`
	// OrderKey is the ID of the server's order key that the host trusts. It is absent for agents that cannot follow a key rotation.
	OrderKey string `json:"order_key,omitempty"`
	// SelfCheck is absent for older agents.
	SelfCheck *SelfCheck `json:"self_check,omitempty"`
	// Vendor is the live patch service of another vendor on the host, if it has one.
	Vendor *Vendor `json:"vendor,omitempty"`
	// Blind is the reason why the agent cannot detect crashes, if there is one.
	Blind string `json:"blind,omitempty"`
	// Refusals lists what the agent has refused since its last acknowledged report.
	Refusals []Refusal `json:"refusals,omitempty"`
}

// BootTook returns BootS as a duration.
func (r Report) BootTook() time.Duration { return time.Duration(r.BootS * float64(time.Second)) }

// Kernel identifies one build of the Linux kernel.
type Kernel struct {
	// Release is the output of uname -r.
	Release string `json:"release"`
	// Version is the output of uname -v.
	Version string `json:"version"`
	// BuildID is the GNU build ID, in hex.
	BuildID string `json:"build_id"`
}

// String returns the release and the start of the build ID.
func (k Kernel) String() string { return fmt.Sprintf("%s (build %.12s)", k.Release, k.BuildID) }

// AgentPhase is an agent's progress toward its host's desired state.
type AgentPhase string

// The phases of an agent.
const (
	AgentIdle      AgentPhase = "idle"      // nothing is requested or loaded
	AgentWaiting   AgentPhase = "waiting"   // not allowed to start yet
	AgentApplying  AgentPhase = "applying"  // downloading or loading a live patch
	AgentApplied   AgentPhase = "applied"   // the desired state is reached
	AgentReverting AgentPhase = "reverting" // unloading a live patch
	AgentReverted  AgentPhase = "reverted"  // the live patch is unloaded
	AgentFailed    AgentPhase = "failed"    // the change was attempted and undone
	AgentRefused   AgentPhase = "refused"   // the change was not attempted
	AgentDraining  AgentPhase = "draining"  // leaving rotation
	AgentRebooting AgentPhase = "rebooting" // performing an action of any kind; see Host.Action
	AgentVerifying AgentPhase = "verifying" // checking the result of the action
	AgentWarming   AgentPhase = "warming"   // in rotation, but not at full capacity
)

// Shutdown is the kind of a clean shutdown.
type Shutdown string

// The kinds of shutdown.
const (
	ShutdownReboot   Shutdown = "reboot"
	ShutdownPowerOff Shutdown = "off"
	ShutdownUnknown  Shutdown = "down"
)

// LivePatch is an entry of /sys/kernel/livepatch.
type LivePatch struct {
	// Name is the name of the kernel module.
	Name string `json:"name"`
	// Enabled is set unless the live patch is disabled or being disabled.
	Enabled bool `json:"enabled"`
	// Transition is set while tasks are switching to or from the live patch.
	Transition bool `json:"transition"`
	// Bundle is empty for a live patch that afloat did not load.
	Bundle Digest `json:"bundle,omitempty"`
	// Proven is set once the patch has passed the health checks and run for 10 minutes.
	Proven bool `json:"proven,omitempty"`
	// Partial is set if the fix is partial on this host. It names the out-of-tree modules that still use unpatched functions.
	Partial string `json:"partial,omitempty"`
}

// CrashKind is the kind of evidence for a crash.
type CrashKind string

// The kinds of crash. Agents report the first four, and the server infers the others.
const (
	CrashUnexpectedBoot CrashKind = "unordered-boot" // an unannounced reboot with no sign of a panic
	CrashPanic          CrashKind = "panic"          // a reboot with evidence of a panic
	CrashOops           CrashKind = "oops"           // an oops, BUG or panic in the kernel log
	CrashWarning        CrashKind = "warning"        // a kernel warning, which no stop rule counts
	CrashOffline        CrashKind = "silent"         // offline after patching, unlike its neighbors
	CrashNotBack        CrashKind = "not-back"       // offline after announcing a reboot
	CrashNeverReturned  CrashKind = "never-returned" // offline after an action of a rollout
)

// Crash is crash evidence that an agent found.
type Crash struct {
	// ID stays the same when the agent restarts.
	ID   string    `json:"id"`
	Kind CrashKind `json:"kind"`
	// Boot is the ID of the boot in which the crash happened.
	Boot string `json:"boot"`
	// Live is the bundle that was loaded at the time, if any.
	Live Digest `json:"live,omitempty"`
	// Off is a bundle that was loaded and reverted earlier in that boot, if any.
	Off Digest `json:"off,omitempty"`
	// Signature is a hash of the top stack frames. Crashes with the same cause share it.
	Signature string `json:"signature,omitempty"`
	// Text is the first lines of the evidence.
	Text string `json:"text,omitempty"`
}

// Facts describe a host's system.
type Facts struct {
	// OS is the ID in os-release, such as debian.
	OS string `json:"os,omitempty"`
	// Release is the VERSION_ID in os-release, such as 12.
	Release string `json:"release,omitempty"`
	// Arch is the architecture, such as amd64 or arm64.
	Arch string `json:"arch,omitempty"`
	// SecureBoot is "true" or "false". It is absent if the state is unknown.
	SecureBoot string `json:"secure_boot,omitempty"`
	// Role is "active" or "passive", by the host's hooks in active.d. It is absent if it is unknown.
	Role string `json:"role,omitempty"`
}

// PendingUpdates are installed updates that are not yet in effect.
type PendingUpdates struct {
	// Kernel is the newest installed kernel, unless it is running.
	Kernel string `json:"kernel,omitempty"`
	// Reboot lists the packages for which the distribution requests a reboot.
	Reboot []string `json:"reboot,omitempty"`
	// Restart lists the services that still run outdated code.
	Restart []string `json:"restart,omitempty"`
}

// BusyFunction is a kernel function with its share of CPU time.
type BusyFunction struct {
	// Function is the function's symbol.
	Function string `json:"function,omitempty"`
	// Share is in thousandths.
	Share int `json:"share,omitempty"`
}

// Modules describes a host's kernel modules, which determine the CVEs that affect it.
type Modules struct {
	// Digest is a hash of the names of the loaded modules. It is empty if they are unknown.
	Digest string `json:"digest,omitempty"`
	// Loaded lists those names, sorted. Reports usually carry only the digest.
	Loaded []string `json:"loaded,omitempty"`
	// Blocked lists the modules that only root can load. "*" means all.
	Blocked []string `json:"blocked,omitempty"`
	// Namespaces is "on" if unprivileged users can create user namespaces, "off" if they cannot,
	// and empty if that is unknown.
	Namespaces string `json:"namespaces,omitempty"`
}

// Shield describes which kernel modules a host has used and which it blocks.
type Shield struct {
	// Watched is the number of days for which module use has been recorded.
	Watched int `json:"watched_days,omitempty"`
	// Used maps each module to the number of days since its last use.
	Used map[string]int `json:"used_days_ago,omitempty"`
	// Orders lists the shield orders that the agent has carried out.
	Orders []string `json:"orders,omitempty"`
	// Blocked lists the modules that those orders block.
	Blocked []string `json:"blocked,omitempty"`
}

// Refusal is a desired state or a bundle that an agent refused.
type Refusal struct {
	// ID stays the same when the refusal is reported again.
	ID string `json:"id"`
	// What is "desired" or "bundle".
	What string `json:"what"`
	// Digest identifies the bundle concerned, if any.
	Digest Digest `json:"digest,omitempty"`
	// Reason is text that explains the refusal.
	Reason string `json:"reason"`
}
