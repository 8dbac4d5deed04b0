package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/engine/tally"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// whileTaken describes a host that the rollout has taken.
func whileTaken(t *index.Moment, r *rollout.Rollout, seen *inventory.HostStatus, h state.Host, phase rollout.HostPhase) *eligible.Blocker {
	said := ""
	if seen.Report.Reason != "" {
		said = "; the agent reports: " + state.Clip(seen.Report.Reason, state.MaxClaim)
	}
	if b := whileActing(t, r, seen, &h, phase, said); b != nil {
		return b
	}
	quiet := t.Now.Sub(seen.Heard) > r.Policy.Timeouts.Silent
	switch {
	case quiet && phase.Acting():
		return eligible.Blocked(eligible.KindSilent, "the agent reconnects", "the host went offline while %s (last seen %s)", h.Label(phase), humanize.Time(seen.Heard.UTC()))
	case phase == rollout.Failed:
		return eligible.Blocked(eligible.KindFailed, newRollout, "the change failed: %s", h.Reason)
	case phase == rollout.Admitted && !t.State.PermitsHost(r.ID, seen.ID):
		return coded(haltedCode(r), eligible.KindHold, decision(r), "the host cannot start while %s", halted(r))
	case phase == rollout.Soaking:
		return whileSoaking(t, r, h)
	case phase == rollout.Done && r.Phase == rollout.PhaseAborted:
		return eligible.Blocked(eligible.KindOver, newRollout, "the host keeps the change, because rollout %s was aborted: %s", r.ID, r.Reason)
	case phase.Acting():
		code := MemberCode(&h, phase, seen, t.Now)
		return coded(code, eligible.KindNone, "the agent reports the result", "the host is %s%s", h.Label(phase), said)
	}
	if phase == rollout.Done {
		if why := eligible.NewTerms(t.State, t.Inventory, r, t.Now).Lost(seen); why != "" {
			return coded(reason.ChangeLost, eligible.KindOver, "you start the same policy again", "the host has lost the change: %s", why)
		}
		return coded(reason.HostDone, eligible.KindNone, "", "rollout %s is done with the host", r.ID)
	}
	if revertedAlone := !r.Phase.Ending() && h.Act != nil && h.Act.WayBack; revertedAlone {
		return coded(tally.PhaseCode(phase), eligible.KindFailed, newRollout, "%s, so afloat reverted rollout %s on it; other hosts keep the change", state.KeptCrashing, r.ID)
	}
	return coded(tally.PhaseCode(phase), eligible.KindNone, "", "the host was %s to its state before rollout %s", phase, r.ID)
}

// halted describes a rollout that starts no hosts.
func halted(r *rollout.Rollout) string {
	if r.Hold.Rule != "" {
		return fmt.Sprintf("rollout %s is held: %s", r.ID, r.Hold)
	}
	return strings.TrimSuffix(fmt.Sprintf("rollout %s is %s: %s", r.ID, r.Phase, r.Reason), ": ")
}

func haltedCode(r *rollout.Rollout) reason.Code {
	switch {
	case r.Phase == rollout.PhasePaused:
		return reason.RolloutPaused
	case r.Phase.Ending():
		return reason.RolloutEnded
	}
	return reason.RolloutHeld
}

func whileSoaking(t *index.Moment, r *rollout.Rollout, h state.Host) *eligible.Blocker {
	done := "the host is patched"
	if h.Act != nil {
		done = "the " + h.Act.String() + " is done"
	}
	if r.Phase == rollout.PhaseReverted {
		return coded(reason.RolloutEnded, eligible.KindOver, newRollout, "%s, and rollout %s has ended without reverting it", done, r.ID)
	}
	if r.Phase == rollout.PhasePaused || r.Hold.Rule != "" {
		return coded(haltedCode(r), eligible.KindHold, decision(r), "%s, but %s", done, halted(r))
	}
	w := r.Waves[h.Wave]
	if w.Soaking.IsZero() {
		return coded(reason.Soaking, eligible.KindNone, "the whole wave has the change and has soaked", "%s; other hosts of wave %s are not done yet", done, w.Name)
	}
	b := coded(reason.Soaking, eligible.KindNone, "the soak is over and no problem was found", "%s; wave %s is soaking (being watched for problems)", done, w.Name)
	if b.Until = r.SoakEnd(h.Wave); !t.Now.Before(b.Until) {
		b.Reason, b.Until = fmt.Sprintf("%s; wave %s has soaked, and each of its hosts must report once more", done, w.Name), time.Time{}
	}
	return b
}

