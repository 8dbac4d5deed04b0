package history

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/engine/inventory"
)

// dates is what the observer knows of a host's past beside its needs.
type dates struct {
	// ran is when the host first ran its live patch: one that it loads again is no patch for what it lacked since.
	ran int64
	// pending are its updates. The list may be nil.
	pending inventory.DatedList
}

// redate splits a batch of heirs. A host that has installed some of a package's pending versions lacks only the later
// ones, and has done so since they appeared. It would otherwise become overdue by always being one version behind.
// superseded are those of the heirs' predecessors whose age has not passed on, or nil.
func (d dates) redate(heirs batch, predecessors *part) (batches []batch, superseded *part) {
	var same, ended []Fix
	for _, f := range heirs.fixes.Fixes() {
		since := min(d.nextVersionSince(f), heirs.from)
		if since <= heirs.since {
			same = append(same, f)
			continue
		}
		batches = append(batches, batch{partOf([]Fix{f}), since, heirs.from})
		ended = append(ended, slices.DeleteFunc(predecessors.fixes.Fixes(), func(old Fix) bool { return old.Subject != f.Subject })...)
	}
	if len(batches) == 0 {
		return []batch{heirs}, nil
	}
	if len(same) > 0 {
		batches = append(batches, batch{partOf(same), heirs.since, heirs.from})
	}
	return batches, partOf(ended)
}

// nextVersionSince returns when the first version appeared that is newer than the one that a host runs, or 0 if that is
// unknown. A fix with an advisory has an age of its own.
func (d dates) nextVersionSince(f Fix) int64 {
	unadvised := f.Package && f.Runs != ""
	if !unadvised || d.pending.List == nil {
		return 0
	}
	var times []int64
	for i := range d.pending.Updates {
		u, seen := &d.pending.Updates[i], d.pending.Sightings[i]
		if !u.Security || cmp.Or(u.Source, u.Name) != f.Subject {
			continue
		}
		next := slices.IndexFunc(seen, func(s inventory.Sighting) bool { return d.pending.Format.Compare(s.Version, u.Installed) > 0 })
		if next <= 0 { // an earlier one may have been forgotten
			return 0
		}
		times = append(times, seen[next].At.Unix())
	}
	if len(times) == 0 {
		return 0
	}
	return slices.Min(times)
}
