package rollout

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/restart"
)

const (
	// maxUnits limits each list of Services, because hosts can name any number of units.
	maxUnits = 400
	// maxRetried limits Rollout.Retried. A host beyond the limit may count twice.
	maxRetried = 1000
)

// Services counts hosts by what a rollout does to their services. Its lists are sorted. They are
// replaced, never changed, so copies may share them.
type Services struct {
	Restarted []UnitHosts `json:"restarted,omitempty"`
	Stale     []UnitHosts `json:"stale,omitempty"`
	// NoRestart counts the hosts on which an update restarts no service.
	NoRestart int `json:"no_restart,omitempty"`
	// Unknown counts the hosts of a forecast whose agent does not name its services.
	Unknown   int  `json:"unknown,omitempty"`
	Truncated bool `json:"truncated,omitempty"`
}

// UnitHosts is a unit with a number of hosts. Code is why a stale unit is not restarted.
type UnitHosts struct {
	Unit  string      `json:"unit"`
	Hosts int         `json:"hosts"`
	Code  reason.Code `json:"code,omitempty"`
}

// Add counts hosts that have the same outcome.
func (s *Services) Add(o restart.Outcome, hosts int) {
	if len(o.Restart) == 0 {
		s.NoRestart += hosts
	}
	s.addUnits(o, hosts)
}

func (s *Services) addUnits(o restart.Outcome, hosts int) {
	s.Restarted, s.Stale = slices.Clone(s.Restarted), slices.Clone(s.Stale)
	for _, unit := range o.Restart {
		s.Restarted = s.with(s.Restarted, UnitHosts{Unit: unit, Hosts: hosts})
	}
	for _, l := range o.Left {
		s.Stale = s.with(s.Stale, UnitHosts{l.Unit, hosts, l.Code})
	}
}

func (s *Services) with(list []UnitHosts, u UnitHosts) []UnitHosts {
	i, found := slices.BinarySearchFunc(list, u, func(a, b UnitHosts) int {
		return cmp.Or(cmp.Compare(a.Unit, b.Unit), cmp.Compare(a.Code, b.Code))
	})
	switch {
	case found:
		list[i].Hosts += u.Hosts
	case len(list) < maxUnits:
		list = slices.Insert(list, i, u)
	default:
		s.Truncated = true
	}
	return list
}

// NoteRestarts counts what the orders of some hosts did. kept is unset if the hosts have not kept the
// change: their restarts count, but nothing is left stale. A host that tries again counts once for each unit.
func (r *Rollout) NoteRestarts(hosts []fleet.HostID, o restart.Outcome, kept bool) {
	if !kept {
		o.Left = nil
	}
	firstTries := 0
	for _, id := range hosts {
		counted, retried := r.Retried[id]
		fresh := o
		if retried {
			fresh.Restart = slices.DeleteFunc(slices.Clone(o.Restart), func(unit string) bool { return slices.Contains(counted, unit) })
			r.Services.addUnits(fresh, 1)
			delete(r.Retried, id)
		} else {
			firstTries++
		}
		if !kept && len(r.Retried) < maxRetried {
			if r.Retried == nil {
				r.Retried = map[fleet.HostID][]string{}
			}
			r.Retried[id] = slices.Concat(counted, fresh.Restart)
		}
	}
	if firstTries > 0 {
		r.Services.Add(o, firstTries)
	}
}
