package sim

import "testing"

// TestRareSchedules plays the seeds of the long soak that reach rules which the short one does not.
func TestRareSchedules(t *testing.T) {
	for name, seed := range map[string]uint64{
		"a restart between an oops and its panic": 36639,
	} {
		t.Run(name, func(t *testing.T) { playSoak(t, seed, false) })
	}
}
