package control

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// A remote client can cause a hint, so it never undoes or blocks anything. If two hosts report the same one, the
// updates that both suspect wait for up to a day, once. Hosts get their other updates meanwhile, and a follow-up
// brings the held ones. Only a rollout that has nothing else to install is held as a whole.
//
// An idle agent reads no logs, so no controls are asked, and their silence does not prevent the hold. Only a host
// that has other updates can tell: if it reports the same hint, the cause lies elsewhere, and the hold ends.

// ingestHints records what is new in a host's hints, and reports whether there is something.
func (t *turn) ingestHints(seen *inventory.HostStatus, h *state.Host) bool {
	if h == nil || seen.Restored {
		return false
	}
	for _, y := range seen.Report.Hints {
		r := t.orderedBy(h, y.Nonce)
		if r == nil {
			continue
		}
		x := t.hintAfter(r, seen.ID, h, y)
		if x == nil {
			continue
		}
		// The event replaces the hint, so the next host has to see its result.
		if !slices.ContainsFunc(t.rec.Updates, func(e state.UpdateEvent) bool { return e.Hint != nil }) {
			t.event(state.UpdateEvent{Kind: state.HintNoted, Rollout: r.ID, Host: seen.ID, Hint: x})
		}
		return true
	}
	return false
}

// hintAfter returns a rollout's hint with the report of one more host, or nil if that changes nothing.
func (t *turn) hintAfter(r *rollout.Rollout, id fleet.HostID, h *state.Host, y signals.Hint) *rollout.Hint {
	old := r.HintOf(y.Subject)
	counted, lacksRoom := old != nil && slices.Contains(old.Hosts, id), old == nil && !r.HasRoomForHint(id)
	if counted || lacksRoom {
		return nil
	}
	suspects := t.hintSuspects(r, h, y)
	switch {
	case len(suspects) == 0:
		return nil
	case old == nil:
		return &rollout.Hint{Subject: y.Subject, Since: t.Now, Hosts: []fleet.HostID{id}, Detail: y.Detail, Errors: y.Errors, Suspects: suspects}
	}
	x, common := *old, commonSuspects(old.Suspects, suspects)
	if len(common) == 0 {
		x.Shared = true
	} else {
		x.Suspects = common
	}
	if len(x.Hosts) < rollout.MaxHintHosts {
		x.Hosts = append(slices.Clip(x.Hosts), id)
	} else if x.Shared == old.Shared && slices.Equal(x.Suspects, old.Suspects) {
		return nil
	}
	return &x
}

// hintSuspects returns the updates that a hint names, as far as the log shows that the host has installed them.
// If it names none of those, they are the updates of its order.
func (t *turn) hintSuspects(r *rollout.Rollout, h *state.Host, y signals.Hint) (suspects []packages.Release) {
	installed := map[packages.Package]packages.Release{}
	for _, install := range h.Installs {
		picked := install.Pick.In(t.State.Rollout(install.Rollout).AllSets())
		for _, i := range picked.Install {
			installed[picked.Entries[i].Package] = picked.Entries[i].Release
		}
	}
	for _, p := range y.Suspects {
		if release, has := installed[p]; has && !slices.Contains(suspects, release) {
			suspects = append(suspects, release)
		}
	}
	if install := h.InstallOf(r.ID); len(suspects) == 0 && install != nil {
		suspects = install.Pick.In(r.AllSets()).Releases()
	}
	return suspects[:min(len(suspects), signals.MaxSuspects)]
}

// commonSuspects returns the updates of the source packages that two lists share. Two distributions have different versions of one fix.
func commonSuspects(a, b []packages.Release) (common []packages.Release) {
	for _, release := range slices.Concat(a, b) {
		sameSource := func(other packages.Release) bool { return other.Source() == release.Source() }
		inBoth := slices.ContainsFunc(a, sameSource) && slices.ContainsFunc(b, sameSource)
		if inBoth && !slices.Contains(common, release) {
			common = append(common, release)
		}
	}
	return common[:min(len(common), signals.MaxSuspects)]
}

// followHints begins or ends one hold. The next turn knows what that has held.
func (t *turn) followHints() {
	if !anyRollout(t.State, func(r *rollout.Rollout) bool { return len(r.Hints) > 0 }) {
		return
	}
	for r := range t.faults.Each(t.State.Rollouts()) {
		for _, x := range r.Hints {
			if why := t.releaseOf(r, x); why != "" {
				x.Released = true
				t.event(state.UpdateEvent{Kind: state.HintReleased, Rollout: r.ID, Hint: &x, Reason: why})
				return
			}
			if held := t.dueHold(r, x); len(held) > 0 {
				x.Held, x.Until = held, t.Now.Add(rollout.HintHold)
				t.event(state.UpdateEvent{Kind: state.HintHolds, Rollout: r.ID, Hint: &x, Reason: x.Evidence()})
				return
			}
		}
	}
}

