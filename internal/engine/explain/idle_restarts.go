package explain

import (
	"maps"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/pattern"
	"github.com/afloat-project/afloat/internal/model/restart"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// idleRestartRules returns a warning for each unit or package of restarts that matches nothing on the selected hosts.
func idleRestartRules(v *inventory.Inventory, p *policy.Policy) (warnings []string) {
	if !p.Restarts.Explicit() {
		return nil
	}
	running, names := runningServices(v, p)
	if len(running) == 0 { // nothing is known
		return nil
	}
	warnings = pattern.IdleUnits(p.Restarts, running, "of a selected host")
	hasTriggers := slices.ContainsFunc(p.Restarts.Always, func(t restart.Trigger) bool { return len(t.Packages) > 0 })
	if hasTriggers && p.Fix == nil { // a fix only inherits its rules
		addReportedPackages(names, v, p)
		// Hosts name an installed binary package only while it has an update or belongs to a service.
		known := pattern.Packages{Noun: "reported package", Names: slices.Sorted(maps.Keys(names))}
		warnings = append(warnings, known.IdleTriggers(p.Restarts)...)
	}
	for i := range warnings {
		warnings[i] = "warning: " + warnings[i]
	}
	return warnings
}

// runningServices returns the differently named services of the selected hosts, and the packages that own them.
func runningServices(v *inventory.Inventory, p *policy.Policy) (running []restart.Service, owners map[string]bool) {
	checked, listed, owners := map[*wire.Services]bool{nil: true}, map[[2]string]bool{}, map[string]bool{}
	for _, h := range v.ByID {
		services := h.Report.Services
		if checked[services] || !p.Select.Matches(h.Labels) {
			continue
		}
		checked[services] = true
		for _, s := range services.Units {
			if key := [2]string{s.Unit, strings.Join(s.Aliases, " ")}; !listed[key] {
				listed[key], running = true, append(running, s)
			}
			for _, name := range s.Owners {
				owners[name] = true
			}
		}
	}
	return running, owners
}

// addReportedPackages adds the pending updates and the installed source packages of the selected hosts.
func addReportedPackages(names map[string]bool, v *inventory.Inventory, p *policy.Policy) {
	lists, installed := map[*packages.List]bool{nil: true}, map[*packages.Installed]bool{nil: true}
	for _, h := range v.ByID {
		if !p.Select.Matches(h.Labels) {
			continue
		}
		if l := v.Updates.List(h.Report.Updates.Digest); !lists[l] {
			lists[l] = true
			for i := range l.Updates {
				names[l.Updates[i].Name] = true
			}
		}
		if in := v.Updates.Installed(h.Report.Updates.InstalledDigest); !installed[in] {
			installed[in] = true
			for release := range in.Releases() {
				names[release.Source()] = true
			}
		}
	}
}
