package needs

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// StaleService is a service that runs old code. Code is why afloat does not restart it by itself, or "".
type StaleService struct {
	*restart.Service
	Code reason.Code
}

// StaleServices returns the host's services that run old code, also those that make no need.
func (s *Situation) StaleServices() (all []StaleService) {
	var outcomes []restart.Outcome
	for i := range s.Services {
		service := &s.Services[i]
		if service.Stale == "" {
			continue
		}
		if outcomes == nil {
			outcomes = s.neededByRules()
		}
		var code reason.Code
		for _, o := range outcomes {
			code = cmp.Or(code, o.CodeOf(service.Unit))
		}
		if code == "" && service.Stale == restart.ByModule {
			code = reason.RestartInterpreted
		}
		all = append(all, StaleService{service, code})
	}
	return all
}

// neededByRules returns what "restart: needed" would do under the rules of each of the host's policies, and then without rules.
func (s *Situation) neededByRules() (all []restart.Outcome) {
	for _, p := range slices.Concat(s.Policies, s.Others) {
		if !p.Restarts.IsZero() {
			all = append(all, p.Restarts.Needed(s.Services))
		}
	}
	return append(all, restart.Rules{}.Needed(s.Services))
}

// takes reports whether the target of a policy performs a pending reboot, or restarts all of some units.
func (s *Situation) takes(p *policy.Policy, units []string) bool {
	switch t := p.Target; {
	case t.Action == policy.Reboot:
		return !t.Subset() && (t.Name != wire.Needed || s.NeedsReboot)
	case t.Action == policy.Kernel, t.Action == policy.Replace:
		return true
	case t.Action != policy.Restart || len(units) == 0:
		return false
	case t.RestartsNeeded():
		return containsAll(p.Restarts.Needed(s.Services).Restart, units)
	default:
		return containsAll(t.Names(), units)
	}
}

// follows reports whether the step after an update of some packages performs a pending reboot, or restarts all of some units.
func (s *Situation) follows(p *policy.Policy, changed, units []string) bool {
	switch then := p.Packages.Then; {
	case then == packages.ThenReboot:
		return true
	case then == packages.ThenRestartOrReboot && s.NeedsReboot && len(s.sparedBy(p)) == 0:
		return true
	case then == packages.ThenNothing, len(units) == 0:
		return false
	case !s.Described: // older agents restart all stale services after any update
		return containsAll(p.Restarts.Needed(s.Services).Restart, units)
	}
	return containsAll(p.Restarts.Forecast(s.Services, changed).Restart, units)
}

// sparedBy returns the units for whose sake "restart-or-reboot" does not reboot the host.
func (s *Situation) sparedBy(p *policy.Policy) []string {
	if !s.Described || s.Drained || p.Packages.Then != packages.ThenRestartOrReboot {
		return nil
	}
	return p.Restarts.Protected(s.Services)
}

// finishes reports whether a package order in progress has yet to perform a pending reboot, or to restart some units.
func (s *Situation) finishes(p *policy.Policy, units []string) bool {
	if s.follows(p, nil, units) {
		return true
	}
	restarts := p.Packages.Then != packages.ThenNothing && len(units) > 0
	return restarts && containsAll(p.Restarts.AfterUpdate(s.Services, nil).Restart, units)
}

// changedBy returns the packages that will be installed together with the update of a moving need.
func (s *Situation) changedBy(u *Need, updates []Need) (names []string) {
	for i := range updates {
		if other := &updates[i]; other.State.Moving() && other.Policy == u.Policy && other.Rollout == u.Rollout {
			for _, at := range other.Updates {
				names = append(names, s.List.Updates[at].Name)
			}
		}
	}
	return names
}

func containsAll(list, wanted []string) bool {
	return !slices.ContainsFunc(wanted, func(unit string) bool { return !slices.Contains(list, unit) })
}