// whileActing describes a host that was ordered to act, nil when there is nothing more
// to say than of any other.
func whileActing(t *index.Moment, r *rollout.Rollout, seen *inventory.HostStatus, h *state.Host, phase rollout.HostPhase, said string) *eligible.Blocker {
	if h.Act == nil {
		return nil
	}
	limits := r.Policy.Timeouts
	b := coded(MemberCode(h, phase, seen, t.Now), eligible.KindNone, "the agent reports the result", "")
	_, undoing := r.Undoing[seen.ID]
	switch {
	case (r.Phase == rollout.PhaseReverting || undoing && phase.Exposed()) && phase != rollout.Reverting && h.NeedsWayBack(phase, seen.Report):
		return waitsToGoBack(t, r, h, seen)
	case h.Act.Action.Replaces() && phase.Acting() && t.Inventory.Replacements[seen.ID].Nonce == h.Act.Nonce:
		b.Reason, b.Frees = h.Act.String()+": "+t.Inventory.Replacements[seen.ID].Says, "the new machine has taken over"
		if seen.Report.Phase != wire.PhaseWaiting { // it waits for its successor
			b.Reason += said
		}
	case phase == rollout.Draining:
		b.Reason, b.Frees, b.Until, b.Limit = "the host is draining"+said, "the host is out of rotation", h.Since.Add(limits.Drain), true
	case h.MayBeDown(phase) && t.Now.Sub(seen.Heard) > limits.Silent:
		b.Reason, b.Frees = h.Act.String()+": the host has been down since "+humanize.Time(seen.Heard.UTC()), "the host is back, or counts as lost"
		b.Until = state.Later(seen.Heard, h.Since).Add(limits.Boot)
	case phase == rollout.Performing:
		b.Reason, b.Frees, b.Until = h.Act.String()+": in progress"+said, "the host is back, or counts as lost", state.Later(seen.Heard, h.Since).Add(limits.Boot)
	case phase == rollout.Verifying:
		b.Reason, b.Frees, b.Until, b.Limit = "the agent is verifying the change"+said, "the health checks pass", h.Since.Add(limits.Stuck), true
	case phase == rollout.Warming:
		b.Reason, b.Frees = "the host is back in rotation and warming up"+said, "the host is at full capacity"
	case phase == rollout.Reverting && !h.Act.CalledOff:
		b.Reason = "the host is reverting: " + h.Act.String() + said
	case phase == rollout.Failed && h.Act.WayBack:
		return eligible.Blocked(eligible.KindFailed, "an administrator repairs the host", "the revert failed: %s", h.Reason)
	default:
		return nil
	}
	return b
}

// waitsToGoBack says what keeps a host from starting on its way back.
func waitsToGoBack(t *index.Moment, r *rollout.Rollout, h *state.Host, seen *inventory.HostStatus) *eligible.Blocker {
	i, _ := t.Inventory.Place(seen.ID)
	switch broken := brokenByRevert(t, r); {
	case h.SkipsRevert(r):
		return coded(reason.RevertFailed, eligible.KindFailed, `you run "afloat host release `+seen.Handle()+`"`, "%s", h.FailedRevert.Reason)
	case !index.Guards(t.State, r, seen, h):
	case r.Back.Paused != "":
		return coded(reason.RolloutPaused, eligible.KindHold, "you resume the rollout", "the revert is paused %s", r.Back.Paused)
	case broken != "":
		return coded(reason.RolloutStalled, eligible.KindNone, "the broken hosts are repaired, released or revoked, or you resume the rollout", "%s", broken)
	case t.WayBack(r).State(i) == plan.LivenessUnknown:
		return coded(reason.UpdateOnTrial, eligible.KindWave, "that host has passed its checks", "%s is reverting first", t.Inventory.Name(r.Back.Canary))
	}
	was := cmp.Or(h.Act.Was, "its previous packages")
	if b := t.WayBack(r).Blocked(i, t.Now); b != nil {
		out := heldByBudget(t, r, b)
		out.Reason = fmt.Sprintf("the host is waiting to revert to %s: %s", was, out.Reason)
		return out
	}
	return eligible.Blocked(eligible.KindNone, shortly, "the host is about to revert to %s", was)
}

