package verdict

import (
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/model/peers"
)

// Ruling is what a fleet has concluded about an update, and whom that binds. It is never changed once it is shared.
type Ruling struct {
	Evidence Evidence `json:"evidence"`
	// Tries counts the later runs in which the update has failed again.
	Tries int `json:"tries,omitempty"`
	// Lone is set if all evidence is of one host. Its proof does not keep a later run from trying another host.
	Lone bool `json:"lone,omitempty"`
	// Late is set if hosts were back in rotation when they failed, so those that have the update may fail yet.
	Late bool `json:"late,omitempty"`
	// Failed are the peer groups in which a host has failed. Spared are the others in which a canary has passed.
	Failed []peers.Group `json:"failed,omitempty"`
	Spared []peers.Group `json:"spared,omitempty"`
	// Narrow is set if the rest of the fleet outweighs the failures, so that only Failed are bound.
	Narrow bool `json:"narrow,omitempty"`
}

// Binds reports whether the hosts of a group must not get the update. Like the two methods below, it accepts
// nil, which stands for a block that needs no proof, such as an operator's.
func (r *Ruling) Binds(g peers.Group) bool {
	return r == nil || slices.Contains(r.Failed, g) || !r.Narrow && !slices.Contains(r.Spared, g)
}

// BindsAll reports whether no group is exempt.
func (r *Ruling) BindsAll() bool { return r == nil || !r.Narrow && len(r.Spared) == 0 }

// Retries reports whether a later run may try the update on one host.
func (r *Ruling) Retries() bool {
	return r != nil && (r.NextTry() == NextRun || r.Lone && r.Evidence.Verdict() == AtFault && r.Evidence.Symptom.Code != BootFailed)
}

// NextTry returns when a suspect is tried again, or "" for an update that is at fault.
func (r *Ruling) NextTry() Try { return r.Evidence.NextTry(r.Tries) }

// Same reports whether two rulings have the same effect. Either may be nil.
func (r *Ruling) Same(o *Ruling) bool {
	if r == nil || o == nil {
		return r == o
	}
	return r.Evidence.Verdict() == o.Evidence.Verdict() && r.Tries == o.Tries && r.Lone == o.Lone && r.Late == o.Late && r.Narrow == o.Narrow &&
		slices.Equal(r.Failed, o.Failed) && slices.Equal(r.Spared, o.Spared)
}

// Sparing returns the ruling after a canary of a group has passed.
func (r Ruling) Sparing(g peers.Group) *Ruling {
	r.Failed = slices.DeleteFunc(slices.Clone(r.Failed), func(failed peers.Group) bool { return failed == g })
	if len(r.Failed) == 0 {
		r.Failed = nil
	}
	if !slices.Contains(r.Spared, g) && len(r.Spared) < peers.MaxGroups {
		r.Spared = append(slices.Clip(r.Spared), g)
	}
	return &r
}

// After returns the ruling as the successor of an earlier one. A group that has failed stays bound.
func (r Ruling) After(old *Ruling) *Ruling {
	union := func(a, b []peers.Group) []peers.Group {
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
		return all[:min(len(all), 2*peers.MaxGroups)]
	}
	r.Failed, r.Narrow = union(old.Failed, r.Failed), old.Narrow && r.Narrow
	r.Spared = slices.DeleteFunc(union(old.Spared, r.Spared), func(g peers.Group) bool { return slices.Contains(r.Failed, g) })
	if len(r.Spared) == 0 {
		r.Spared = nil
	}
	return &r
}

// String gives the verdict with its proof, the next try and the exempt groups.
func (r *Ruling) String() string {
	return strings.TrimSuffix(r.Evidence.Summary(r.Tries)+"; "+r.Exception(), "; ")
}

// Exception says which groups still get the update, or returns "".
func (r *Ruling) Exception() string {
	switch {
	case r.Narrow:
		return "it binds only hosts with " + groupNames(r.Failed)
	case len(r.Spared) > 0:
		return "hosts with " + groupNames(r.Spared) + " run it well, and still get it"
	}
	return ""
}

func groupNames(groups []peers.Group) string {
	names := make([]string, len(groups))
	for i, g := range groups {
		names[i] = g.String()
	}
	return humanize.List(names, 3, len(names))
}

// Summary gives the verdict with its proof, and the next try of a suspect.
func (e Evidence) Summary(tries int) string {
	switch e.NextTry(tries) {
	case NextRun:
		return "suspected: " + e.Proof() + "; the next run tries it again"
	case Operator:
		return "suspected: " + e.Proof() + "; only an operator can have it tried again"
	}
	return strings.ReplaceAll(string(e.Verdict()), "-", " ") + ": " + e.Proof()
}

// Once returns the evidence as that of one failure. Each host is one witness for the others, however often it has failed.
func (e Evidence) Once() Evidence {
	e.Failures, e.Cures, e.Test = min(e.Failures, 1), min(e.Cures, 1), ""
	return e
}
