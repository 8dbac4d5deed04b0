package view

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// Preview is what a command would do to a rollout now.
type Preview struct {
	// Cost is nil unless packages are reverted.
	Cost   *api.RevertCost
	Status explain.Status
	// Refused is why the server would refuse the command, nil if it would not.
	Refused error
	Effects []Effect
	// Notes are consequences beyond the hosts, and Warnings those that an operator may not expect.
	Notes, Warnings []string
	// Blocks are the versions that a revert blocks, and Others the other rollouts and hosts that have them.
	Blocks []string
	Others []api.SharedVersion
}

// Effect is what happens to a number of hosts.
type Effect = api.Effect

func effect(hosts int, now, result string) Effect {
	return Effect{Hosts: hosts, Now: now, Result: result}
}

// Facts are the inputs of a preview.
type Facts struct {
	Status explain.Status
	Target policy.Target
	// Overrides describes the hold that a resume would accept.
	Overrides string
	// KeepsRevert is set for a pause or an abort that leaves a revert as it is.
	KeepsRevert bool
	// Overlap and Replaced are needed only for a revert.
	Overlap  tally.Overlap
	Replaced int
	// Blocks are the versions that a revert blocks.
	Blocks []string
	// Only are the updates that a revert is limited to, and HaveOnly counts the hosts that undo them.
	Only     []packages.Release
	HaveOnly int
	Now      time.Time
}

// progress counts a rollout's hosts by what a command can still do to them.
type progress struct {
	changed, early, late, failed, waiting int // early hosts can still be canceled, late ones cannot
}

func progressOf(st explain.Status) (p progress) {
	for _, w := range st.Waves {
		for phase, n := range w.Hosts {
			switch {
			case phase.Exposed():
				p.changed += n
			case phase.Acted():
				p.late += n
			case phase == rollout.Failed:
				p.failed += n
			case phase.Acting() && phase != rollout.Reverting:
				p.early += n
			}
		}
	}
	p.waiting = max(0, st.Tally.Of-max(st.Tally.Have, p.changed)-p.early-p.late-p.failed)
	return p
}

const (
	haveIt     = "Have the change"
	inProgress = "In progress"
	notStarted = "Not started"
)

// PreviewOf describes the effect of a command.
func PreviewOf(verb api.RolloutVerb, f Facts) Preview {
	out, n := Preview{Status: f.Status}, progressOf(f.Status)
	switch verb {
	case api.VerbPause:
		out.Effects = []Effect{effect(n.waiting, notStarted, "Wait until you resume"), effect(n.early+n.late, inProgress, "Finish their action"), effect(n.changed, haveIt, "Keep it")}
	case api.VerbResume:
		out.Effects = []Effect{effect(n.waiting, notStarted, "Start, wave by wave"), effect(n.early+n.late, inProgress, "Finish their action"), effect(n.changed, haveIt, "Keep it")}
		if f.Overrides != "" {
			out.Warnings = []string{f.Overrides}
		}
		if text := StillBlocked(RolloutObstacles(f.Status.Obstacles)); text != "" && !slices.Contains(f.Status.RevertVerbs, state.Resume) {
			out.Warnings = append(out.Warnings, text+". If the block is wrong, unblock first.")
		}
	case api.VerbAbort:
		out.Effects = []Effect{effect(n.waiting, notStarted, "Never start"), effect(n.early, "Starting", "Cancel their action"), effect(n.late, inProgress, "Finish their action"), effect(n.changed, haveIt, "Keep it")}
		out.Notes = []string{"An aborted rollout cannot be resumed. You can still revert it."}
	case api.VerbPromote:
		out.promote(f)
	case api.VerbRevert:
		out.revert(f, n)
	}
	u := f.Status.Undo
	concernsRevert := u != nil && reachesRevert(f.Status, verb)
	if concernsRevert && f.KeepsRevert {
		out.Notes = append(out.Notes, "This does not stop the revert that is under way.")
	} else if concernsRevert {
		results := map[api.RolloutVerb]string{api.VerbPause: "Wait until you resume", api.VerbResume: "Revert, within the limits", api.VerbAbort: "Keep the change, which stays blocked"}
		out.Effects, out.Notes = []Effect{effect(u.Total-u.Done-u.Failed-u.Reverting, "Not reverted yet", results[verb]),
			effect(u.Reverting, inProgress, "Finish their revert"), effect(u.Done, "Reverted", "Stay reverted")}, nil
		if verb.Halts() && slices.Contains(Acts(f.Status, api.RevertKeep), verb) {
			out.Warnings = append(out.Warnings, fmt.Sprintf("This also %ss the rollout itself.", verb))
		}
	}
	out.Effects = slices.DeleteFunc(out.Effects, func(e Effect) bool { return e.Hosts <= 0 })
	return out
}

