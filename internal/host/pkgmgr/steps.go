package pkgmgr

import "slices"

// Steps divides the installation or the undo of a transaction, so that services are down only briefly and restart once.
//
// Each unit that Stops a service gets a step of its own, after the units that it Follows. All others go together as
// early as they can. interrupted are the units that the package manager has begun, and go first.
func (t Transaction) Steps(undo bool, interrupted []int) (steps []Transaction) {
	if !slices.ContainsFunc(t.Units, func(u Unit) bool { return u.Stops }) {
		return []Transaction{t}
	}
	o := t.order(undo)
	take := func(units []int) {
		if units = o.reach(o.needs, units...); len(units) > 0 {
			steps = append(steps, t.Part(units))
			o.pending = slices.DeleteFunc(o.pending, func(u int) bool { return slices.Contains(units, u) })
		}
	}
	take(interrupted)
	take(o.harmless(o.waits, o.pending))
	for next := o.nextStop(); next >= 0; next = o.nextStop() {
		take(o.harmless(o.needs, o.reach(o.waits, next)))
		take([]int{next})
	}
	take(o.pending)
	return steps
}

// stepOrder has the units that are in no step yet. needs must be in the same or an earlier step, and waits should be.
type stepOrder struct {
	units        []Unit
	pending      []int
	needs, waits map[int][]int
}

func (t Transaction) order(undo bool) *stepOrder {
	o := &stepOrder{units: t.Units, needs: map[int][]int{}, waits: map[int][]int{}}
	for i, u := range t.Units {
		if slices.ContainsFunc(t.Changes, func(c Change) bool { return c.Unit == i }) {
			o.pending = append(o.pending, i)
		}
		for _, need := range u.Needs {
			if undo {
				o.needs[need] = append(o.needs[need], i)
			} else {
				o.needs[i] = append(o.needs[i], need)
			}
		}
	}
	for i, u := range t.Units {
		o.waits[i] = slices.Concat(o.needs[i], u.Follows)
	}
	return o
}

// reach returns the pending ones of some units, and all pending ones that edges lead to from them.
func (o *stepOrder) reach(edges map[int][]int, from ...int) (found []int) {
	for queue := slices.Clone(from); len(queue) > 0; queue = queue[1:] {
		if u := queue[0]; slices.Contains(o.pending, u) && !slices.Contains(found, u) {
			found, queue = append(found, u), append(queue, edges[u]...)
		}
	}
	return found
}

func (o *stepOrder) stops(unit int) bool { return o.units[unit].Stops }

// harmless returns those of some units that lead to no unit which stops a service.
func (o *stepOrder) harmless(edges map[int][]int, units []int) []int {
	return slices.DeleteFunc(slices.Clone(units), func(u int) bool { return slices.ContainsFunc(o.reach(edges, u), o.stops) })
}

// nextStop returns a unit that stops a service, if possible one that waits for no other such unit, or -1.
func (o *stepOrder) nextStop() int {
	next := -1
	for _, u := range slices.Backward(o.pending) {
		if o.stops(u) && (next < 0 || !slices.ContainsFunc(o.reach(o.waits, u)[1:], o.stops)) {
			next = u
		}
	}
	return next
}
