package view

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/state"
)

const (
	maxNames  = 10 // hosts in each list
	maxSample = 5  // names in an api.HostSample
	maxGroups = 20
	// unknownKernel names the group of hosts that have not reported a kernel.
	unknownKernel = "not known"
)

// SummaryHost is what the overview needs to know about one host.
type SummaryHost struct {
	ID, Name, Kernel, Live             string
	Observing, Offline, Harmed, Paused bool
	// CannotReturn is set if it is online and drained, and fails the checks for its return.
	CannotReturn bool
	// Decided is nil for a host that no rollout has taken.
	Decided *state.Host
}

// Summary returns the overview of the hosts that each passes to add.
func Summary(each func(add func(SummaryHost))) (f api.FleetSummary) {
	kernels, live := map[string]int{}, map[string]int{}
	var blocked []api.QuarantinedHost
	f.IDs = map[string][]string{}
	list := func(code reason.Code, id string) { f.IDs[string(code)] = append(f.IDs[string(code)], id) }
	each(func(h SummaryHost) {
		f.Hosts++
		kernels[cmp.Or(h.Kernel, unknownKernel)]++
		live[h.Live]++
		if h.Observing {
			f.Observing++
		}
		if h.Paused {
			names := firstNames(f.Paused.Names, h.Name)
			f.Paused = api.HostSample{Count: f.Paused.Count + 1, Names: names[:min(len(names), maxSample)]}
		}
		if h.Offline {
			list(reason.HostOffline, h.ID)
			f.Silent, f.Unheard = f.Silent+1, firstNames(f.Unheard, h.Name)
		}
		if h.Harmed {
			list(reason.KernelOops, h.ID)
			f.Harmed, f.HarmedNames = f.Harmed+1, firstNames(f.HarmedNames, h.Name)
		}
		// A rollout reports the hosts that it is changing, and a failed revert has its own alert.
		if h.CannotReturn && (h.Decided == nil || !h.Decided.Phase.Acting() && !h.Decided.RevertFailed()) {
			list(reason.OutOfRotation, h.ID)
			names := firstNames(f.OutOfRotation.Names, h.Name)
			f.OutOfRotation = api.HostSample{Count: f.OutOfRotation.Count + 1, Names: names[:min(len(names), maxSample)]}
		}
		if h.Decided == nil {
			return
		}
		if h.Decided.RevertFailed() {
			list(reason.RevertFailed, h.ID)
			f.RevertFailed, f.RevertFailedNames = f.RevertFailed+1, firstNames(f.RevertFailedNames, h.Name)
		}
		if q := h.Decided.Quarantine; q != nil {
			blocked = append(blocked, api.QuarantinedHost{ID: h.ID, Name: h.Name, Why: q.Reason, Since: q.Since})
		}
	})
	slices.SortFunc(blocked, func(a, b api.QuarantinedHost) int { return strings.Compare(a.Name, b.Name) })
	for i, q := range blocked {
		if i < maxNames {
			f.Quarantined = append(f.Quarantined, q)
		} else {
			list(reason.Quarantined, q.ID)
		}
	}
	f.Kernels, f.Live = Groups(kernels), Groups(live)
	return f
}

// firstNames adds a name to a sorted list, and keeps the first maxNames.
func firstNames(names []string, name string) []string {
	at, _ := slices.BinarySearch(names, name)
	names = slices.Insert(names, at, name)
	return names[:min(len(names), maxNames)]
}

// Groups returns the largest groups first, and the sum of the others last.
func Groups(sizes map[string]int) []api.HostCount {
	out := []api.HostCount{}
	for _, what := range slices.Sorted(maps.Keys(sizes)) {
		out = append(out, api.HostCount{What: what, Hosts: sizes[what]})
	}
	slices.SortStableFunc(out, func(a, b api.HostCount) int { return b.Hosts - a.Hosts })
	if len(out) <= maxGroups {
		return out
	}
	rest := api.HostCount{What: "others"}
	for _, s := range out[maxGroups-1:] {
		rest.Hosts += s.Hosts
	}
	return append(out[:maxGroups-1], rest)
}
