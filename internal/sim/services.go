package sim

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// unit returns the host's own service, which uses every package. It is named after the label service.
func (h *host) unit() string {
	p := h.pkgs
	if p != nil && p.services.unit != "" {
		return p.services.unit
	}
	unit := cmp.Or(h.labels["service"], "app") + ".service"
	if p != nil {
		p.services.unit = unit
	}
	return unit
}

// hostServices is what the orders of a host have done to its services.
type hostServices struct {
	unit string // cache of host.unit
	// nonce is the last order that was taken into account, and restarts and seen are its results or nil.
	nonce    string
	restarts *wire.Restarts
	seen     *wire.Seen
	// exempt are the units that a policy has left with old code during boot.
	exempt []string
	boot   string
}

// servicesKey is all that a description of services depends on.
type servicesKey struct{ unit, list, stale string }

// runningServices returns the services of a host on which some packages are about to change.
func runningServices(unit string, changing []string) []restart.Service {
	libraries := slices.DeleteFunc(slices.Clone(changing), func(name string) bool { return name != "libc6" && name != "glibc" && !strings.Contains(name, "ssl") })
	services := []restart.Service{
		{Unit: unit, Listens: true, Owners: []string{strings.TrimSuffix(unit, ".service")}, Uses: changing[:min(len(changing), wire.MaxServiceNames)]},
		{Unit: "ssh.service", Listens: true, Aliases: []string{"sshd.service"}, Owners: []string{"openssh-server"}, Uses: libraries},
	}
	slices.SortFunc(services, func(a, b restart.Service) int { return cmp.Compare(a.Unit, b.Unit) })
	return services
}

// describeServices completes the report of a host that has packages. Alike hosts share one description.
func (h *host) describeServices(s *shard, r *wire.Report, now time.Duration) {
	if h.pkgs == nil || h.pkgs.faults.ChecksUnknown {
		return
	}
	own := &h.pkgs.services
	if own.boot != r.Boot {
		own.boot, own.exempt = r.Boot, nil
	}
	h.noteRestarts(r, now)
	if own.nonce == h.j.Desired.Nonce {
		r.Restarts, r.Seen = own.restarts, own.seen
	}
	stale := slices.Concat(r.Pending.Restart, own.exempt)
	key := servicesKey{h.unit(), r.Updates.Digest, strings.Join(stale, " ")}
	if s.services[key] == nil {
		if s.services == nil || len(s.services) > maxSharedLists {
			s.services = map[servicesKey]*wire.Services{}
		}
		s.services[key] = describeServices(key.unit, r.Updates.List, stale)
	}
	r.Services = s.services[key]
}

func describeServices(unit string, l *packages.List, stale []string) *wire.Services {
	var pending []string
	for i := range l.Updates {
		pending = append(pending, l.Updates[i].Name)
	}
	units := runningServices(unit, pending)
	for i := range units {
		if slices.Contains(stale, units[i].Unit) {
			units[i].Stale = restart.ByFile
		}
	}
	return &wire.Services{Units: units, Drained: true}
}

// noteRestarts works out what the current order has restarted, once the host has carried it out.
func (h *host) noteRestarts(r *wire.Report, now time.Duration) {
	d, own := &h.j.Desired, &h.pkgs.services
	done := r.Phase == wire.PhaseWarming || r.Phase == wire.PhaseApplied || r.Phase == wire.PhaseIdle
	if !done || d.Nonce == "" || d.Nonce != r.Nonce || d.Nonce == own.nonce {
		return
	}
	var o restart.Outcome
	switch d.Action {
	case wire.ActionPackages:
		o = h.updateRestarts(d)
	case wire.ActionRestart, wire.ActionServices:
		o.Restart = strings.Split(d.Object(), ",")
		if d.Object() == wire.Needed {
			o = d.Restarts.Needed(describeServices(h.unit(), r.Updates.List, append([]string{h.unit()}, own.exempt...)).Units)
		}
	default:
	}
	own.nonce, own.restarts, own.seen = d.Nonce, nil, h.seenAfter(d, o.Restart, now)
	if len(o.Restart)+len(o.Left) > 0 {
		own.restarts = &wire.Restarts{Nonce: d.Nonce, Outcome: o}
	}
	own.exempt = slices.DeleteFunc(own.exempt, func(unit string) bool { return slices.Contains(o.Restart, unit) })
	for _, l := range o.Left {
		if l.Code != reason.RestartNotOrdered && !slices.Contains(own.exempt, l.Unit) {
			own.exempt = append(own.exempt, l.Unit)
		}
	}
}

func (h *host) updateRestarts(d *wire.Desired) restart.Outcome {
	if d.Packages.Then == packages.ThenReboot {
		return restart.Outcome{}
	}
	var changed []string
	for _, t := range h.pkgs.transactions {
		for _, c := range t.changes {
			if t.nonce == d.Nonce && c.applied {
				changed = append(changed, c.Name)
			}
		}
	}
	services := runningServices(h.unit(), changed)
	for i := range services {
		if h.pkgs.faults.Misconfigured && services[i].Unit == h.unit() {
			services[i].Exempt = reason.ConfigTestFailed
		}
	}
	o := d.Restarts.Forecast(services, changed)
	if d.Packages.Then == packages.ThenNothing {
		return o.Withheld()
	}
	return o
}
