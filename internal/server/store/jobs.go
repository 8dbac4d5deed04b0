package store

import (
	"context"
	"fmt"

	"github.com/nats-io/nats.go/jetstream"
)

const jobsBucket = "AFLOAT_JOBS"

// job is how far some work outside the fleet is, and who has it.
type job struct {
	ID    string `json:"id"`
	Epoch uint64 `json:"epoch"`
	Data  []byte `json:"data"`
}

// TakeJobs returns the work that leaders have begun and not ended. None of them can note
// anything of it afterwards.
func (l *Lease) TakeJobs(ctx context.Context) (map[string][]byte, error) {
	all, err := list[job](ctx, l.store.jobs)
	if err != nil {
		return nil, err
	}
	out := map[string][]byte{}
	for _, j := range all {
		err := change(ctx, l.store.jobs, j.ID, func(now job, found bool) (job, error) {
			if !found {
				return now, ErrConflict
			}
			out[j.ID], now.Epoch = now.Data, l.Epoch()
			return now, l.Check(ctx)
		})
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// KeepJob notes how far some work is. A deposed leader gets ErrConflict.
func (l *Lease) KeepJob(ctx context.Context, id string, data []byte) error {
	return change(ctx, l.store.jobs, id, func(job, bool) (job, error) { return job{id, l.Epoch(), data}, l.Check(ctx) })
}

// EndJob forgets work that is over, and leaves no marker behind.
func (l *Lease) EndJob(ctx context.Context, id string) error {
	if err := l.Check(ctx); err != nil {
		return err
	}
	stream, err := l.store.js.Stream(ctx, "KV_"+jobsBucket)
	if err != nil {
		return fmt.Errorf("end job %s: %w", id, err)
	}
	return stream.Purge(ctx, jetstream.WithPurgeSubject("$KV."+jobsBucket+"."+id))
}
