package gate

import (
	"fmt"
	"math"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// Rule is the stored name of a stop rule, in records and JSON. Some rules share one.
type Rule string

const (
	RuleCap          Rule = "cap"
	RuleEvidence     Rule = "evidence"
	RuleSignature    Rule = "signature"
	RuleFailures     Rule = "failures"
	RuleUnhealthy    Rule = "unhealthy"
	RuleDown         Rule = "down"
	RuleSymptom      Rule = "symptom"
	RuleHint         Rule = "hint"
	RuleNoData       Rule = "no data"
	RuleBoots        Rule = "boots"
	RuleReboots      Rule = "reboots"
	RuleMetrics      Rule = "metrics"
	RuleResources    Rule = "resources"
	RuleSilent       Rule = "silence"
	RuleGone         Rule = "gone"
	RuleStuck        Rule = "stuck"
	RuleInconclusive Rule = "inconclusive"
	RuleElsewhere    Rule = "elsewhere"
	RuleConsole      Rule = "netconsole"
	RuleBootSample   Rule = "boot"
	RuleSecondPerson Rule = "second person"
	RuleApproval     Rule = "approval"
	RuleError        Rule = "error"
)

const (
	// RevertHosts is how many hosts must show a fault before other hosts are reverted: one may be broken, or lie.
	RevertHosts = 2
	// KernelFaultHold is how long a netconsole message counts. By then the host has reported the fault, or is offline.
	KernelFaultHold = time.Hour
)

// Stage says when the engine evaluates a stop rule.
type Stage int

const (
	StageHold  Stage = iota // holds the rollout; a rule with a judge may also revert it
	StageEnd                // ends the rollout, and is evaluated before the gate
	StagePanic              // raised when deciding panics
)

// StopRule is one reason to hold or revert a rollout.
type StopRule struct {
	Name  string // stable: scripts may depend on it
	Rule  Rule   // "" if the rule cannot be overridden and so is not stored
	Stage Stage
	// Trigger, Hold, Revert and Clear are Markdown for operators. An empty threshold means never.
	Trigger, Hold, Revert, Clear string
	// judge decides from Facts alone, and may return an e-value. Package control binds all other rules.
	judge func(policy.Gate, Facts) (*Finding, float64)
}

// Code returns the rule's name as a reason code.
func (r StopRule) Code() reason.Code { return reason.Code(r.Name) }

// CodeOf returns the code of the first row with a stored name, or "" if there is none.
func CodeOf(stored Rule) reason.Code {
	for i := range StopRules {
		if stored != "" && StopRules[i].Rule == stored {
			return StopRules[i].Code()
		}
	}
	return ""
}

const (
	clearResume  = "If the patch is not the cause, run `afloat rollout resume`."
	clearAllow   = "Fix the patch and start a new rollout. To use the same bundle again, run `afloat unblock` first."
	clearConsole = "Check the hosts' consoles. " + clearResume
)

// defaults are the statistical limits of a policy that sets none.
var defaults = AllowanceOf(policy.Gate{Crashes: policy.Crashes{FalseRevert: policy.DefaultFalseRevert}})

var overStragglers = fmt.Sprintf("A wave has more affected hosts than `waves.stragglers` (default: %s).", percent(policy.DefaultStragglers))

// StopRules lists every stop rule in order of precedence. docs/reference/stop-rules.md is generated from it.
var StopRules = []StopRule{
	{Name: "internal-error", Rule: RuleError, Stage: StagePanic,
		Trigger: "The server hit a bug while evaluating the rollout.",
		Hold:    "Immediately.",
		Clear:   "Read the server log, then resume, abort or revert the rollout."},
	{Name: "bundle-withdrawn", Stage: StageEnd,
		Trigger: "One of the rollout's bundles was withdrawn.",
		Revert:  "Immediately, even with `gate.onRevert: pause`.",
		Clear:   "Start a new rollout with another bundle."},
	{Name: "parent-reverted", Stage: StageEnd,
		Trigger: "This rollout reboots the hosts of a live patch rollout (its reboot debt), and that rollout was reverted.",
		Revert:  "Immediately. If it reboots hosts into a fixed kernel, it is aborted instead.",
		Clear:   "See why the live patch rollout was reverted."},
	{Name: "original-reverted", Stage: StageEnd,
		Trigger: "This rollout changed no host, and the rollout that had applied the same target is reverting.",
		Revert:  "Never: it is aborted immediately.",
		Clear:   "See why the other rollout was reverted."},
	{Name: "bad-elsewhere", Rule: RuleElsewhere, Stage: StageEnd,
		Trigger: fmt.Sprintf("Another rollout or shard reverted the same bundle because %d hosts crashed, or because hosts failed to reboot with it. One crash or an operator's revert does not count.", RevertHosts),
		Revert:  "Immediately, unless this rollout's last hosts have run the bundle for longer than `gate.crashes.cap.within`.",
		Clear:   clearAllow},
	{Name: "boot-sample-failed", Rule: RuleBootSample, Stage: StageEnd,
		Trigger: "Hosts that were rebooted to test the live patch at boot did not come back correctly.",
		Hold:    "Never by itself. One failed host triggers `wave-failures`.",
		Revert:  fmt.Sprintf("%d hosts of the boot sample failed, or a rule reverted the rollout that reboots them.", RevertHosts),
		Clear:   clearAllow},
	{Name: "second-person", Rule: RuleSecondPerson,
		Trigger: "The rollout has grown to more hosts than the operator who started it may change alone.",
		Hold:    "Immediately.",
		Clear:   "Another operator runs `afloat rollout resume`."},
	{Name: "crash-cap", Rule: RuleCap, judge: plain(capped),
		Trigger: fmt.Sprintf("Hosts crashed within `gate.crashes.cap.within` (default: %s) of being patched.", policy.Span(policy.DefaultWithin)),
		Hold:    fmt.Sprintf("The crashes beyond the baseline exceed `gate.crashes.cap.excess` (default: %s of patched hosts). On a small fleet, that is the first crash.", percent(policy.DefaultExcess)),
		Revert: fmt.Sprintf("Over the cap with %d crashed hosts, and statistically significant. The second host may belong to another rollout of the same live patch. "+
			"One crash is enough if that host is the only one patched and the patch has not passed a wave of another rollout. "+
			"A host that crashes again with a new kernel, module, vendor's patch or image reverts it alone.", RevertHosts),
		Clear: "Read the crashes with `afloat rollout evidence`. " + clearResume},
	{Name: "crash-evidence", Rule: RuleEvidence, judge: evidence,
		Trigger: "Patched hosts crash more often than the baseline, or than unpatched hosts.",
		Hold:    fmt.Sprintf("The risk score reaches %d.", HoldAt),
		Revert:  fmt.Sprintf("The risk score reaches %s, and at least %d hosts crashed. The threshold is higher if the policy compares metrics.", short(1/defaults.Evidence), RevertHosts),
		Clear:   "The hold ends when the score falls. Read the crashes with `afloat rollout evidence`. " + clearResume},
	{Name: "early-boots", Rule: RuleBoots, judge: plain(earlyBoots),
		Trigger: fmt.Sprintf("A host went down within %s of being patched and left no crash evidence. A clean reboot through systemd does not count.", policy.Span(earlyWindow)),
		Hold:    fmt.Sprintf("One host, while up to %d are patched. Larger rollouts need more.", int(-math.Log1p(-atCount(oddLost, 1, 1))/(usualBoots*earlyWindow.Hours()))),
		Revert: fmt.Sprintf("At least %d hosts, at least 1 in %d patched hosts, and statistically significant. Hosts that went down within %s of each other or share a failure domain count once. "+
			"It only holds if %d unpatched hosts went down within %s of the last one, or if the patch has passed a wave of another rollout.", RevertHosts, fewOf, policy.Span(atOnce), bystanders, policy.Span(ApplyWindow)),
		Clear: clearConsole},
	{Name: "unexplained-boots", Rule: RuleBoots, judge: plain(boots),
		Trigger: "Patched hosts go down without crash evidence more often than unpatched hosts, or repeatedly.",
		Hold:    fmt.Sprintf("The risk score reaches %d.", HoldAt),
		Revert:  fmt.Sprintf("The risk score reaches %s, and at least %d hosts went down.", short(1/defaults.Boots), RevertHosts),
		Clear:   clearConsole},
	{Name: "reboot-lost", Rule: RuleReboots, judge: plain(reboots),
		Trigger: fmt.Sprintf("A patched host announced a reboot and is still offline after `timeouts.boot` (default: %s).", policy.Span(policy.DefaultBoot)),
		Hold:    fmt.Sprintf("The number of lost hosts has a chance of at most %s, given that 1 reboot in %s normally fails. With few reboots, that is the first host.", percent(oddLost), short(1/usualLost)),
		Revert:  fmt.Sprintf("At least %d hosts, and statistically significant. A rack or zone that is completely offline counts once. It only holds if new hosts have joined under the same names.", RevertHosts),
		Clear:   "The hold ends when the hosts return. Run `afloat host revoke` for a host that was reinstalled. " + clearConsole},
	{Name: "crash-signature", Rule: RuleSignature, judge: plain(signatures),
		Trigger: "Patched hosts have a crash with the same signature, and it is not known from unpatched hosts.",
		Hold:    fmt.Sprintf("%d hosts.", signatureHosts),
		Clear:   "Read the crashes with `afloat rollout evidence`. " + clearResume},
	{Name: "kernel-fault", Rule: RuleConsole,
		Trigger: "The kernel of a patched host sent a fault over netconsole. These messages are not signed.",
		Hold:    "The first message.",
		Clear:   fmt.Sprintf("The hold ends after %s. %s", policy.Span(KernelFaultHold), clearConsole)},
	{Name: "host-down", Rule: RuleDown, judge: plain(hostDown),
		Trigger: "A host was healthy before the change and [is broken afterwards](services.md#a-host-that-stays-broken), and undoing the change is impossible or did not help. It applies to every kind of change, even if the fault is the host's own.",
		Hold:    "The first host, regardless of `waves.failures`.",
		Clear:   "Repair the host, which then returns to rotation by itself. Check the other hosts for the same fault, and run `afloat rollout resume`. If a revert has broken the host, its repair is enough."},
	{Name: "update-unhealthy", Rule: RuleUnhealthy, judge: plain(unhealthy),
		Trigger: "A host failed a health check during or after a package update, or with a live patch from a feed: a probe, a failed unit, a core dump, or a kernel that did not boot. " +
			"An agent that can [find the update at fault](../explanation/updates.md) holds nothing: only that update is blocked.",
		Hold:   "One host that cannot name the update, while other hosts have the change.",
		Revert: fmt.Sprintf("Every update of the rollout has failed. Or %d hosts cannot name the update, or one if no other host has the change.", RevertHosts),
		Clear:  "Find the cause with `afloat host explain`. If it is not the update, run `afloat rollout resume`. The next run tries a suspected version again. One that is at fault stays blocked until it has a successor, or you run `afloat unblock ROLLOUT`."},
	{Name: "update-symptom", Rule: RuleSymptom,
		Trigger: "A host has a [lasting symptom](verdicts.md#in-a-fleet) within the watch period of its package updates, or someone has stopped a service that its checks need. A finished rollout is not held.",
		Hold:    "The first host. A canary holds only if unchanged hosts fail too, or none is left to ask, because the others wait for it anyway.",
		Clear:   "The hold ends when the symptom does, or when an undo has tested it. A stop on a single host holds for no longer than the watch period. `afloat rollout resume` continues in spite of it."},
	{Name: "wave-failures", Rule: RuleFailures, judge: plain(failures),
		Trigger: "Hosts could not apply the change. A host that fails a package update and is left as it was does not count: it is skipped for now.",
		Hold:    fmt.Sprintf("More hosts failed in the wave than `waves.failures` (default: %s).", percent(policy.DefaultFailures)),
		Clear:   "Find the cause with `afloat host explain`. " + clearResume},
	{Name: "metrics", Rule: RuleMetrics, judge: plain(metrics),
		Trigger: "An entry of `gate.metrics` is over its limit, or [cannot be checked](../explanation/gate.md#metrics).",
		Hold:    fmt.Sprintf("Immediately for a fixed limit, an alert or missing data. For a comparison with unpatched hosts, when the risk score reaches %d.", HoldAt),
		Revert:  fmt.Sprintf("Only for a comparison, when the risk score reaches the threshold for its [share of `falseRevert`](../explanation/gate.md#false-reverts), on at least %d patched hosts.", RevertHosts),
		Clear:   "The hold ends when the metric recovers or can be read again. " + clearResume},
	{Name: "resource-use", Rule: RuleResources, judge: plain(resourceUse),
		Trigger: "Changed hosts [use far more resources](../explanation/gate.md#resource-use) than before and than unchanged hosts: processor time, memory, pressure or TCP retransmissions.",
		Hold:    "The rise lasts, and shows on most of the changed hosts that were compared. Missing figures never hold.",
		Clear:   "The hold ends when the figure recovers. If the rise is expected, run `afloat rollout resume`, which turns this rule off for the rest of the rollout."},
	{Name: "parent-reboot-lost", Rule: RuleReboots,
		Trigger: "This rollout reboots the hosts of a live patch rollout (its reboot debt), and `reboot-lost` holds that rollout.",
		Hold:    "Immediately.",
		Clear:   "Clear the hold of the live patch rollout."},
	{Name: "hosts-offline", Rule: RuleSilent,
		Trigger: fmt.Sprintf("Hosts in progress or in their soak have been offline for `timeouts.silent` (default: %s). That does not count as a crash. Ephemeral hosts are exempt, and so is a host that announced its power-off during a package update, or in a soak that it shares with other hosts. So is one that went offline before a package order reached it.", policy.Span(policy.DefaultSilent)),
		Hold:    overStragglers,
		Clear:   "The hold ends when the hosts report again. " + clearConsole},
	{Name: "hosts-revoked", Rule: RuleGone,
		Trigger: "Hosts went offline in their soak and were then revoked. The patch may have made them hang. Ephemeral hosts, and hosts that announced their power-off, are exempt.",
		Hold:    overStragglers,
		Clear:   clearResume + " Other hosts then take their places."},
	{Name: "no-crash-detection", Rule: RuleNoData,
		Trigger: "Patched hosts report that they cannot detect crashes, for example because the agent cannot read the kernel log. This does not apply to package updates and restarts.",
		Hold:    overStragglers,
		Clear:   "The hold ends when crash detection works again. `afloat rollout resume` continues without it."},
	{Name: "hosts-stuck", Rule: RuleStuck,
		Trigger: fmt.Sprintf("Hosts have made no progress for `timeouts.stuck` (default: %s), or have exceeded `timeouts.drain` (%s) or `timeouts.boot` (%s). A host that had another order in the last hour has an hour more to begin, because of its rate limit.",
			policy.Span(policy.DefaultStuck), policy.Span(policy.DefaultDrain), policy.Span(policy.DefaultBoot)),
		Hold:  overStragglers + " This rule is skipped while another one holds.",
		Clear: "The hold ends when the hosts make progress. Admitted hosts may still begin, unless another is in the middle of the change. Find the cause with `afloat host explain`. " + clearResume},
	{Name: "update-hint", Rule: RuleHint,
		Trigger: fmt.Sprintf("%d hosts report the same [hint](signals.md#hints-in-a-fleet) after a package update. Emergencies and fixes with a time limit are exempt.", RevertHosts),
		Hold:    "Only the suspected updates wait, once. The rollout is held when it has nothing else to install.",
		Clear:   "The hold ends after a day, or when the hint does. If an update is the cause, run `afloat undo PACKAGE`. `afloat rollout resume` turns this rule off for the rest of the rollout."},
	{Name: "inconclusive", Rule: RuleInconclusive,
		Trigger: "The wave's soak is over, but too few hosts ran the patch, or too briefly, to show that it is safe.",
		Hold:    "Only with `gate.onInconclusive: hold`.",
		Clear:   "The hold ends when there is enough evidence. `afloat rollout resume` continues without it."},
	{Name: "wave-approval", Rule: RuleApproval,
		Trigger: "The next wave has `approval: required`, and the waves before it are over.",
		Hold:    "Immediately, even if the wave has no host to take.",
		Clear:   "Run `afloat rollout promote`."},
}

// plain adapts a judge that has no e-value.
func plain(judge func(policy.Gate, Facts) *Finding) func(policy.Gate, Facts) (*Finding, float64) {
	return func(g policy.Gate, f Facts) (*Finding, float64) { return judge(g, f), 0 }
}

func percent(share float64) string { return short(share*100) + "%" }

// Bound is a stop rule's stored name with the function that evaluates it. Check is
// the zero value for a rule that Decide evaluates.
type Bound[F any] struct {
	Rule  Rule
	Code  reason.Code
	Check F
}

// Bind returns the rules of a stage in order of precedence, each with the check of its name.
// It is for package initialization, and panics unless checks and rows match one to one.
func Bind[F any](stage Stage, checks map[string]F) (rules []Bound[F]) {
	unused := len(checks)
	for _, rule := range StopRules {
		if rule.Stage != stage {
			continue
		}
		check, found := checks[rule.Name]
		if found == (rule.judge != nil) {
			panic("stop rule " + rule.Name + " needs exactly one check")
		} else if found {
			unused--
		}
		rules = append(rules, Bound[F]{rule.Rule, rule.Code(), check})
	}
	if unused > 0 {
		panic("a check has no row in gate.StopRules")
	}
	return rules
}
