package needs

import "github.com/afloat-project/afloat/internal/model/fleet"

// NoteLimits records which stored limit each host waits for. barred has the limits by rollout ID.
// Call it after NoteStalls, and before HostOf for those hosts.
func (f *Fleet) NoteLimits(barred map[string]map[fleet.HostID]string) {
	for _, r := range f.underway {
		r.barred = barred[r.ID]
		if r.byLimit == nil {
			r.byLimit = map[string]*Rollout{}
		}
		for _, limit := range r.barred {
			if r.byLimit[limit] == nil {
				waiting := *r
				waiting.closed, waiting.Limit = limit, limit
				r.byLimit[limit] = &waiting
			}
		}
	}
}

// seenBy returns the rollout with the wait that applies to one host. Hosts with the same wait share the result.
func (r *Rollout) seenBy(id fleet.HostID) *Rollout {
	if limit, ok := r.barred[id]; ok {
		return r.byLimit[limit]
	}
	return r
}
