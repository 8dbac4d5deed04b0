package fleetcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/server/view"
)

// step is a command with its purpose.
type step struct{ command, purpose string }

// nextCommands returns the commands that can be pasted into a shell.
func nextCommands(d api.RolloutDetail) (lines []string) {
	steps, width := slices.Concat(undoSteps(d.Rollout), pauseSteps(d.Held), nextSteps(d), exclusion(d.Rollout)), 0
	for _, s := range steps {
		width = max(width, len(s.command))
	}
	for _, s := range steps {
		lines = append(lines, fmt.Sprintf("%-*s  # %s", width, s.command, s.purpose))
	}
	return lines
}

func nextSteps(d api.RolloutDetail) []step {
	do := func(verb, purpose string) step { return step{"afloat rollout " + verb + " " + d.ID, purpose} }
	abort := func(choice api.RevertChoice, purpose string) step {
		return step{haltCommand(d.Rollout, api.VerbAbort, choice), purpose}
	}
	code := reason.Code(d.Code)
	switch {
	case d.Stopped != "":
		return []step{{"afloat resume --all", "lift the emergency stop"}}
	case d.Can(api.VerbResume) && d.Undo != nil && d.Undo.Active && d.Undo.Stop != "":
		return []step{do("resume", "continue the revert"), abort(api.RevertStop, "or call it off")}
	case d.Can(api.VerbResume) && code == reason.RuleSecondPerson:
		return []step{do("resume", "approve it, as another operator"), abort(api.RevertKeep, "or cancel it")}
	case code == reason.RuleWaveApproval:
		return []step{do("promote", "approve the next wave"), do("revert", "or take the change back"), abort(api.RevertKeep, "or end it and keep the change")}
	case d.Can(api.VerbResume) && code == reason.RuleUpdateHint:
		return []step{do("resume", "continue now, in spite of the hint")}
	case d.Can(api.VerbResume) && unblockFailed(d) != "":
		return blockedSteps(d)
	case d.Can(api.VerbResume) && code == reason.Operator:
		return []step{do("resume", "continue"), do("revert", "or take the change back"), abort(api.RevertKeep, "or end it and keep the change")}
	case d.Can(api.VerbResume):
		return []step{inspection(d), do("revert", "if the change is the cause"), do("resume", "if it is not")}
	case d.Fault != "":
		return []step{serverLog}
	case stalledByHosts(d.Rollout): // the host that fills a budget need not belong to the rollout
		return absenceSteps(anyHost)
	case d.Stalled == "" && offlineNote(d) != "":
		return absenceSteps(firstHost(d, wentOffline))
	case reason.Code(d.StalledCode) == reason.RuleHostDown:
		return []step{{"afloat host explain HOST", "see what the revert broke, and repair it"}, {"afloat host release HOST --reason ...", "or let the revert continue anyway"}}
	case d.Stalled != "" && !stalledByLoad(d.Rollout):
		return []step{{"afloat host explain HOST", "see what a host waits for"}}
	case d.Ended && undoing(d.Rollout):
		return []step{do("status", "check the revert again")}
	case !d.Ended:
		return []step{do("watch", "follow the progress")}
	case wavesOver(d.Rollout) && unblockFailed(d) != "" && lacksOnlyFailures(d): // a new rollout would leave it out too
		return []step{do("evidence", "see the failure of each host"), {unblockFailed(d), "if the update is not the cause"}}
	case len(d.Obstacles) > 0 && len(d.Acts) > 0 && wavesOver(d.Rollout):
		return []step{do("evidence", "see why updates did not go in"), {"afloat updates --by host", "see what each host lacks"}}
	case d.Coverage != nil && len(d.Coverage.Lacks) > 0, d.State == api.RolloutIncomplete && d.Result == nil:
		return []step{{explainLacking(d.Rollout), "see why a host lacks the change"}, {retryCommand(d.Rollout), "retry failed hosts; skipped hosts follow by themselves"}}
	case cmp.Or(d.Halted, d.State) == api.RolloutAborted && d.Have > 0 && d.Can(api.VerbRevert) && code != reason.Superseded:
		return []step{do("revert", "to take the change back")}
	case d.State == api.RolloutReverted && d.Rule != "" && len(d.Reasons) > len(d.MinorReasons):
		return []step{do("evidence", "see the evidence")}
	}
	return nil
}

// explainLacking returns the command that explains the first host which lacks a rollout's change.
func explainLacking(r api.Rollout) string {
	lacks := r.Lacks
	if r.Coverage != nil {
		lacks = r.Coverage.Lacks
	}
	for _, l := range lacks {
		if len(l.Hosts) > 0 {
			return "afloat host explain " + l.Hosts[0]
		}
	}
	return "afloat host explain HOST"
}

// retryCommand returns the command that starts a rollout's policy again.
func retryCommand(r api.Rollout) string {
	if strings.HasSuffix(r.By, " (policy "+r.Name+")") {
		return "afloat policy run " + r.Name
	}
	return "afloat rollout start POLICY.yaml"
}

// exclusion returns the step that drops a fix from a feed, if the rollout of that feed was reverted.
func exclusion(r api.Rollout) []step {
	if len(r.AddedCVEs) == 0 || r.State != api.RolloutReverted && r.State != api.RolloutReverting {
		return nil
	}
	id := "CVE"
	if len(r.AddedCVEs) == 1 {
		id = r.AddedCVEs[0]
	}
	return []step{{"afloat publish exclude " + id + " --reason ...", "on the publisher"}}
}

var serverLog = step{"journalctl -u afloat", "read the server log"}

// inspection returns the command that shows more about the cause of a hold.
func inspection(d api.RolloutDetail) step {
	switch reason.Code(d.Code) {
	case reason.RuleInternalError:
		return serverLog
	case reason.RuleRebootLost, reason.RuleHostsOffline:
		return consoleStep(firstHost(d, wentOffline))
	case reason.RuleEarlyBoots, reason.RuleUnexplainedBoots, reason.RuleKernelFault:
		return consoleStep(anyHost)
	case reason.RuleWaveFailures:
		h := firstHost(d, func(h api.RolloutHost) bool { return view.MarkedPhase(h) == api.HostFailed })
		return step{"afloat host explain " + h.ID, "see why " + h.Name + " failed"}
	case reason.RuleHostsStuck, reason.RuleNoCrashDetection:
		return step{"afloat host explain HOST", "find the cause"}
	}
	return step{"afloat rollout evidence " + d.ID, "see the evidence"}
}

// anyHost is the placeholder for a host that the rollout's details do not identify.
var anyHost = api.RolloutHost{ID: "HOST", Name: "the host"}

// firstHost returns the first matching host of a rollout, or anyHost.
func firstHost(d api.RolloutDetail, matches func(api.RolloutHost) bool) api.RolloutHost {
	if i := slices.IndexFunc(d.Members, matches); i >= 0 {
		return d.Members[i]
	}
	return anyHost
}

// wentOffline reports whether a host is offline after the rollout has taken it.
func wentOffline(h api.RolloutHost) bool {
	return reason.Code(h.Code) == reason.HostOffline && h.Phase != api.HostWaiting
}

func absenceSteps(h api.RolloutHost) []step {
	return []step{{"afloat host explain " + h.ID, "see why " + h.Name + " is out"}, {"afloat host revoke " + h.ID, "if it is gone for good"}}
}

func consoleStep(h api.RolloutHost) step {
	return step{"afloat host explain " + h.ID, "and check the console of " + h.Name}
}
