package attention

import (
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/needs"
)

// Severity says how soon a person should look at an item.
type Severity string

// The severities, from the gravest.
const (
	// Critical is harm that goes on until someone acts.
	Critical Severity = "critical"
	// Warning is something that keeps hosts from fixes, or will.
	Warning Severity = "warning"
	// Info is normal in a large fleet, or was chosen by an operator. It fires no alert of its own.
	Info Severity = "info"
)

var severities = []Severity{Critical, Warning, Info}

// origin is a set of the things from which an alert may follow, beside the cause that it states itself.
type origin uint8

const (
	// hostFault marks a fault that keeps a host from every fix. It follows from an earlier one in the table on the same host,
	// and explains that host's other alerts.
	hostFault origin = 1 << iota
	// stoppedRollout is one that has broken all hosts of the alert.
	stoppedRollout
	// sameFix is another alert that names each of its fixes.
	sameFix
)

// Kind is one row of the table.
type Kind struct {
	// Name is the code of its alerts, or the name of a class whose alerts have the codes of their causes.
	Name     reason.Code
	Severity Severity
	// Next is the command to run next. The alert's host, rollout or policy is appended, if it has one.
	// An alert may replace it with a more exact command.
	Next string
	// Rule is the rule in contrib/prometheus-rules.yml that covers it, or "" if the general ones do.
	Rule string

	// OwnAlert is set if a release gave it an alert of its own name in Alertmanager, so that it gets no general one.
	OwnAlert bool

	follows origin
	// urgency puts it before the alerts without one, which are ordered by the severity of their fixes. 1 comes first.
	urgency int
	// news makes a channel hear of it, although it is a part of an item that was sent before.
	news bool
}

// The classes of alerts.
var (
	// RolloutHeld waits for a decision, and RolloutReverted was reverted by the gate. Both have the stop rule's code.
	RolloutHeld                 = reason.RolloutHeld
	RolloutReverted reason.Code = "rollout-reverted"
	// FixBlocked has the code of what keeps hosts from a fix, and HostConcern that of a needs.Concern.
	FixBlocked  reason.Code = "fix-blocked"
	HostConcern reason.Code = "host-concern"
)

const (
	explainHost = "afloat host explain"
	showRollout = "afloat rollout status"
	showPolicy  = "afloat policy show"
	runDoctor   = "afloat server doctor"
	serverLog   = "journalctl -u afloat"
)

