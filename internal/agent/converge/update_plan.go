package converge

import (
	"cmp"
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
)

// Plan is what the decisions need to know of a prepared transaction. It is journalled once per order.
type Plan struct {
	// Nonce is that of the order. The executor leaves it empty.
	Nonce string `json:"nonce,omitempty"`
	// Units can be installed and undone separately. Each comes after those that it needs.
	Units []PlanUnit `json:"units,omitempty"`
	// LeftOut are the packages of the set that are in no unit.
	LeftOut []packages.LeftOut `json:"left_out,omitempty"`
	// Misconfigured are the services that must keep running, because they would not start again.
	Misconfigured []Misconfigured `json:"misconfigured,omitempty"`
}

// isFor reports whether the plan is that of the order with the given nonce. p may be nil.
func (p *Plan) isFor(nonce string) bool { return p != nil && p.Nonce == nonce }

// Misconfigured is a service whose configuration on disk fails its test.
type Misconfigured struct {
	Unit   string `json:"unit"`
	Detail string `json:"detail"`
}

func (m Misconfigured) String() string {
	return "the configuration of " + m.Unit + " fails its test: " + m.Detail
}

// PlanUnit is the update of one source package, or of several that need each other.
type PlanUnit struct {
	Packages []packages.Package `json:"packages"`
	// Sources is empty in a transaction that was prepared before protocol 6.
	Sources []string `json:"sources,omitempty"`
	Needs   []int    `json:"needs,omitempty"`
	// Kernel is set if the unit has the kernel that PreparedUpdate.Kernel names.
	Kernel bool `json:"kernel,omitempty"`
	// Serves is set if its scripts may stop or restart a running service.
	Serves bool `json:"serves,omitempty"`
	// Irreversible is set if the host has no copy of a version that the unit replaces, or if Crossing is set.
	Irreversible bool `json:"irreversible,omitempty"`
	// Data is set if it has the server of a data store. Crossing describes the change of its series, if any.
	Data     bool   `json:"data,omitempty"`
	Crossing string `json:"crossing,omitempty"`
}

// NoteData records whether one of a unit's packages is a data store, and whether its update changes the series.
func (u *PlanUnit) NoteData(stores packages.DataStores, name, old, updated string) {
	u.Data = u.Data || stores.Has(name)
	if crossing, crosses := stores.Crossing(name, old, updated); crosses && !u.Irreversible {
		u.Irreversible, u.Crossing = true, crossing.String()
	}
}

// Units is a sorted set of indexes of a plan's units.
type Units []int

func (a Units) has(unit int) bool {
	_, found := slices.BinarySearch(a, unit)
	return found
}

func (a Units) minus(b Units) Units { return slices.DeleteFunc(slices.Clone(a), b.has) }

func (a Units) among(b Units) Units {
	return slices.DeleteFunc(slices.Clone(a), func(unit int) bool { return !b.has(unit) })
}

func (a Units) plus(b Units) Units {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

func (p *Plan) where(match func(PlanUnit) bool) (units Units) {
	for i, u := range p.Units {
		if match(u) {
			units = append(units, i)
		}
	}
	return units
}

func (p *Plan) all() Units    { return p.where(func(PlanUnit) bool { return true }) }
func (p *Plan) kernel() Units { return p.where(func(u PlanUnit) bool { return u.Kernel }) }

// containing returns the units that have one of the named binary packages.
func (p *Plan) containing(names []string) Units {
	return p.where(func(u PlanUnit) bool {
		return slices.ContainsFunc(u.Packages, func(p packages.Package) bool { return slices.Contains(names, p.Name) })
	})
}

// WithDependents returns some units, and all that need them directly or indirectly.
func (p *Plan) WithDependents(units Units) (all Units) {
	for i, u := range p.Units {
		if units.has(i) || slices.ContainsFunc(u.Needs, all.has) || slices.ContainsFunc(u.Needs, units.has) { // an Earlier comes after those that need it
			all = append(all, i)
		}
	}
	return all
}

// Work is one call of the package manager.
type Work struct {
	Of   InstalledSet `json:"of"`
	Undo bool         `json:"undo,omitempty"`
	// Units is the part of the transaction to install or undo, or nil for all of it.
	Units Units `json:"units,omitempty"`
	// Partial is set if an ordered undo leaves other units installed, and Kernel if it takes Of.Kernel away.
	Partial bool `json:"partial,omitempty"`
	Kernel  bool `json:"kernel,omitempty"`
	// Stays are the units that an ordered undo has to leave: irreversible ones, and those that they need.
	Stays Units `json:"stays,omitempty"`
}

// UndoWork returns what an undo order does to one installed set, whose plan is p.
// It returns false if the order leaves the set as it is.
func UndoWork(set InstalledSet, p *Plan, order packages.Order) (Work, bool) {
	installed := p.all().minus(set.Without)
	w := Work{Of: set, Undo: true, Units: installed}
	if order.Only != "" {
		named := p.where(func(u PlanUnit) bool {
			return len(u.Sources) == 0 || slices.ContainsFunc(u.Sources, order.Names)
		})
		w.Units = p.WithDependents(named).among(installed)
	}
	w.Stays = p.withNeeds(p.irreversible().among(installed)).among(w.Units)
	w.Units = w.Units.minus(w.Stays)
	w.Partial = len(w.Units) < len(installed)
	w.Kernel = set.Kernel != "" && (!w.Partial || len(p.kernel().among(w.Units)) > 0)
	return w, len(w.Units) > 0
}

// NoteStays adds the packages that an undo has to leave installed.
func (u *PreparedUpdate) NoteStays(p *Plan, w Work) {
	if len(w.Stays) > 0 {
		u.Stays, u.WhyStays = append(u.Stays, p.PackagesOf(w.Stays)...), cmp.Or(u.WhyStays, p.WhyStay(w.Stays))
	}
}

// Work returns what StepChange has to do, in order. Repeating it is safe.
func (u Update) Work() []Work {
	switch s := u.Search; {
	case u.Redoing:
		return u.redoWork()
	case len(u.Undoes) > 0:
		return u.Undoes
	case s == nil:
		return []Work{{Of: u.Of, Undo: u.Undo}}
	case len(s.unwanted()) > 0:
		return s.workOn(u.Of, s.unwanted(), true)
	case len(s.missing()) > 0:
		return s.workOn(u.Of, s.missing(), false)
	}
	return nil
}
