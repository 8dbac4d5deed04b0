package control

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/index"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// Soonest is before when no host is missed, so that a fleet that boots at once
// costs a turn next to nothing.
const Soonest = policy.DefaultSilent

// Absent says from when on a host that said that it boots is missed, and the rollout
// whose live patch it had: nil if nobody misses it. Each has the whole time that the
// policy gives, also when others are lost: two that are missed take the patch off all.
func Absent(t *index.Moment, seen *inventory.HostStatus) (*rollout.Rollout, time.Time) {
	h := t.State.Decided(seen.ID)
	if h == nil || seen.Observes() || seen.Ephemeral || h.Phase.Acting() || h.Phase == rollout.Failed || slices.Contains(h.Crashes, Absence(seen)) {
		return nil, time.Time{} // whoever ordered it to boot misses it himself
	}
	live := inventory.Enabled(seen.Report.Live)
	r := culprit(t.State, h, live, gate.Faulted(seen.Report.Crashes, seen.Report.Boot, live))
	if r == nil || r.Phase == rollout.PhaseReverting || r.Phase == rollout.PhaseReverted || !testifies(t.State, h, seen, r.ID) {
		return nil, time.Time{}
	}
	return r, seen.Heard.Add(max(r.Policy.Timeouts.Boot, Soonest))
}

// Absence is the id under which a host that is not back from a boot counts once.
func Absence(seen *inventory.HostStatus) string {
	return fmt.Sprintf("not-back-%08x", state.BootSum(seen.Report.Boot+seen.Heard.UTC().String())) // a boot may be called off more than once
}

// Dark are the failure domains of a host in which no other is heard either: what
// keeps it away may be theirs.
func Dark(t *index.Moment, seen *inventory.HostStatus) (out []string) {
	for _, domain := range gate.Domains(seen.Labels) {
		others, heard := 0, false
		for _, i := range t.Index.Members(domain) {
			if x := t.Index.Hosts[i].Status; x != seen && !x.Observes() {
				others++
				heard = heard || t.Now.Sub(x.Heard) <= policy.DefaultSilent
			}
		}
		if others > 0 && !heard {
			out = append(out, domain)
		}
	}
	return out
}

// MissesNext says when a host may next be missed, to each in turn.
func MissesNext(t *index.Moment, at func(time.Time)) {
	for _, seen := range t.Inventory.Booting {
		if t.Now.Sub(seen.Heard) < Soonest {
			at(seen.Heard.Add(Soonest))
		} else if r, from := Absent(t, seen); r != nil {
			at(from)
		}
	}
}
