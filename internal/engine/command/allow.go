package command

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
)

// checkAllow finds what was reverted under the name of a patch set, by a digest,
// as another target ("kernel 6.1.192-2" or its name alone), or by the rollout that blocked it.
func checkAllow(s *state.State, v *inventory.Inventory, c *state.Command) error {
	if err := checkNotWithdrawn(v, c.Target); err != nil {
		return err
	}
	if c.Select != "" {
		return checkAllowOn(s, v, c)
	}
	var by []string
	for d, b := range s.BadBundles {
		if namesBundle(v, c.Target, d) || b.Rollout == c.Target {
			c.Digests, by = append(c.Digests, d), append(by, b.Rollout)
		}
	}
	for target, b := range s.BadTargets {
		if namesTarget(c.Target, target) || b.Rollout == c.Target {
			c.Targets, by = append(c.Targets, target), append(by, b.Rollout)
		}
	}
	for _, r := range s.Rollouts() {
		if !state.Suspect(r) {
			continue
		}
		target := r.Policy.Target
		if target.String() == c.Target || target.Name == c.Target || r.ID == c.Target {
			c.Targets, by = append(c.Targets, target.String()), append(by, r.ID)
		}
	}
	c.LocalBlocks = localBlocksNamed(s.LocalBlocks(), v, c.Target)
	for _, b := range c.LocalBlocks {
		by = append(by, b.Rollout)
	}
	if r := s.Rollout(c.Target); r != nil && len(by) == 0 {
		by = allowRevertOf(s, r, c)
	}
	if len(by) == 0 {
		c.Targets, by = rejectionsNamed(s, v, c.Target)
	}
	slices.Sort(c.Digests)
	slices.Sort(c.Targets)
	if len(by) == 0 {
		if err := checkOwnBlock(v, c.Target); err != nil {
			return err
		}
		return &RefusedError{Code: reason.NotFound, Verb: state.Allow, Subject: AboutBundles, Reason: fmt.Sprintf("nothing named %.200s is blocked", c.Target),
			Hint: cmp.Or(nearest.Name(c.Target, blockedNames(s, v)), `run "afloat unblock" to list the blocks`)}
	}
	for _, r := range s.Rollouts() {
		if r.Phase == rollout.PhaseReverting && (slices.Contains(by, r.ID) || slices.ContainsFunc(c.Digests, func(d bundle.Digest) bool { return slices.Contains(r.Bundles, d) })) {
			return refuse(reason.InvalidState, state.Allow, AboutPhase, "rollout %s is still reverting %s", r.ID, c.Target)
		}
	}
	return nil
}

// blockedNames returns the names by which blocks can be lifted.
func blockedNames(s *state.State, v *inventory.Inventory) []string {
	names := map[string]bool{}
	add := func(bundles map[bundle.Digest]state.Bad, targets map[string]state.Bad) {
		for d := range bundles {
			names[v.Catalog[d].Manifest.Name] = true
		}
		for key := range targets {
			if release, update := state.BlockedRelease(key); update {
				names[release.Source()], names[string(release)] = true, true
			} else {
				names[key] = true
			}
		}
	}
	add(s.BadBundles, s.BadTargets)
	for _, scope := range s.LocalBlocks() {
		add(scope.Bundles, scope.Targets)
	}
	for _, r := range s.Rollouts() {
		if state.Suspect(r) {
			names[r.Policy.Target.Name] = true
		}
	}
	for _, id := range v.Hosts() {
		for _, no := range s.Host(id).Rejected {
			names[no.Release.Source()] = true
		}
	}
	return slices.Collect(maps.Keys(names))
}

// rejectionsNamed returns the keys of the named updates that have failed on single hosts, and the rollouts in which they did.
func rejectionsNamed(s *state.State, v *inventory.Inventory, name string) (keys, by []string) {
	for _, id := range v.Hosts() {
		for _, no := range s.Host(id).Rejected {
			if key := state.UpdateKey(no.Release); !no.Own && namesTarget(name, key) && !slices.Contains(keys, key) {
				keys, by = append(keys, key), append(by, no.Rollout)
			}
		}
	}
	return keys, by
}

// checkOwnBlock refuses the name of an update that only a host's own agent has blocked.
func checkOwnBlock(v *inventory.Inventory, name string) error {
	for _, id := range v.Hosts() {
		h := v.Host(id)
		for _, b := range eligible.OwnBlocks(v.Updates.List(h.Report.Updates.Digest), h.Report.Updates.LeftOut) {
			if namesTarget(name, state.UpdateKey(b.Release)) {
				return &RefusedError{Code: reason.NotFound, Verb: state.Allow, Subject: AboutHost, Reason: fmt.Sprintf("%s has blocked %s by itself, which the server cannot lift", v.Name(id), b.Release),
					Hint: `run "` + eligible.UnblockOnHost(b.Release) + `" on the host`}
			}
		}
	}
	return nil
}

