package control

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
)

// A host may report several symptoms, but the log has one trouble for it, because it tests one at a time.
// The gravest is recorded. The others still hold their own rollouts, and are recorded once it has ended.

// gravest returns the gravest trouble of a host's report, or nil if none displaces the recorded one.
func (t *turn) gravest(seen *inventory.HostStatus, h *state.Host) *state.Trouble {
	gravest := h.Trouble
	for _, x := range t.reportedTroubles(seen, h) {
		if gravest == nil || t.displaces(h, x, gravest) {
			gravest = x
		}
	}
	if gravest == h.Trouble {
		return nil
	}
	return gravest
}

// reportedTroubles returns the symptoms of a report that may be an update's fault, or that hold a rollout.
func (t *turn) reportedTroubles(seen *inventory.HostStatus, h *state.Host) (all []*state.Trouble) {
	for _, y := range seen.Report.Troubles {
		if !y.Symptom.Code.Outside() {
			if x := t.accusation(seen, h, y); x != nil {
				all = append(all, x)
			}
		} else if r := t.orderedBy(h, y.Nonce); y.Holds && r != nil {
			all = append(all, &state.Trouble{Rollout: r.ID, Since: t.Now, Symptom: y.Symptom, Detail: state.Clip(y.Detail, state.MaxClaim)})
		}
	}
	return all
}

// displaces reports whether trouble x of a host is graver than another. The first difference decides.
// The order is strict, so two troubles never take turns.
func (t *turn) displaces(h *state.Host, x, other *state.Trouble) bool {
	if followsFrom(h, x, other) {
		return false
	}
	for _, isGraver := range []func(*state.Trouble) bool{
		func(x *state.Trouble) bool { return stallsOrder(h, x) }, // no undo can start before that order ends
		func(x *state.Trouble) bool { return x.Suspects != "" },
		func(x *state.Trouble) bool { return !t.State.Rollout(x.Rollout).PastItsWaves() }, // it keeps a rollout waiting
	} {
		if isGraver(x) != isGraver(other) {
			return isGraver(x)
		}
	}
	if x.Rollout != other.Rollout { // updates are undone newest first
		return t.State.Newer(t.State.Rollout(x.Rollout), t.State.Rollout(other.Rollout))
	}
	return other.Symptom.Code.OfCheck() && !x.Symptom.Code.OfCheck()
}

// stallsOrder reports whether a host is in the middle of an order, and waits for what someone else has stopped.
func stallsOrder(h *state.Host, x *state.Trouble) bool {
	return x.Suspects == "" && x.Rollout == h.Rollout && h.Phase.Acting()
}

// followsFrom reports whether x is a failing check that a dead service explains. If the service was
// dead before x's rollout began on the host, the checks have passed without it.
func followsFrom(h *state.Host, x, cause *state.Trouble) bool {
	serviceDied := cause.Suspects != "" && !cause.Test.ForOthers && hasDeadService(cause)
	return x.Symptom.Code.OfCheck() && serviceDied && !cause.Since.Before(h.In(x.Rollout).Started)
}

// unrecorded returns the troubles that a host reports for other rollouts than that of its recorded one. The log does not
// say when they began, so each dates from the host's last step in its rollout.
func (t *turn) unrecorded(seen *inventory.HostStatus, h *state.Host) []*state.Trouble {
	if reported := seen.Report.Troubles; len(reported) == 1 && confirms(reported[0], h.Trouble) {
		return nil
	}
	all := t.reportedTroubles(seen, h)
	for _, x := range all {
		x.Since = h.In(x.Rollout).Since
	}
	return slices.DeleteFunc(all, func(x *state.Trouble) bool {
		outlasted := x.Suspects == "" && t.reached(holdEnds(t.State.Rollout(x.Rollout), x))
		return x.Rollout == h.Trouble.Rollout || followsFrom(h, x, h.Trouble) || outlasted
	})
}
