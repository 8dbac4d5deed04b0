package signals

import (
	"slices"
	"strconv"
	"strings"
)

// Seen is what the checks have shown of a change.
type Seen struct {
	// Working are the subjects that worked before the change and after it. More counts those that the list has no room for.
	Working []Subject `json:"working,omitempty" since:"2"`
	More    int       `json:"more,omitempty" since:"2"`
	// Unchecked are the restarted services that run, and that no signal has seen to work, or whose clients have kept one from it.
	Unchecked []string `json:"unchecked,omitempty" since:"2"`
	// Untested are the restarted services whose configuration test could not run, or gave no result.
	Untested []string `json:"untested,omitempty" since:"2"`
	// Workloads covers all trials of the change.
	Workloads Revived `json:"workloads,omitzero" since:"2"`
}

// MaxSeen bounds each list of a Seen.
const MaxSeen = 32

// SeenOf returns what some readings show. Those of the restarted services come first.
func SeenOf(after Readings, restarted []string) (s Seen) {
	// A service that would start has not been seen to work.
	working := after.In(Works).Where(func(r Reading) bool { return r.Kind != NextStart })
	ofRestarted := working.Where(func(r Reading) bool { return slices.Contains(restarted, r.Unit) })
	for _, r := range slices.Concat(ofRestarted, working.Where(func(r Reading) bool { return !ofRestarted.Has(r.Subject) })) {
		if len(s.Working) == MaxSeen {
			s.More++
		} else {
			s.Working = append(s.Working, r.shown())
		}
	}
	for _, unit := range restarted {
		checked := slices.ContainsFunc(ofRestarted, func(r Reading) bool { return r.Unit == unit })
		busy := slices.ContainsFunc(after.In(NotReady), func(r Reading) bool { return r.Unit == unit })
		if (!checked || busy) && strings.HasSuffix(unit, ".service") && len(s.Unchecked) < MaxSeen {
			s.Unchecked = append(s.Unchecked, unit)
		}
		if after.In(Unknown).Has(Subject{NextStart, unit, Configuration}) && len(s.Untested) < MaxSeen {
			s.Untested = append(s.Untested, unit)
		}
	}
	return s
}

// Then returns what a later result shows, with the workloads of both.
func (s Seen) Then(later Seen) Seen {
	later.Workloads = s.Workloads.Then(later.Workloads)
	return later
}

// shown returns the subject, with the status of a site that has served no page. Its application may not have been reached.
func (r Reading) shown() Subject {
	if status, isSite := strings.CutPrefix(r.Detail, "status "); isSite && !strings.HasPrefix(status, "2") {
		r.Name += " (" + status + ")"
	}
	return r.Subject
}

// Lines describes what works, with one line for each service.
func (s Seen) Lines() (lines []string) {
	var units []string
	names := map[string][]string{}
	for _, subject := range s.Working {
		if names[subject.Unit] == nil {
			units = append(units, subject.Unit)
		}
		names[subject.Unit] = append(names[subject.Unit], subject.Name)
	}
	for _, unit := range units {
		lines = append(lines, strings.TrimPrefix(unit+": ", ": ")+strings.Join(names[unit], ", "))
	}
	if s.More > 0 {
		lines = append(lines, "and "+strconv.Itoa(s.More)+" more")
	}
	return lines
}

// Equal reports whether two values are the same.
func (s Seen) Equal(other Seen) bool {
	sameLists := slices.Equal(s.Working, other.Working) && slices.Equal(s.Unchecked, other.Unchecked) && slices.Equal(s.Untested, other.Untested)
	return sameLists && s.More == other.More && s.Workloads.Equal(other.Workloads)
}