// heldByBudget puts a budget's word with the hosts that use it up, and when the first
// of them lets go of it.
func heldByBudget(t *index.Moment, r *rollout.Rollout, b *plan.Block) *eligible.Blocker {
	out := &eligible.Blocker{Kind: eligible.KindBudget, Code: b.Code, Reason: b.Text, Until: b.Until}
	if b.Budget == plan.BlockShards {
		out.Frees = `all shards have reported (see "afloat status")`
		return out
	}
	var holders []fleet.HostID
	said := map[fleet.HostID]string{}
	p := t.Planner(r)
	onlyAway, heardSince := countsOnlyAway(r, b), t.Now.Add(-inventory.AbsentAfter(r.Policy.Timeouts.Silent)).UnixNano()
	for i, x := range t.Index.All() {
		if onlyAway && !x.Away(t.Inventory.Pulses[i].Heard < heardSince) { // saves reading the host
			continue
		}
		why, until := usesUp(t, r, b, x)
		if b.First && p.State(i) == plan.Fit && why == "" {
			why = goesFirst(t, r, b, x)
		}
		if why == "" {
			continue
		}
		holders, said[x.Status.ID] = append(holders, x.Status.ID), why
		if b.Until.IsZero() && until.After(t.Now) && (out.Until.IsZero() || until.Before(out.Until)) {
			out.Until, out.About = until, true
		}
	}
	if len(holders) > 0 {
		out.Reason += "; waiting for " + gate.Some(holders, func(id fleet.HostID) string { return t.Inventory.Name(id) + " (" + said[id] + ")" })
	}
	switch {
	case b.First:
		out.Frees, out.Until, out.About = "those hosts are done", time.Time{}, false
	case len(holders) == 0 && b.Until.IsZero():
		out.Frees = "the group has spare capacity"
	case b.Until.IsZero():
		out.Frees = "one of those hosts is back in service"
	default:
		out.Frees = "enough time has passed"
	}
	return out
}

// countsOnlyAway reports whether no host in service can be what a block waits for.
func countsOnlyAway(r *rollout.Rollout, b *plan.Block) bool {
	countsOthers := func(spec policy.Budget) bool {
		return spec.Name == b.Budget && (spec.Unavailable.Quorum || spec.Warm > 0)
	}
	if b.Shared != nil && countsOthers(*b.Shared) {
		return false
	}
	return b.Over == 0 && !b.First && !slices.ContainsFunc(r.Policy.Budgets, countsOthers)
}

// usesUp says how a host uses up what blocks, "" if it does not, and when that
// is over by what its class takes, the zero time for not known.
func usesUp(t *index.Moment, r *rollout.Rollout, b *plan.Block, x *index.Host) (why string, until time.Time) {
	spec, counts := counted(r, b, x)
	if !counts {
		return "", time.Time{}
	}
	if b.Over > 0 {
		last := x.Decided.LastDisrupted()
		if t.Now.Sub(last) >= b.Over {
			return "", time.Time{}
		}
		return "started at " + humanize.Time(last.UTC()), time.Time{}
	}
	switch {
	case x.Acting && x.Decided.Rollout != "":
		other := t.State.Rollout(x.Decided.Rollout)
		if x.Decided.Act != nil && !x.Decided.Act.CalledOff {
			until = x.Decided.Started.Add(cmp.Or(t.State.Takes(other, x.Status.Labels), state.UsualBoot) + spec.Warm)
		}
		return fmt.Sprintf("%s in rollout %s", x.Decided.Label(x.Decided.Phase), other.ID), until
	case x.Out:
		return "out of rotation", time.Time{}
	case x.Away(inventory.Absent(r, x.Status, t.Now)):
		return "offline", time.Time{}
	case spec.Unavailable.Quorum && t.Failure(x) != "":
		return string(t.Failure(x)), time.Time{}
	case t.Now.Sub(x.InServiceSince()) < spec.Warm:
		return "warming up", x.InServiceSince().Add(spec.Warm)
	}
	return "", time.Time{}
}

// goesFirst says that a host that waits too goes before the others of its group.
func goesFirst(t *index.Moment, r *rollout.Rollout, b *plan.Block, x *index.Host) string {
	spec, counts := counted(r, b, x)
	later := spec.GoesLast
	if b.Roleless {
		later = spec.KnownActive
	}
	if !counts || later(x.Status.Labels) {
		return ""
	}
	return "goes first"
}

// counted says that a host counts in what blocks, and by which budget; the zero
// Budget for a bound of the whole rollout or fleet.
func counted(r *rollout.Rollout, b *plan.Block, x *index.Host) (policy.Budget, bool) {
	p, labels := r.Policy, x.Status.Labels
	switch b.Budget {
	case "fleet rate":
		return policy.Budget{}, true
	case "rate":
		return policy.Budget{}, x.Decided != nil && x.Decided.Rollout == r.ID
	case "unavailable":
		leftOut := b.Excuses && !x.TakenOut() || b.Peers != nil && *b.Peers != x.Status.Peers
		return policy.Budget{}, !leftOut && p.Select.Matches(labels) && (!x.Observer() || plan.CountsObservers(p.Select, ""))
	}
	budgets := p.Budgets
	if b.Shared != nil {
		budgets = []policy.Budget{*b.Shared}
	}
	for _, budget := range budgets {
		if budget.Name == b.Budget {
			return budget, !x.Gone && (!b.Excuses || x.TakenOut()) && budget.Select.Matches(labels) && (!x.Observer() || plan.CountsObservers(budget.Select, budget.GroupBy)) &&
				(budget.GroupBy == "" || budget.Domains > 0 || labels[budget.GroupBy] == b.Group)
		}
	}
	return policy.Budget{}, false
}
