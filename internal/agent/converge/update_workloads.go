package converge

import (
	"slices"

	"github.com/afloat-project/afloat/internal/model/signals"
)

// FailedWorkloads are the containers and guests that have failed in the trials of an update.
type FailedWorkloads struct {
	// Last have failed when they were last read.
	Last []signals.Subject `json:"last,omitempty"`
	// Witness is the first that has failed. A running container shows nothing of the programs that start one,
	// so each later trial with a suspect restarts it, as it does a failed service.
	Witness signals.Subject `json:"witness,omitzero"`
}

// after returns what has failed, given the readings of a result of the health checks.
func (f FailedWorkloads) after(readings signals.Readings) FailedWorkloads {
	f.Last = slices.DeleteFunc(slices.Clone(f.Last), readings.Has)
	for _, r := range readings {
		if r.Kind == signals.Workloads && (r.State == signals.Fails || r.State == signals.NotReady) {
			f.Last = append(f.Last, r.Subject)
		}
	}
	if f.Witness == (signals.Subject{}) && len(f.Last) > 0 {
		f.Witness = f.Last[0]
	}
	return f
}

// WorkloadsOnTrial returns signals.Query.Failed and Witness. u may be nil.
func (u *Update) WorkloadsOnTrial() (failed []signals.Subject, witness signals.Subject) {
	if !u.Active() {
		return nil, witness
	}
	if u.narrowsDown() {
		witness = u.FailedWorkloads.Witness
	}
	return u.FailedWorkloads.Last, witness
}
