package demo

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/wait"
)

// watch shows a rollout until it ends. A hold is an error, because the demo has no operator to resume it.
func (s *shell) watch(ctx context.Context, server *api.Client, id string) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var polling sync.WaitGroup
	defer polling.Wait()
	defer cancel(nil)
	polling.Go(func() {
		for range wait.Poll(ctx, time.Second) {
			// "rollout watch" reports a server that does not answer.
			if r, err := server.Rollout(ctx, id); err == nil && r.State == api.RolloutHeld {
				cancel(fmt.Errorf("the demo failed: rollout %s is held: %s", id, r.Reason))
			}
		}
	})
	_, err := s.exec(ctx, "rollout", "watch", id)
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}
