package signals

import "slices"

// Revived is what has become of the containers and guests that a change has stopped. Each list is sorted, and has at most MaxSeen names.
type Revived struct {
	// Started are those that afloat has started again.
	Started []string `json:"started,omitempty" since:"2"`
	// Ended are those that it has left down, such as one-offs, and after a reboot those that are not meant to start at boot.
	Ended []string `json:"ended,omitempty" since:"2"`
}

// Then returns the result of two attempts.
func (r Revived) Then(later Revived) Revived {
	join := func(a, b []string) []string {
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
		return all[:min(len(all), MaxSeen)]
	}
	stillDown := slices.DeleteFunc(slices.Clone(r.Ended), func(name string) bool { return slices.Contains(later.Started, name) })
	return Revived{Started: join(r.Started, later.Started), Ended: join(stillDown, later.Ended)}
}

// Equal reports whether two values are the same.
func (r Revived) Equal(other Revived) bool {
	return slices.Equal(r.Started, other.Started) && slices.Equal(r.Ended, other.Ended)
}