// releaseOf returns why the hold of a hint ends now, or "".
func (t *turn) releaseOf(r *rollout.Rollout, x rollout.Hint) string {
	if !x.Holds() {
		return ""
	}
	hosts, _ := t.witnesses(r, x)
	mayLast := func(id fleet.HostID) bool {
		seen := t.Inventory.Host(id)
		return seen != nil && isMinimal(&seen.Report)
	}
	switch {
	case t.reached(x.Until):
		return "the hint has held it for " + humanize.Duration(rollout.HintHold)
	case x.Shared:
		return "a host without the update has the same hint"
	case len(hosts) == 0 && !slices.ContainsFunc(x.Hosts, mayLast):
		return "no host reports the hint any longer"
	}
	return ""
}

// dueHold returns the updates that a hint begins to hold now.
func (t *turn) dueHold(r *rollout.Rollout, x rollout.Hint) []packages.Release {
	if len(x.Held) > 0 || x.Shared || t.State.IgnoresHints(r) {
		return nil
	}
	hosts, suspects := t.witnesses(r, x)
	reportedHere := slices.ContainsFunc(x.Hosts, func(id fleet.HostID) bool { return slices.Contains(hosts, id) })
	if len(hosts) < gate.RevertHosts || !reportedHere {
		return nil
	}
	return slices.DeleteFunc(suspects, func(release packages.Release) bool { return t.State.WasHeld(r, release, t.Now) })
}

// witnesses returns the hosts that still report a hint, in any rollout that has one of its suspects, and what they all suspect.
func (t *turn) witnesses(r *rollout.Rollout, x rollout.Hint) (hosts []fleet.HostID, suspects []packages.Release) {
	suspects = slices.Clone(x.Suspects)
	for _, id := range t.State.RolloutIDs {
		of := t.State.Rollout(id)
		same := of.HintOf(x.Subject)
		if same == nil || !state.HintsBind(of, r) {
			continue
		}
		common := commonSuspects(suspects, same.Suspects)
		for _, host := range same.Hosts {
			if len(common) > 0 && t.reportsHint(host, x.Subject) && !slices.Contains(hosts, host) {
				hosts, suspects = append(hosts, host), common
			}
		}
	}
	return hosts, suspects
}

func (t *turn) reportsHint(id fleet.HostID, s signals.Subject) bool {
	seen := t.Inventory.Host(id)
	return seen != nil && slices.ContainsFunc(seen.Report.Hints, func(y signals.Hint) bool { return y.Subject == s })
}

// hintOn returns a hint that holds one of a rollout's updates, or nil.
func (t *turn) hintOn(r *rollout.Rollout) *rollout.Hint {
	held := t.State.HeldByHints(r)
	if len(held) == 0 {
		return nil
	}
	for _, set := range r.AllSets() {
		for _, e := range set.Entries() {
			if x := held[e.Release]; x != nil && !e.Dependency {
				return x
			}
		}
	}
	return nil
}

// onlyHeldLeft reports whether hosts of an unfinished rollout wait for held updates, and no other host can start or is about to.
// Its waves must not end then, because those hosts would later get the updates without any.
func (t *turn) onlyHeldLeft(r *rollout.Rollout) bool {
	if r.PastItsWaves() || t.hintOn(r) == nil {
		return false
	}
	p := t.Planner(r)
	if r.Hold.Rule == gate.RuleHint { // it lasts while the server has yet to learn what hosts need, as after a restart
		return !anyCanStart(p)
	}
	if p.Waiting() > 0 {
		return false
	}
	for _, b := range p.Blocks {
		if b.Code == reason.RuleUpdateHint {
			return true
		}
	}
	return false
}

func anyCanStart(p *index.Planner) bool {
	waiting := p.Waiting()
	if waiting == 0 { // saves reading the hosts
		return false
	}
	for i := range p.Blocks {
		if p.State(i) == plan.LivenessUnknown {
			waiting--
		}
	}
	return waiting > 0
}

// hinted is the stop rule for a rollout that has nothing to install but held updates. It lets other updates finish their tests first.
// It names one host, because each new text is a new notification.
func (t *turn) hinted(r *rollout.Rollout, _ gate.Finding) string {
	if len(r.Canaries) > 0 || r.AnyActing() || !t.onlyHeldLeft(r) {
		return ""
	}
	x := t.hintOn(r)
	return fmt.Sprintf("on %s and at least one more host, %s; %s; the rollout continues when that ends, or at %s",
		t.Inventory.Name(x.Hosts[0]), x.Evidence(), x.Advice(), humanize.Time(t.Inventory.Wall(x.Until).UTC()))
}

// dueHints calls at with the end of each hold.
func dueHints(r *rollout.Rollout, at func(time.Time)) {
	for _, x := range r.Hints {
		if x.Holds() {
			at(x.Until)
		}
	}
}
