package needs

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Rollout is a copy of a rollout that may still change hosts.
type Rollout struct {
	ID string
	// Policy is the name of its policy.
	Policy string
	policy.Target
	Then packages.Then
	// Halt is why it starts no host, if it is held, paused or stalled.
	Halt Cause
	// Limit is the stored limit that the host waits for, if any.
	Limit string

	// closed says which window or freeze it waits for, if any.
	closed string
	// barred and byLimit are for seenBy.
	barred  map[fleet.HostID]string
	byLimit map[string]*Rollout
	// active is unset once its waves are over. A live patch then still reaches late hosts.
	active bool
	sets   []packages.Set
	source *policy.Policy
	// Only the goroutine that assesses uses packages, and only the event loop uses the rest.
	packages map[packages.Package]bool
	terms    *eligible.Terms
	patches  map[kernel.ID]bundle.Digest
}

func rolloutsOf(s *state.State, wall time.Time) (out []*Rollout) {
	for _, r := range s.Rollouts() {
		p := r.Policy
		c := &Rollout{ID: r.ID, Policy: p.Name, Target: p.Target, Then: p.Packages.Then, active: command.Active(r), source: p, sets: slices.Clone(r.AllSets())}
		if r.Phase.Ending() || !c.active && !p.Target.LivePatches() && r.Feed.ShieldedCVE() == "" {
			continue
		}
		c.Halt = haltOf(r)
		wave, _ := r.Current()
		if open, why, until := p.OpenIn(min(wave, len(r.Waves)-1), wall); !open && !until.IsZero() {
			c.closed = why + ", until " + humanize.Time(until.UTC())
		}
		out = append(out, c)
	}
	return out
}

// haltOf returns the cause of a hold or a pause, or the zero value.
func haltOf(r *rollout.Rollout) Cause {
	switch {
	case r.Hold.Rule != "":
		return Cause{Code: reason.RolloutHeld, Detail: "rollout " + r.ID + " is held: " + r.Hold.String(), Rollout: r.ID}
	case r.Phase == rollout.PhasePaused:
		return Cause{Code: reason.RolloutPaused, Detail: "rollout " + r.ID + " is paused: " + r.Reason, Rollout: r.ID}
	}
	return Cause{}
}

// NoteStalls halts the rollouts that cannot start any host. stalls has the causes by rollout ID.
func (f *Fleet) NoteStalls(stalls map[string]string) {
	for _, r := range f.underway {
		if why := stalls[r.ID]; why != "" {
			r.Halt = Cause{Code: reason.RolloutStalled, Detail: "rollout " + r.ID + " cannot start any host: " + why, Rollout: r.ID}
		}
	}
}

// has reports whether the rollout has frozen a version.
func (r *Rollout) has(p packages.Package) bool {
	if r.packages == nil {
		r.packages = map[packages.Package]bool{}
		for i := range r.sets {
			for _, frozen := range r.sets[i].Packages {
				r.packages[frozen] = true
			}
		}
	}
	return r.packages[p]
}

// underRollout returns the course of a need that a rollout has yet to meet.
func (s *Situation) underRollout(r *Rollout) Course {
	if r.Halt.Code != "" && s.Acting != r.ID {
		return stuck(r.Halt)
	}
	detail := "rollout " + r.ID + " is taking it"
	if r.closed != "" && s.Acting != r.ID {
		detail += ", but waits: " + r.closed
	}
	return Course{State: InProgress, Cause: Cause{Detail: detail, Rollout: r.ID}}
}

// addRollouts adds the rollouts that select a host, and have not finished with it.
func (f *Fleet) addRollouts(out *Host, s *state.State, v *inventory.Inventory, h *inventory.HostStatus) {
	d := s.Decided(h.ID)
	if d != nil && d.Phase.Acting() {
		out.Acting = d.Rollout
	}
	for _, c := range f.underway {
		c = c.seenBy(h.ID)
		r, place := s.Rollout(c.ID), d.In(c.ID)
		switch {
		case r == nil || !r.Policy.Select.Matches(h.Labels):
		case c.LivePatches() || r.Feed.ShieldedCVE() != "":
			if len(out.Waits) > 0 {
				out.Offers = f.addOffer(out.Offers, c, r, s, v, h)
			}
		case !s.Taken(d, r), place.Phase.Acting(), c.Action == policy.Packages && place.Phase == rollout.Soaking:
			out.Rollouts = append(out.Rollouts, c)
		}
	}
}

// addOffer asks the rollout's own terms what it would do with a host.
func (f *Fleet) addOffer(offers []Offer, c *Rollout, r *rollout.Rollout, s *state.State, v *inventory.Inventory, h *inventory.HostStatus) []Offer {
	if c.terms == nil {
		c.terms, c.patches = eligible.NewTerms(s, v, r, f.Now), map[kernel.ID]bundle.Digest{}
	}
	if c.terms.Has(h) {
		return offers
	}
	patch, known := c.patches[h.Report.Kernel]
	if !known && c.Action == policy.Live {
		patch, _ = eligible.BundleOf(s, v, r.Policy, h.Report.Kernel) // the terms give the reason if there is none
		c.patches[h.Report.Kernel] = patch
	}
	o := Offer{Rollout: c, Patch: patch}
	if d := s.Decided(h.ID); s.Taken(d, r) {
		if place := d.In(r.ID); place.Phase == rollout.Failed || place.Phase == rollout.Reverted {
			o.Obstacle = Cause{Code: reason.HostFailed, Detail: "the host failed in rollout " + c.ID + ": " + place.Reason, Rollout: c.ID, Attention: d.Quarantine == nil}
		} else if c.Action == policy.Shield {
			if !place.Phase.Acting() {
				o.Obstacle = Cause{Code: reason.HostFailed, Detail: "the block of rollout " + c.ID + " is no longer in effect"}
			}
		} else if why := d.LostPatch(h.Report); why != "" && !d.Phase.Acting() {
			o.Obstacle = Cause{Code: reason.HostFailed, Detail: why, Rollout: c.ID, Attention: true}
		}
		return append(offers, o)
	}
	switch _, b := c.terms.Offer(h, f.Now); {
	case b == nil || b.Kind == eligible.KindWave || b.AwaitsLease():
	case b.Kind == eligible.KindHas || b.Replaced:
		return offers
	default:
		o.Obstacle = Cause{Code: b.Code, Detail: b.Reason, Rollout: c.ID, Attention: !listedElsewhere(b.Code)}
	}
	return append(offers, o)
}

// listedElsewhere reports whether status lists a host with this code, whatever it lacks.
func listedElsewhere(code reason.Code) bool {
	return code == reason.HostOffline || code == reason.Quarantined || code == reason.NoAgent
}