var kinds = []Kind{
	// The server. Nothing else can be fixed before the first four.
	{Name: reason.Stopped, Severity: Warning, Next: "afloat resume --all", Rule: "AfloatStopped", urgency: 1},
	{Name: reason.ServerHeld, Severity: Critical, Next: serverLog, Rule: "AfloatDecidesNothing", urgency: 1},
	{Name: reason.ClusterDegraded, Severity: Warning, Next: runDoctor, Rule: "AfloatClusterDegraded", urgency: 1},
	{Name: reason.ShardUnavailable, Severity: Warning, Next: runDoctor, Rule: "AfloatShardUnheard", urgency: 1},
	{Name: reason.WriteFailed, Severity: Warning, Next: runDoctor, Rule: "AfloatWritesFailing"},
	{Name: reason.SilenceFailed, Severity: Warning, Next: serverLog},
	{Name: reason.CredentialExpiring, Severity: Warning, Next: runDoctor, Rule: "AfloatCredentialExpiring"},
	{Name: reason.KeysNotRetired, Severity: Warning, Next: "afloat server keys"},
	{Name: reason.AdvisoriesFailed, Severity: Warning, Next: "afloat updates import"},
	{Name: reason.StaleAdvisoryData, Severity: Warning, Next: "afloat updates import"},

	// Hosts.
	{Name: reason.HostOffline, Severity: Info, Next: explainHost, Rule: "AfloatHostsSilent", follows: hostFault | stoppedRollout},
	{Name: reason.IdentityShared, Severity: Warning, Next: explainHost, follows: hostFault},
	{Name: reason.RevertFailed, Severity: Critical, Next: explainHost, follows: hostFault | stoppedRollout, urgency: 3, news: true},
	{Name: reason.OutOfRotation, Severity: Critical, Next: explainHost, follows: hostFault | stoppedRollout, urgency: 3},
	{Name: reason.Quarantined, Severity: Warning, Next: explainHost, follows: hostFault},
	{Name: reason.KernelOops, Severity: Warning, Next: explainHost, follows: hostFault | stoppedRollout},
	{Name: reason.RebootOverdue, Severity: Warning, Next: "afloat host debt", Rule: "AfloatRebootsOverdue", OwnAlert: true},
	{Name: reason.HostUnknown, Severity: Warning, Next: "afloat host unknown"},
	{Name: reason.HostsCutOff, Severity: Warning, Next: "afloat audit --since 7d"},
	{Name: reason.OrderKeyUnknown, Severity: Warning, Next: "afloat server keys"},
	{Name: reason.JoinRefused, Severity: Warning, Next: "afloat token list"},

	// Rollouts and approvals.
	{Name: RolloutHeld, Severity: Warning, Next: showRollout, Rule: "AfloatRolloutWaits", OwnAlert: true, urgency: 3, news: true},
	{Name: reason.RolloutPaused, Severity: Warning, Next: showRollout, urgency: 3, news: true},
	{Name: RolloutReverted, Severity: Warning, Next: "afloat rollout evidence"},
	{Name: reason.RolloutStalled, Severity: Warning, Next: showRollout, Rule: "AfloatRolloutStalled", news: true},
	{Name: reason.ErrorBudgetLow, Severity: Info, Next: showRollout, Rule: "AfloatErrorBudgetWait"},
	{Name: reason.ErrorBudgetUnknown, Severity: Warning, Next: showRollout, Rule: "AfloatErrorBudgetWait"},
	{Name: reason.AgentBlocked, Severity: Warning, Next: showRollout},
	{Name: reason.CannotDetect, Severity: Warning, Next: showRollout},
	{Name: reason.Incomplete, Severity: Warning, Next: showRollout},
	{Name: reason.BadTarget, Severity: Warning, Next: showRollout},
	{Name: reason.ApprovalRequested, Severity: Warning, Next: "afloat approval confirm"},
	{Name: reason.Unconfirmed, Severity: Warning, Next: "afloat approval confirm"},

	// Policies and feeds.
	{Name: reason.PolicyStuck, Severity: Warning, Next: showPolicy, Rule: "AfloatPolicyNotRunning", OwnAlert: true},
	{Name: reason.AwaitingBundle, Severity: Warning, Next: showPolicy},
	{Name: reason.CVEOverdue, Severity: Warning, Next: "afloat cve explain", follows: sameFix},
	{Name: reason.FeedUnusable, Severity: Warning, Next: "afloat feed list", Rule: "AfloatFeedUnhealthy", OwnAlert: true},
	{Name: reason.FeedPublisherFailing, Severity: Warning, Next: "afloat feed list", Rule: "AfloatFeedUnhealthy", OwnAlert: true},

	// The fixes that hosts lack.
	{Name: reason.CVEExploited, Severity: Critical, Next: "afloat need list", Rule: "AfloatExploitedCVE", urgency: 2, news: true},
	{Name: reason.FixOverdue, Severity: Warning, Next: "afloat need list --overdue", Rule: "AfloatSecurityUpdatesOverdue", follows: sameFix},
	{Name: reason.SecurityUpdateOverdue, Severity: Warning, Next: "afloat need list --overdue", Rule: "AfloatSecurityUpdatesOverdue", follows: sameFix},
	{Name: reason.StaleUpdateList, Severity: Warning, Next: explainHost, Rule: "AfloatUpdateListsFailing"},
	{Name: reason.EmptyUpdateList, Severity: Warning, Next: explainHost, Rule: "AfloatUpdateListsFailing"},
	{Name: reason.NoUpdateList, Severity: Warning, Next: explainHost, Rule: "AfloatUpdateListsFailing"},
	{Name: FixBlocked, Severity: Warning, Next: "afloat need list --state blocked", Rule: "AfloatNeedsBlocked"},
	{Name: HostConcern, Severity: Warning, Next: explainHost},
}

// Kinds returns the table.
func Kinds() []Kind { return slices.Clone(kinds) }

func kindNamed(name reason.Code) (Kind, bool) {
	if i := slices.IndexFunc(kinds, func(k Kind) bool { return k.Name == name }); i >= 0 {
		return kinds[i], true
	}
	return Kind{}, false
}

// KindOf returns the row of an alert.
func KindOf(a *api.Alert) Kind {
	code := reason.Code(a.Code)
	k, listed := kindNamed(code)
	switch {
	case a.Held != nil && a.Held.State != api.RolloutHeld && a.Held.Late == "": // by an operator or a restore
		k, _ = kindNamed(reason.RolloutPaused)
	case a.Held != nil:
		k, _ = kindNamed(RolloutHeld)
	case listed:
	case needs.IsConcern(code) && a.Lists.OfNeeds:
		k, _ = kindNamed(HostConcern)
	case a.Lists.OfNeeds || a.Rollout == "":
		k, _ = kindNamed(FixBlocked)
	default:
		k, _ = kindNamed(RolloutReverted)
	}
	return k
}

// New returns an alert with the next step of its code. subject completes that command, and may be "".
func New(code reason.Code, subject, text string) api.Alert {
	k, _ := kindNamed(code)
	a := api.Alert{Code: string(code), Text: text, Do: k.Next}
	if subject != "" {
		a.Do = Command(k.Next, subject, "")
	}
	return a
}

// IsNews reports whether a channel is told of an alert, although it was told of its item before.
func IsNews(a *api.Alert) bool { return KindOf(a).news }
