package compare

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// running returns the names of the services that have a process, and of the sockets that listen.
func (h *Host) running(ctx context.Context) (names []string, err error) {
	text, err := h.Ask(ctx, "systemctl", "list-units", "--plain", "--no-legend", "--full", "--type=service,socket", "--state=running,listening,reloading")
	if err != nil {
		return nil, fmt.Errorf("list running services: %w", err)
	}
	for line := range strings.Lines(text) {
		if name, _, _ := strings.Cut(strings.TrimSpace(line), " "); name != "" {
			names = append(names, name)
		}
	}
	return names, nil
}

// services returns the services and sockets that are meant to stay, and what the services listen on.
func (h *Host) services(ctx context.Context) (all []Entry, err error) {
	if h.Ask == nil {
		return nil, nil
	}
	names, err := h.running(ctx)
	if err != nil {
		return nil, err
	}
	units, err := unit.Describe(ctx, h.Ask, names)
	if err != nil {
		return nil, err
	}
	units = slices.DeleteFunc(units, func(u unit.Details) bool {
		return u.Job || restart.Idle(u.Name) || restart.UserControlled(u.Name) || strings.HasPrefix(u.Name, "afloat-")
	})
	for _, u := range units {
		switch {
		case u.OnDemand, !u.Enabled && strings.HasSuffix(u.Name, ".socket"):
		case u.Enabled:
			all = append(all, Entry{Kind: Service, Name: u.Name, Unit: u.Name})
		default: // a script or a cluster manager has started it, and may stop it at any time
			all = append(all, Entry{Kind: Service, Name: u.Name, Unit: u.Name, Touched: true, ThisBoot: true})
		}
	}
	listeners, err := h.lastingListeners(ctx, units)
	return append(all, listeners...), err
}

// missingServices returns the services that have stopped, and the listeners of those that still run.
func (h *Host) missingServices(ctx context.Context, wanted []Entry) (lost []Entry, err error) {
	if h.Ask == nil {
		return nil, nil
	}
	running, err := h.running(ctx)
	if err != nil {
		return nil, err
	}
	open, err := h.sockets()
	if err != nil {
		return nil, err
	}
	var doubted []string
	for _, e := range wanted {
		runs := slices.Contains(running, e.Unit)
		if e.Kind == Service && !runs || e.Kind == Listener && runs && !open.serves(e.Name) {
			lost, doubted = append(lost, e), append(doubted, e.Unit)
		}
	}
	units, err := unit.Describe(ctx, h.Ask, slices.Compact(slices.Sorted(slices.Values(doubted))))
	if err != nil {
		return nil, err
	}
	retired, err := h.retired(ctx, units)
	if err != nil {
		return nil, err
	}
	listeners, _, err := h.listeners(units)
	return slices.DeleteFunc(lost, func(e Entry) bool {
		if e.Kind == Listener {
			i := slices.IndexFunc(listeners, func(l Entry) bool {
				isNew := !slices.ContainsFunc(wanted, func(w Entry) bool { return w.Name == l.Name && w.Unit == l.Unit })
				moved := isNew && l.Supervised && e.Supervised // a deployment may alternate between two ports
				return l.Unit == e.Unit && (moved || open.replaces(l.Name, e.Name, isNew))
			})
			if i >= 0 && e.Supervised { // it replaces only one
				listeners = slices.Delete(listeners, i, i+1)
			}
			return i >= 0
		}
		// An update may rename or remove a unit, or have it start on demand.
		i := slices.IndexFunc(units, func(u unit.Details) bool { return u.Name == e.Name || slices.Contains(u.Names, e.Name) })
		return i < 0 || units[i].Gone || units[i].Active || units[i].OnDemand || slices.Contains(retired, units[i].Name)
	}), err
}

// conditionOnSystem matches the conditions that a new kernel or package can make fail.
var conditionOnSystem = lazy.Regexp(`(?m)^\s*Condition(Kernel(Version|Module)|Security|Capability|ControlGroup|\w+\s*=\s*\|?/(sys|dev|proc|usr|s?bin|lib\w*|opt)/)`)

// retired returns the units that a boot was not meant to start, although they are enabled: one of their
// conditions fails, or nothing that wants them has started. cloud-init's units run only in the first boot.
func (h *Host) retired(ctx context.Context, units []unit.Details) (names []string, err error) {
	for _, u := range units {
		if !u.Unstarted || !u.Enabled || u.Active {
			continue
		}
		wanting, err := unit.Describe(ctx, h.Ask, u.WantedBy)
		if err != nil {
			return nil, err
		}
		skipped := false
		if u.Skipped {
			files, err := h.Ask(ctx, "systemctl", "cat", "--", u.Name)
			skipped = err == nil && !conditionOnSystem().MatchString(files)
		}
		if skipped || !slices.ContainsFunc(wanting, func(w unit.Details) bool { return !w.Unstarted }) {
			names = append(names, u.Name)
		}
	}
	return names, nil
}
