package alone

import "github.com/afloat-project/afloat/internal/agent/update"

// takeEarlier adds the updates of earlier runs that an installation has taken back, and blocks those at fault.
func (r *runner) takeEarlier() error {
	undone := r.journal().UndoneEarlier()
	if len(undone) == 0 {
		return nil
	}
	for _, e := range undone {
		for _, w := range e.Undo {
			t, err := r.exec.Transaction(w.Of)
			if err != nil {
				r.fail(Incomplete, err.Error())
			}
			for _, c := range t.Part(w.Units).Changes {
				r.run.Undone = append(r.run.Undone, Change{c.Name, c.Arch, c.Source, c.Version, c.Old})
			}
		}
	}
	for _, b := range update.EarlierBlocks(r.journal(), r.Now()) {
		r.putBlock(b)
	}
	return update.WriteBlocks(r.State, r.blocks)
}
