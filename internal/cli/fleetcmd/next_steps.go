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
	keep := abort(api.RevertKeep, "or end it and keep the change")
	endings, ifAtFault := []step{do("revert", "or take the change back"), keep}, do("revert", "if the change is the cause")
	if view.OnlyRestarts(d.Rollout) {
		endings, ifAtFault = []step{keep}, abort(api.RevertKeep, ifAtFault.purpose)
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
		return append([]step{do("promote", "approve the next wave")}, endings...)
	case d.Can(api.VerbResume) && code == reason.RuleUpdateHint:
		return []step{do("resume", "continue now, in spite of the hint")}
	case d.Can(api.VerbResume) && unblockFailed(d) != "":
		return blockedSteps(d)
	case d.Can(api.VerbResume) && code == reason.Operator:
		return append([]step{do("resume", "continue")}, endings...)
	case d.Can(api.VerbResume):
		return []step{inspection(d), ifAtFault, do("resume", "if it is not")}
	case d.Fault != "":
		return []step{serverLog}
	case stalledByHosts(d.Rollout):
		return absenceSteps(d, stalledHost(d))
	case d.Stalled == "" && offlineNote(d) != "":
		return absenceSteps(d, firstHost(d, wentOffline))
	case reason.Code(d.StalledCode) == reason.RuleHostDown && d.StalledHost != "":
		return []step{{"afloat host explain " + d.StalledHost, "see what the revert broke, and repair it"}, {"afloat host release " + d.StalledHost + " --reason ...", "or let the revert continue anyway"}}
	case d.Stalled != "" && !stalledByLoad(d.Rollout):
		return []step{explainStep(d, stalledHost(d), "see what %s waits for")}
	case d.Ended && undoing(d.Rollout):
		return []step{do("status", "check the revert again")}
	case !d.Ended:
		return []step{do("watch", "follow the progress")}
	case wavesOver(d.Rollout) && unblockFailed(d) != "" && lacksOnlyFailures(d): // a new rollout would leave it out too
		return []step{do("evidence", "see the failure of each host"), {unblockFailed(d), "if the update is not the cause"}}
	case len(d.Obstacles) > 0 && len(d.Acts) > 0 && wavesOver(d.Rollout):
		return []step{do("evidence", "see why updates did not go in"), {"afloat updates --by host", "see what each host lacks"}}
	case d.Coverage != nil && len(d.Coverage.Lacks) > 0, d.State == api.RolloutIncomplete && d.Result == nil:
		return retrySteps(d)
	case cmp.Or(d.Halted, d.State) == api.RolloutAborted && d.Have > 0 && d.Can(api.VerbRevert) && code != reason.Superseded && !view.OnlyRestarts(d.Rollout):
		return []step{do("revert", "to take the change back")}
	case d.State == api.RolloutReverted && d.Rule != "" && len(d.Reasons) > len(d.MinorReasons):
		return []step{do("evidence", "see the evidence")}
	}
	return nil
}

// retrySteps explains the first host that lacks a rollout's change. Only a stored policy can be run again by its name.
func retrySteps(d api.RolloutDetail) []step {
	lacks := d.Lacks
	if d.Coverage != nil {
		lacks = d.Coverage.Lacks
	}
	var h api.RolloutHost
	if i := slices.IndexFunc(lacks, func(l api.MissingHosts) bool { return len(l.Hosts) > 0 }); i >= 0 {
		h.ID, h.Name = lacks[i].Hosts[0], "a host"
	}
	why := explainStep(d, h, "see why %s lacks the change")
	if strings.HasSuffix(d.By, " (policy "+d.Name+")") {
		return []step{why, {"afloat policy run " + d.Name, "retry failed hosts; skipped hosts follow by themselves"}}
	}
	why.purpose += "; start the rollout again to retry failed hosts"
	return []step{why}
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
		return explainStep(d, firstHost(d, wentOffline), "and check the console of %s")
	case reason.RuleWaveFailures:
		return explainStep(d, firstHost(d, func(h api.RolloutHost) bool { return view.MarkedPhase(h) == api.HostFailed }), "see why %s failed")
	case reason.RuleHostsStuck, reason.RuleNoCrashDetection:
		return hostTable(d)
	}
	return step{"afloat rollout evidence " + d.ID, "see the evidence"}
}

// firstHost returns the first matching host of a rollout. Its ID is empty if there is none.
func firstHost(d api.RolloutDetail, matches func(api.RolloutHost) bool) api.RolloutHost {
	if i := slices.IndexFunc(d.Members, matches); i >= 0 {
		return d.Members[i]
	}
	return api.RolloutHost{}
}

// stalledHost returns the host that is in a rollout's way. A host that fills a budget need not belong to the rollout.
func stalledHost(d api.RolloutDetail) api.RolloutHost {
	member := firstHost(d, func(h api.RolloutHost) bool { return h.ID == d.StalledHost })
	return api.RolloutHost{ID: d.StalledHost, Name: cmp.Or(member.Name, "the host")}
}

// wentOffline reports whether a host is offline after the rollout has taken it.
func wentOffline(h api.RolloutHost) bool {
	return reason.Code(h.Code) == reason.HostOffline && h.Phase != api.HostWaiting
}

func hostTable(d api.RolloutDetail) step {
	return step{"afloat rollout status " + d.ID + " -o wide", "see the state of each host"}
}

// explainStep explains a host, whose name goes into purpose. If the host is unknown, it lists all hosts.
func explainStep(d api.RolloutDetail, h api.RolloutHost, purpose string) step {
	if h.ID == "" {
		return hostTable(d)
	}
	return step{"afloat host explain " + h.ID, fmt.Sprintf(purpose, h.Name)}
}

func absenceSteps(d api.RolloutDetail, h api.RolloutHost) []step {
	if h.ID == "" {
		return []step{hostTable(d)}
	}
	return []step{explainStep(d, h, "see why %s is out"), {"afloat host revoke " + h.ID, "if it is gone for good"}}
}
