package standalone

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// Scope says which updates a host installs.
type Scope string

// The values of Scope.
const (
	SecurityUpdates Scope = "security" // and all updates from Origins
	AllUpdates      Scope = "all"
	OriginUpdates   Scope = "origins" // only versions from Origins, also for dependencies
)

// Selection decides which updates a host installs.
type Selection struct {
	Updates Scope
	Origins []Origin
	Exclusions
}

// Choice sorts the updates of a host's installed packages by what a run does with them.
type Choice struct {
	// Set is nil if there is nothing to install.
	Set *packages.Set
	// Updates are the packages of Set. The package manager may still leave some out.
	Updates []packages.Update
	// Blocked and Held would be selected otherwise. Held includes the excluded packages.
	Blocked, Held []packages.Update
	Unselected    []packages.Update
}

// Choose selects from a host's pending updates. fromOrigins are the updates that would be pending if
// the host had only the archives in Origins. blocked reports the versions that have failed, and may be nil.
func (s Selection) Choose(list *packages.List, fromOrigins []packages.Update, blocked func(*packages.Update) bool) (c Choice) {
	var preferred, others []packages.Update
	for _, u := range list.Updates {
		security := s.Updates == SecurityUpdates && u.Security
		if security || s.Updates == AllUpdates {
			preferred = append(preferred, u)
		} else {
			others = append(others, u)
		}
	}
	set, seen := &packages.Set{Platform: list.Platform}, map[string]bool{}
	// Of several versions of a package, the first in this order counts.
	for i, u := range slices.Concat(preferred, fromOrigins, others) {
		id := u.Name + ":" + u.Arch
		if seen[id] {
			continue
		}
		seen[id] = true
		selected := i < len(preferred)+len(fromOrigins)
		held := u.Held || s.Excludes(u.Name)
		failed := blocked != nil && blocked(&u)
		switch {
		case u.Installed == "":
		case !selected:
			c.Unselected = append(c.Unselected, u)
		case held:
			c.Held = append(c.Held, u)
		case failed:
			c.Blocked = append(c.Blocked, u)
		default:
			c.Updates, set.Packages = append(c.Updates, u), append(set.Packages, u.Package)
			continue
		}
		allowed := selected || s.Updates != OriginUpdates
		if allowed && !held && !failed {
			set.Dependencies = append(set.Dependencies, u.Package)
		}
	}
	if len(set.Packages) > 0 {
		slices.SortFunc(set.Packages, packages.Package.Compare)
		slices.SortFunc(set.Dependencies, packages.Package.Compare)
		c.Set = set
	}
	return c
}
