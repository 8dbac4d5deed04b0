package state

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Cover is what keeps a CVE from a host.
type Cover string

// The covers.
const (
	Exposed  Cover = "exposed" // nothing, as far as is known
	ByShield Cover = "shield"
	ByLive   Cover = "live patch"
	ByKernel Cover = "kernel" // it has the fix, or not the code
)

// Covered is a host whose cover has changed.
type Covered struct {
	Host  fleet.HostID `json:"host"`
	CVE   cve.ID       `json:"cve"`
	Cover Cover        `json:"cover"`
}

// Period is a cover from a time on, until the next one.
type Period struct {
	Cover Cover     `json:"cover"`
	Since time.Time `json:"since"`
}

// Tracked is a CVE that a rollout was for. It outlasts the rollout.
type Tracked struct {
	CVE   cve.ID    `json:"cve"`
	Since time.Time `json:"since"`
	// Select takes the hosts of all its rollouts. Deadline is the last that was set before one had passed.
	Select   string    `json:"select,omitempty"`
	Deadline time.Time `json:"deadline,omitzero"`
	// Hosts have their periods, oldest first. Before the first one a host counts as exposed.
	Hosts map[fleet.HostID][]Period `json:"hosts"`
}

// MaxTracked and maxPeriods bound what is kept: the latest CVEs, and each host's latest periods.
const (
	MaxTracked = 16
	maxPeriods = 8
)

// Cover is the last that was recorded of a host.
func (t *Tracked) Cover(id fleet.HostID) Cover {
	if all := t.Hosts[id]; len(all) > 0 {
		return all[len(all)-1].Cover
	}
	return Exposed
}

// Tracking is what is kept of a CVE, nil for nothing. The caller must not change it.
func (s *State) Tracking(id cve.ID) *Tracked {
	for _, t := range s.Tracked {
		if t.CVE == id {
			return t
		}
	}
	return nil
}

// track begins, or goes on, to record who is exposed to the CVE of a rollout.
func (s *State) track(r *rollout.Rollout) {
	if !r.Policy.Target.CVE {
		return
	}
	id := cve.ID(r.Policy.Target.Name)
	t := s.Tracking(id)
	if t == nil {
		t = &Tracked{CVE: id, Since: r.Started, Select: r.Policy.Select.String(), Hosts: map[fleet.HostID][]Period{}}
	}
	if t.Select != r.Policy.Select.String() {
		t.Select = ""
	}
	if t.Deadline.IsZero() || t.Deadline.After(r.Started) && !r.Policy.Deadline.IsZero() {
		t.Deadline = r.Policy.Deadline
	}
	s.Tracked = append(slices.DeleteFunc(s.Tracked, func(o *Tracked) bool { return o == t }), t)
	s.Tracked = slices.Delete(s.Tracked, 0, max(0, len(s.Tracked)-MaxTracked))
}

func (s *State) applyCovered(c Covered, r Record) error {
	if t := s.Tracking(c.CVE); t != nil {
		all := append(t.Hosts[c.Host], Period{one(c.Cover), r.At})
		t.Hosts[c.Host] = all[max(0, len(all)-maxPeriods):]
	}
	return nil
}
