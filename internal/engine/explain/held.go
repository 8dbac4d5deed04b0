package explain

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// Hold is the versions that the gate holds in a rollout, and the other rollouts that have them.
// Call Add for each part of the hosts, and then Change.
type Hold struct {
	versions  []string
	id        string
	elsewhere *Leftovers
}

// HeldChange is the result of a Hold. Its fields are those of api.HeldChange.
type HeldChange struct {
	Versions []string       `json:"versions"`
	Others   []OtherRollout `json:"others,omitempty"`
}

// OtherRollout is a rollout that has a held version. Its fields are those of api.OtherRollout.
type OtherRollout struct {
	ID       string    `json:"id"`
	Name     string    `json:"name"`
	Versions []string  `json:"versions"`
	Hosts    SomeHosts `json:"hosts"`
	Waiting  int       `json:"waiting"`
	Text     string    `json:"text"`
	Do       string    `json:"do,omitempty"`
}

// HoldOf returns the hold of a rollout. It returns nil if the gate doubts no version of it, as
// when it only waits for an approval.
func HoldOf(s *state.State, v *inventory.Inventory, id string) *Hold {
	r := s.Rollout(id)
	if r == nil || !r.Held() || r.Code() == reason.RuleWaveApproval || r.Code() == reason.RuleSecondPerson {
		return nil
	}
	set := heldVersions(s, r)
	if set.Empty() {
		return nil
	}
	return &Hold{versions: VersionNames(v, set), id: id, elsewhere: PreviewLeftovers(set)}
}

// heldVersions returns the updates that hosts have failed with, or else all that a revert would block.
func heldVersions(s *state.State, r *rollout.Rollout) state.Versions {
	if r.Policy.Target.PerHost() && len(r.Sets) == 0 { // WouldBlock would read all hosts in one turn
		set := state.Versions{Targets: map[string]state.Bad{}}
		for _, name := range r.Booted {
			set.Targets[kernelPrefix+name] = state.Bad{Rollout: r.ID}
		}
		return set
	}
	var suspects []packages.Release
	for _, f := range r.Findings {
		if failedWith(f) {
			suspects = append(suspects, f.Releases...)
		}
	}
	for _, id := range s.Troubled() {
		if t := s.Decided(id).Trouble; t.Accuses(r.ID) {
			suspects = append(suspects, t.Releases(r)...)
		}
	}
	if r.Hold.Rule == gate.RuleHint {
		held := s.HeldByHints(r)
		suspects = slices.DeleteFunc(slices.Clone(r.Releases()), func(release packages.Release) bool { return held[release] == nil })
	}
	if len(r.Crashed) > r.Pardoned { // a crash names no update
		suspects = nil
	}
	return s.WouldBlock(r, slices.Compact(slices.Sorted(slices.Values(suspects))))
}

// Add examines some hosts.
func (h *Hold) Add(s *state.State, v *inventory.Inventory, hosts []fleet.HostID, now time.Time) {
	h.elsewhere.Add(s, v, hosts, now)
}

// Change returns the held versions with the other rollouts that shown accepts. Those that are still starting hosts come first.
func (h *Hold) Change(s *state.State, shown func(*rollout.Rollout) bool) *HeldChange {
	var goOn, rest []OtherRollout
	for _, x := range h.elsewhere.List() {
		r := s.Rollout(x.From)
		if r == nil || r.ID == h.id || !shown(r) {
			continue
		}
		goesOn := x.Waiting > 0 && !r.Stopped()
		other := OtherRollout{ID: r.ID, Name: x.Name, Versions: x.Versions, Hosts: SomeHosts{x.Keep, x.Names}, Waiting: x.Waiting, Text: spreadText(x, goesOn)}
		if goesOn {
			other.Do = "afloat rollout pause " + r.ID + command.KeepRevertFlag(r.TakesBack())
			goOn = append(goOn, other)
		} else {
			rest = append(rest, other)
		}
	}
	return &HeldChange{h.versions, append(goOn, rest...)}
}

// spreadText says how far another rollout has got with a held version.
func spreadText(x Leftover, goesOn bool) string {
	who, versions := fmt.Sprintf("rollout %s (%s)", x.From, x.Name), humanize.List(x.Versions, 3, len(x.Versions))
	gave := fmt.Sprintf("%s has given %s to %s (%s)", who, versions, fleet.Count(x.Keep), humanize.List(x.Names, 3, x.Keep))
	switch {
	case x.Keep == 0 && goesOn:
		return fmt.Sprintf("%s is about to give %s to %s", who, versions, fleet.Count(x.Waiting))
	case x.Keep == 0:
		return fmt.Sprintf("%s gives %s to %s once it continues", who, versions, fleet.Count(x.Waiting))
	case goesOn:
		return fmt.Sprintf("%s, and goes on to %s more", gave, humanize.Thousands(x.Waiting))
	case x.Waiting > 0:
		return fmt.Sprintf("%s, and %s more follow once it continues", gave, humanize.Thousands(x.Waiting))
	}
	return gave
}