func namesBundle(v *inventory.Inventory, name string, d bundle.Digest) bool {
	m := v.Catalog[d].Manifest
	provides := m.Name != "" && m.Provides(name)
	return provides || string(d) == name
}

func namesTarget(name, key string) bool {
	if release, update := state.BlockedRelease(key); update && release.Source() == name {
		return true
	}
	_, version, _ := strings.Cut(key, " ")
	return key == name || version == name
}

// localBlocksNamed returns the local blocks of a version or a rollout, sorted.
func localBlocksNamed(all state.LocalBlocks, v *inventory.Inventory, name string) (out []state.LocalBlock) {
	for _, scope := range all {
		for d, b := range scope.Bundles {
			if namesBundle(v, name, d) || b.Rollout == name {
				out = append(out, state.LocalBlock{Rollout: b.Rollout, Key: string(d)})
			}
		}
		for key, b := range scope.Targets {
			ofUpdate := b.Update != "" && (string(b.Update) == name || b.Update.Source() == name)
			if namesTarget(name, key) || b.Rollout == name || ofUpdate {
				out = append(out, state.LocalBlock{Rollout: b.Rollout, Key: key})
			}
		}
	}
	slices.SortFunc(out, func(a, b state.LocalBlock) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Rollout, b.Rollout))
	})
	return out
}

// allowRevertOf finds the versions of a reverted rollout that an earlier one had blocked already, and returns those rollouts.
func allowRevertOf(s *state.State, r *rollout.Rollout, c *state.Command) (by []string) {
	only := r.Withdrawn
	if r.Phase == rollout.PhaseReverting || r.Phase == rollout.PhaseReverted {
		only = nil
	} else if len(only) == 0 {
		return nil
	}
	set := s.WouldBlock(r, only)
	for d := range set.Bundles {
		if b, blocked := s.BadBundles[d]; blocked {
			c.Digests, by = append(c.Digests, d), append(by, b.Rollout, r.ID)
		}
	}
	for target := range set.Targets {
		if b, blocked := s.BadTargets[target]; blocked {
			c.Targets, by = append(c.Targets, target), append(by, b.Rollout, r.ID)
		}
	}
	return by
}

// checkNotWithdrawn refuses a patch set that would stay out all the same.
func checkNotWithdrawn(v *inventory.Inventory, name string) error {
	all := v.BundlesNamed(name)
	if len(all) > 0 && !slices.ContainsFunc(all, func(d bundle.Digest) bool { return !v.Catalog[d].Withdrawn }) {
		return &RefusedError{Code: reason.BundleWithdrawn, Verb: state.Allow, Reason: name + " was withdrawn, which is permanent", Hint: "build the fix again under another --name"}
	}
	return nil
}

// letBack is what to do about something that was reverted.
func letBack(name string) string {
	return fmt.Sprintf("if it was not at fault, unblock it with: afloat unblock %q --reason WHY; otherwise build a corrected fix under another --name", name)
}

// revertedOnly says that a name is kept out for nothing but a revert.
func revertedOnly(s *state.State, v *inventory.Inventory, name string) bool {
	return !slices.ContainsFunc(v.BundlesNamed(name), func(d bundle.Digest) bool { _, bad := s.BadBundles[d]; return !bad || v.Catalog[d].Withdrawn })
}

// checkSuspect refuses a target with which hosts crashed in a rollout that was
// aborted: no gate has judged that to its end.
func checkSuspect(s *state.State, v *inventory.Inventory, target policy.Target) error {
	for _, r := range s.Rollouts() {
		if r.Policy.Target != target || !state.Suspect(r) || target.Freezes() || target.Feed != "" { // its versions are blocked instead
			continue
		}
		hosts := r.Struck()
		return &RefusedError{Code: reason.TargetBlocked, Verb: state.Start, Subject: AboutBundles, Hint: letBack(allowed(target)),
			Reason: fmt.Sprintf("%s is blocked: %s crashed with it (%s) in rollout %s, which was aborted", target, humanize.Count(len(hosts), "host"), gate.Some(hosts, v.Name), r.ID)}
	}
	return nil
}

// allowed is the name by which a target is let back.
func allowed(t policy.Target) string {
	if t.Action == policy.Live {
		return t.Name
	}
	return t.String()
}

func checkRelease(s *state.State, c *state.Command) error {
	if h := s.Decided(c.Host); h == nil || h.Quarantine == nil && !h.RevertFailed() && h.Aside == nil && h.ReleasedAt == h.DownAt && len(h.FailedChecks) == 0 &&
		!slices.ContainsFunc(h.Rejected, func(no state.Rejection) bool { return !no.Own }) {
		return refuse(reason.InvalidState, state.Release, AboutHost, "host %s is not quarantined", c.Host)
	}
	return nil
}
