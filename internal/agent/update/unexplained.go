package update

import "slices"

// Excusing returns the downs with some services as foreign stops of the present moment, whatever their state.
// Their symptoms are then no evidence against the change, and nothing starts them.
func (d Downs) Excusing(services []string) Downs {
	excused := func(name string) bool { return slices.Contains(services, name) }
	d.Failed = slices.DeleteFunc(slices.Clone(d.Failed), func(t *Trouble) bool { return excused(t.Service) })
	d.Followed = slices.DeleteFunc(slices.Clone(d.Followed), excused)
	d.Foreign = slices.DeleteFunc(slices.Clone(d.Foreign), func(s Stop) bool { return excused(s.Unit) })
	for _, name := range services {
		d.Foreign = append(d.Foreign, Stop{Unit: name})
	}
	return d
}
