package api

import (
	"cmp"
	"context"
	"time"
)

// WatchOptions configures [Client.WatchRollout]. The zero value waits silently.
type WatchOptions struct {
	// OnUpdate is called with each response, including the last. The first lists all hosts in
	// Members, and later ones list the hosts that changed. After a restart of the server, a host
	// may be listed again without a change.
	OnUpdate func(RolloutDetail)
	// OnRetry is called with the error of each failed request that will be retried.
	OnRetry func(error)
	// Interval is the time between requests. The default is 250 ms.
	Interval time.Duration
	// RetryFor is how long to retry after the last successful request, for example while the
	// server restarts. The default is 2 minutes.
	RetryFor time.Duration
}

// WatchRollout polls a rollout, given by ID or name, until it ends, and returns its final state.
// A rollout that ends badly is not an error: check [Rollout.Good]. A rollout that is paused, or held
// before its last wave is over, has not ended.
//
// If the first request fails, WatchRollout returns at once. On any error it also returns the last
// state that it saw. Canceling the context does not affect the rollout.
func (c *Client) WatchRollout(ctx context.Context, id string, opts WatchOptions) (Rollout, error) {
	var last RolloutDetail
	var lastSuccess time.Time
	for {
		detail, err := c.RolloutChanges(ctx, id, last.Cursor)
		switch {
		case err == nil:
			// Continue by ID, because a later rollout can make the name ambiguous.
			last, id, lastSuccess = detail, detail.ID, time.Now()
			if opts.OnUpdate != nil {
				opts.OnUpdate(detail)
			}
			if detail.Ended {
				return detail.Rollout, nil
			}
		case ctx.Err() != nil:
			return last.Rollout, context.Cause(ctx)
		case lastSuccess.IsZero() || time.Since(lastSuccess) > cmp.Or(opts.RetryFor, 2*time.Minute):
			return last.Rollout, err
		case opts.OnRetry != nil:
			opts.OnRetry(err)
		}
		if err := sleep(ctx, cmp.Or(opts.Interval, 250*time.Millisecond)); err != nil {
			return last.Rollout, err
		}
	}
}