func (p *Preview) promote(f Facts) {
	waves := f.Status.Waves
	if i := slices.IndexFunc(waves, func(w explain.WaveStatus) bool { return w.State == "waiting" }); i >= 0 && f.Status.Code == reason.RuleWaveApproval {
		p.Effects = []Effect{effect(waves[i].Goal, "Waiting in wave "+waves[i].Name, "Start as windows and limits allow")}
		p.Notes = []string{"This approves wave " + waves[i].Name + ". Later waves keep their approvals."}
		return
	}
	i := slices.IndexFunc(waves, func(w explain.WaveStatus) bool { return !w.SoakUntil.IsZero() })
	if i < 0 {
		return
	}
	left := humanize.Rounded(max(0, waves[i].SoakUntil.Sub(f.Now)).Round(time.Second))
	p.Effects = []Effect{effect(waves[i].Goal, "Soaking in wave "+waves[i].Name, "End their soak "+left+" early")}
	later := waves[i+1:]
	next := slices.IndexFunc(later, func(w explain.WaveStatus) bool { return w.Goal > 0 })
	if next < 0 {
		p.Notes = []string{"This is the last wave. The rollout completes once its hosts have reported again and the gate passes it."}
		return
	}
	p.Effects = append(p.Effects, effect(later[next].Goal, "Waiting in wave "+later[next].Name, "Start once the gate passes wave "+waves[i].Name))
	p.Notes = []string{"Later waves keep their soaks."}
}

func (p *Preview) revert(f Facts, n progress) {
	changed := effect(n.changed+n.late-f.Replaced, haveIt, undo(f.Target))
	if u := f.Status.Undo; u != nil && u.Stop == tally.UndoCalledOff && len(u.Packages) == 0 { // the waves still count the hosts that it has reverted
		changed.Hosts = u.Total - u.Done - u.Failed - u.Reverting
	}
	p.Effects = []Effect{changed, effect(f.Replaced, "Have a later change instead", "Keep that"), effect(n.early, "Starting", "Cancel their action"), effect(n.failed, "Failed", "Return to their previous state"), effect(n.waiting, notStarted, "Never start")}
	if p.Blocks = f.Blocks; len(f.Only) > 0 {
		p.Effects = []Effect{effect(f.HaveOnly, "Have the named updates", undo(f.Target))}
	}
	if f.Overlap.Kept > 0 {
		p.Effects = append(p.Effects, effect(f.Overlap.Kept, "Changed by "+f.Overlap.Rollouts(), "Keep the change"))
		p.Warnings = append(p.Warnings, f.Overlap.Stays(f.Target))
	}
	if n.changed+n.late+n.early+n.failed+len(f.Blocks) == 0 {
		p.Notes = []string{"No host has received the change, so nothing is reverted or blocked."}
		return
	}
	if f.Target.Action == policy.Packages {
		p.Warnings = append(p.Warnings, "A revert restores packages, not data that they migrated.")
	}
	if len(f.Blocks) > 0 {
		allow := state.AllowCommand(f.Status.ID)
		if len(f.Only) > 0 {
			allow = state.AllowCommand(f.Blocks...)
		}
		p.Notes = append(p.Notes, fmt.Sprintf(`The revert blocks %s for new and running rollouts, until you run "%s".`,
			humanize.List(f.Blocks, 3, len(f.Blocks)), allow))
	}
	if f.Target.Disrupts() && f.Target.Kind().Revert != wire.RevertNever {
		p.Notes = append(p.Notes, "A revert respects limits, but not maintenance windows.")
	}
}

// undo describes how a host reverts a target.
func undo(t policy.Target) string {
	switch way := t.Kind().Revert; {
	case way == wire.RevertNever:
		return "Keep it: this action cannot be reverted"
	case t.Action == policy.Reboot:
		return "Reboot into their previous kernel, if the reboot changed it"
	case way == wire.RevertByBoot:
		return "Reboot into their previous kernel"
	case way == wire.RevertToFrom && t.From == "":
		return "Keep it: the policy has no target.from to return to"
	case way == wire.RevertToFrom:
		return "Return to " + t.From
	case t.CVE:
		return "Remove the fix, and are exposed to " + t.Name + " again"
	}
	return cmp.Or(map[policy.Action]string{
		policy.Live:     "Unload the live patch",
		policy.Packages: "Reinstall the previous package versions",
		policy.Shield:   "Unblock the modules",
		policy.Vendor:   "Return to the previous level, where the vendor's client can",
	}[t.Action], "Return to their previous state")
}
