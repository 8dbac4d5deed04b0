package replace

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// stage is what is being done about a replacement.
type stage string

const (
	making    stage = ""          // the provider makes the new machine, and that joins
	shifting  stage = "shifting"  // the work goes over to it
	leaving   stage = "leaving"   // the old one leaves rotation
	following stage = "following" // the new one takes its place in the fleet
	retiring  stage = "retiring"  // the old one is taken away
	undoing   stage = "undoing"   // the work goes back, and the new one is taken away
	undone    stage = "undone"
	over      stage = "over"
)

// job is one replacement, as far as it is kept.
type job struct {
	Request
	Stage   stage        `json:"stage,omitempty"`
	Machine Machine      `json:"machine,omitzero"`
	Heir    fleet.HostID `json:"heir,omitempty"`
	// Weights are those that the old machine had before the shift, by the places in HAProxy.
	Weights []int `json:"weights,omitempty"`
	// Failed is why the host is not replaced.
	Failed string `json:"failed,omitempty"`

	// What follows is of this life of the process.
	share    float64 // that the new machine has
	since    time.Time
	from, at counts // when the shift, and when the step began
	idle     time.Time
}

type counts struct{ fresh, old Count }

func (r *Replacer) save(ctx context.Context, j *job) error {
	data, err := json.Marshal(j)
	if err == nil {
		err = r.Lease.KeepJob(ctx, j.ID, data)
	}
	if err != nil {
		return fmt.Errorf("save the replacement's progress: %w", err)
	}
	return nil
}

func (r *Replacer) forget(ctx context.Context, j *job) error {
	j.Stage = over
	if err := r.Lease.EndJob(ctx, j.ID); err != nil {
		return fmt.Errorf("delete a finished replacement: %w", err)
	}
	return nil
}

// begun takes over the replacements that are not ended, without those that cannot be read.
func (r *Replacer) begun(ctx context.Context) (map[string]*job, error) {
	kept, err := r.Lease.TakeJobs(ctx)
	if err != nil {
		return nil, err
	}
	out := map[string]*job{}
	for id, data := range kept {
		j := &job{}
		if err := json.Unmarshal(data, j); err != nil || j.ID != id {
			r.Log.Error("cannot read an unfinished replacement; check for machines that the provider created for it", "request", id, "err", err)
			continue
		}
		out[id] = j
	}
	return out, nil
}
