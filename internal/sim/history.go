package sim

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/model/changes"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// hostHistory is the history that a host of Agents reports, and the truth to compare it with.
type hostHistory struct {
	tracker changes.Tracker
	log     changes.Log
	// listed has the updated packages at the last listing, and unseen the differences that the tracker lacks.
	listed map[string]string
	unseen []wire.ChangeItem

	truth    Truth
	restarts *wire.Restarts // the last that truth has
}

// Truth is what has happened on a simulated machine. It does not depend on the history that its agent keeps.
type Truth struct {
	// Packages has each installation. Only Name, From, To, At and Rollout are set.
	Packages []PackageChange
	// Parts has each version that the host has begun to run, also after a boot. It needs ModelParts.
	Parts     map[Part][]string
	Restarted []string
	Reboots   int

	running map[Part][]string
}

// Truth returns what has happened on a host. settled is false while it is in the middle of a change.
func (a *Agents) Truth(i int) (t Truth, settled bool) {
	h := &a.w.hosts[i]
	t = h.historyIn(a.w).truth
	t.Reboots += h.boots - 1
	working := slices.Contains([]wire.Phase{wire.PhaseApplying, wire.PhaseReverting, wire.PhaseDraining, wire.PhasePerforming, wire.PhaseVerifying}, h.last.Phase)
	return t, !h.down && !h.busy() && !working
}

// historyIn returns nil in a simulated run, whose server keeps no history.
func (h *host) historyIn(w *world) *hostHistory {
	if h.history == nil && w.answers != nil {
		h.history = &hostHistory{listed: map[string]string{}, truth: Truth{Parts: map[Part][]string{}, running: map[Part][]string{}}}
	}
	return h.history
}

// noteInstall adds an installation to the truth, before it takes effect.
func (h *host) noteInstall(s *shard, name, version string, now time.Duration) {
	k := h.historyIn(s.w)
	if k == nil || h.pkgs.version(name) == version {
		return
	}
	c := PackageChange{Name: name, From: h.pkgs.version(name), To: version, At: s.at(now)}
	if h.j.Update.Active() {
		c.Rollout = h.pkgs.transaction(h.j.Update.Of.Nonce).rollout
	}
	k.truth.Packages = append(k.truth.Packages, c)
}

// noteParts adds what the host has begun to run to the truth.
func (h *host) noteParts(w *world) {
	t := &h.historyIn(w).truth
	for _, part := range Parts {
		now := h.versionsOf(w, part)
		before, known := t.running[part]
		for _, version := range now {
			if known && !slices.Contains(before, version) {
				t.Parts[part] = append(t.Parts[part], version)
			}
		}
		t.running[part] = now
	}
}

// listPackages compares the package database with its last listing, as the agent does after each step.
func (h *host) listPackages(s *shard) {
	k, p := h.historyIn(s.w), h.pkgs
	if k == nil || p == nil {
		return
	}
	var before, after []changes.Package
	for name := range p.installed {
		was, listed := k.listed[name]
		if !listed {
			was = mirror{Repository: p.repository, host: p.name}.base(name)
		}
		if k.listed[name] = p.version(name); was != k.listed[name] {
			before = append(before, changes.Package{Name: name, Version: was})
			after = append(after, changes.Package{Name: name, Version: k.listed[name]})
		}
	}
	k.unseen = append(k.unseen, changes.Compare(before, after)...)
}

// addHistory completes a report. The host gets no acknowledgements, so each report repeats its last changes.
func (h *host) addHistory(s *shard, r *wire.Report, now time.Duration) {
	k := h.historyIn(s.w)
	if k == nil {
		return
	}
	o := changes.Observation{Report: r, Order: &h.j.Desired, Action: h.j.LastAction(), Packages: k.unseen}
	o.Action.Restarted, k.unseen = nil, nil
	if r.Restarts != nil { // the model of the services knows more than the journal
		if o.Action.Restarted = r.Restarts.Outcome.Restart; r.Restarts != k.restarts {
			k.restarts, k.truth.Restarted = r.Restarts, append(k.truth.Restarted, o.Action.Restarted...)
		}
	}
	for _, c := range k.tracker.Observe(o) {
		k.log.Append(c, r, h.wall(s, now))
		k.log.Changes = k.log.Changes[max(0, len(k.log.Changes)-wire.MaxChanges):]
	}
	r.History = &wire.History{Changes: k.log.Changes}
}
