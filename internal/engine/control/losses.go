package control

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// silence turns hosts that went quiet with the patch into crashes.
func (t *turn) silence() {
	for r := range t.faults.Each(t.State.Watched(t.Now)) {
		w := t.Index.Watch[r.ID]
		if w == nil || !w.Alone() {
			continue
		}
		for _, id := range w.Silent {
			t.counts(id, Silent(t.Moment, r, id))
		}
		for _, id := range w.Lost {
			t.counts(id, Lost(t.Moment, r, id))
		}
	}
}

// absences counts the hosts with a live patch that said that they boot and are not
// back. Nobody is absent while nobody is heard: then it is the caller that is deaf.
func (t *turn) absences() {
	if t.Now.Sub(t.Inventory.Latest) > policy.DefaultSilent {
		return
	}
	var away []fleet.HostID
	for id, seen := range t.Inventory.Booting {
		if t.Now.Sub(seen.Heard) >= Soonest {
			away = append(away, id)
		}
	}
	slices.Sort(away)
	for _, id := range away {
		seen := t.Inventory.Host(id)
		r, from := Absent(t.Moment, seen)
		if r == nil || t.Now.Before(from) || len(t.rec.Crashes) >= maxCrashes {
			continue
		}
		t.rec.Crashes = append(t.rec.Crashes, state.CrashEvent{Patched: r.ID, Crash: gate.Crash{
			Host: id, ID: Absence(seen), Kind: wire.CrashNotBack, Live: inventory.Enabled(seen.Report.Live), At: seen.Heard, Domains: Dark(t.Moment, seen),
			Text: fmt.Sprintf("announced a reboot and has been offline since %s", humanize.Time(seen.Heard.UTC()))}})
	}
}

// counts notes a crash that a host did not tell of itself, nil for none.
func (t *turn) counts(id fleet.HostID, c *gate.Crash) {
	if c != nil && len(t.rec.Crashes) < maxCrashes {
		t.crash(t.Inventory.Host(id), *t.State.Decided(id), *c)
	}
}

func (t *turn) crash(seen *inventory.HostStatus, h state.Host, c gate.Crash) {
	e := t.judge.Event(seen, h, c, len(t.rec.Crashes))
	e.Loop = t.crashLoop(seen, &h, e)
	t.rec.Crashes = append(t.rec.Crashes, e)
}

// losses takes hosts for failed that will not settle by themselves: those that
// never came back, or went quiet on their way, once that was counted, and those
// that are enrolled no more. On the way back there is nothing to count: it is
// not the target's doing.
func (t *turn) losses() {
	for r := range t.faults.Each(t.State.Watched(t.Now)) {
		w := t.Index.Watch[r.ID]
		if w == nil {
			continue
		}
		t.departures(r, w.Departed)
		for _, id := range w.Lost {
			h, seen := t.State.Decided(id), t.Inventory.Host(id)
			if slices.Contains(h.Crashes, LostID(h)) || h.Phase == rollout.Reverting && w.Alone() {
				t.lose(r, h, seen, state.Move{Reason: NeverCame(r, seen), Booted: proves(h.Act, seen)})
			}
		}
		for _, id := range w.Stuck {
			if h := t.State.Decided(id); h.Phase == rollout.Reverting && h.Act == nil { // it stays told, and the others need not wait for it
				t.lose(r, h, t.Inventory.Host(id), state.Move{Reason: staysAsItIs(t.Inventory.Host(id)), Code: reason.RevertFailed})
			}
		}
		for _, id := range w.Silent {
			if h, seen := t.State.Decided(id), t.Inventory.Host(id); t.dead(r, w, h, seen) {
				t.lose(r, h, seen, state.Move{Reason: WentQuiet(seen), Booted: proves(h.Act, seen)})
			}
		}
	}
	t.unreplaced()
	for _, id := range t.Index.Revoked {
		if h := t.State.Decided(id); h != nil && t.makesRoom(id, h) && !t.full() {
			t.hosts++
			t.rec.Forgets = append(t.rec.Forgets, id)
		} else if h != nil && h.Rollout != "" && h.Phase.Acting() && !t.mayBeReplacedYet(h) {
			t.lose(t.State.Rollout(h.Rollout), h, &inventory.HostStatus{ID: id}, state.Move{Reason: "the host was revoked", Gone: true})
		}
	}
}

// unreplaced takes hosts for failed whose successors were not fit to do their work.
func (t *turn) unreplaced() {
	for _, id := range slices.Sorted(maps.Keys(t.Inventory.Replacements)) {
		x, h, seen := t.Inventory.Replacements[id], t.State.Decided(id), t.Inventory.Host(id)
		if x.Failed && seen != nil && h != nil && h.Act != nil && !h.Act.CalledOff && h.Act.Nonce == x.Nonce && h.Phase.Acting() {
			t.lose(t.State.Rollout(h.Rollout), h, seen, state.Move{Reason: x.Says})
		}
	}
}

// staysAsItIs says why a host does not go back.
func staysAsItIs(seen *inventory.HostStatus) string {
	if b := eligible.OwnerBlocks(seen); b != nil {
		return state.RevertFailure + b.Reason
	}
	return revertFailure(cmp.Or(seen.Report.Reason, string(seen.Report.Phase)))
}

// lose takes a host for failed.
func (t *turn) lose(r *rollout.Rollout, h *state.Host, seen *inventory.HostStatus, m state.Move) {
	m.Broke = lostInRevert(h, seen)
	if m.Rollout, m.Wave, m.To, m.Live = r.ID, h.Wave, rollout.Failed, t.restores(h, seen.Report.Kernel); !t.full() {
		t.move(seen, m)
	}
}

// dead says that nobody need wait for a silent host: it counts as crashed before it
// had the target, or is on its way back, which it will be told when it is heard.
func (t *turn) dead(r *rollout.Rollout, w *index.Watch, h *state.Host, seen *inventory.HostStatus) bool {
	if h.Phase == rollout.Reverting {
		return w.Hears()
	}
	counted := slices.Contains(h.Crashes, SilentID(h)) || r.CrashedHost(seen.ID)
	return counted && h.Phase.Acting() && h.Phase != rollout.Reverting && w.Alone() && !t.Now.Before(index.CrashedAt(seen, r, h))
}

// mayBeReplacedYet says that another machine may yet stand in for a host.
func (t *turn) mayBeReplacedYet(h *state.Host) bool {
	return h.Act != nil && h.Act.Action.Replaces() && h.MayBeDown(h.Phase) &&
		!t.Now.After(h.Since.Add(t.State.Rollout(h.Rollout).Policy.Timeouts.Boot))
}
