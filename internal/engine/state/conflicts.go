package state

import (
	"slices"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Conflict says whether a host can still undo updates of a rollout.
type Conflict struct {
	// Releases are those of the updates that the host has installed.
	Releases []packages.Release
	// Later is a rollout that has since updated Source, one of their sources, again. It is "" if none has.
	Later, Source string
}

// Conflicts finds the Conflict of each host. Hosts share picks, so it decodes each one once.
type Conflicts struct {
	s     *State
	r     *rollout.Rollout
	only  []packages.Release
	known map[Install][]packages.Release
}

// NewConflicts is about some updates of a rollout, or about all if only is nil.
func NewConflicts(s *State, r *rollout.Rollout, only []packages.Release) *Conflicts {
	return &Conflicts{s, r, only, map[Install][]packages.Release{}}
}

func (c *Conflicts) releases(x Install) []packages.Release {
	key := Install{Rollout: x.Rollout, Pick: x.Pick}
	releases, known := c.known[key]
	if !known {
		releases = x.Pick.In(c.s.rollouts[x.Rollout].AllSets()).Releases()
		if x.Rollout == c.r.ID && c.only != nil {
			releases = slices.DeleteFunc(releases, func(r packages.Release) bool { return !slices.Contains(c.only, r) })
		}
		c.known[key] = releases
	}
	return releases
}

// Able counts the hosts that have one of the updates, and can undo it.
func (c *Conflicts) Able(hosts []fleet.HostID) (n int) {
	for _, id := range hosts {
		if c.Of(c.s.hosts[id]).CanUndo() {
			n++
		}
	}
	return n
}

// Of returns the Conflict of a host, which may be nil. A later rollout that is reverting is none, because it goes first.
func (c *Conflicts) Of(h *Host) (out Conflict) {
	if h == nil {
		return out
	}
	at := slices.IndexFunc(h.Installs, func(x Install) bool { return x.Rollout == c.r.ID })
	if at < 0 {
		return out
	}
	out.Releases = c.releases(h.Installs[at])
	later := h.Installs[at+1:]
	if h.Rollout != c.r.ID && h.actsOnPick() {
		later = append(slices.Clip(later), Install{Rollout: h.Rollout, Pick: h.Act.Pick})
	}
	for _, x := range slices.Backward(later) {
		by := c.s.rollouts[x.Rollout]
		for _, release := range c.releases(x) {
			same := func(r packages.Release) bool { return r.Source() == release.Source() }
			if by.Phase != rollout.PhaseReverting && !h.Withdraws(by, release) && slices.ContainsFunc(out.Releases, same) {
				out.Later, out.Source = x.Rollout, release.Source()
				return out
			}
		}
	}
	return out
}

// actsOnPick reports whether the host is carrying out an order for some packages of a rollout.
func (h *Host) actsOnPick() bool { return h.Phase.Acting() && h.Act != nil && h.Act.Pick != "" }

// CanUndo reports whether the host has one of the updates, and no later rollout has replaced it.
func (c Conflict) CanUndo() bool { return len(c.Releases) > 0 && c.Later == "" }
