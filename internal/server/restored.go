package server

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/wait"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// SuspendedByRestore is stored with each policy that a restore suspends, and identifies it. It must not change.
const SuspendedByRestore = "by the restore of a backup: check the policy, then resume it"

// AwaitRestore waits until the first start after a restore has suspended all policies.
func (s *Server) AwaitRestore(ctx context.Context) (err error) {
	for err == nil && s.restoring.Load() {
		err = wait.Sleep(ctx, 20*time.Millisecond)
	}
	return err
}

// loadRestored notices that the state directory comes from a backup.
func (o *owner) loadRestored(ctx context.Context) error {
	mark, err := o.server.dir.Restored()
	if err == nil {
		err = o.server.LoadRestoreHistory(ctx, mark)
	}
	if o.restored = mark.At; err != nil || o.restored.IsZero() {
		return err
	}
	why := "the state was restored from a backup at " + humanize.Time(o.restored.UTC())
	if !mark.NoSuspend {
		why += "; its stored policies are suspended, and its running rollouts are paused"
	}
	err = o.server.recorder.Record(ctx, audit.Entry{Who: audit.ServerActor(), What: "server.restore", Outcome: audit.Done, Key: "restore/" + o.restored.Format(time.RFC3339Nano), Reason: why})
	if err == nil && mark.RevokeCredentials {
		err = o.server.RevokeCredentials(ctx, mark.At)
	}
	o.server.restoring.Store(err == nil)
	if err == nil && mark.NoSuspend {
		o.endRestore()
	}
	return err
}

// suspendRestored returns the record that pauses the next running rollout or suspends the next policy of a
// restored state, or an empty one. Either may have been ended after the backup, so it must not run unseen.
func (o *owner) suspendRestored(now time.Time) state.Record {
	if o.restored.IsZero() {
		return state.Record{}
	}
	for _, r := range o.state.Rollouts() {
		if r.Phase == rollout.PhaseRunning && o.server.clock.Shown(r.Since).Before(o.restored) {
			rec := o.state.NextRecord(now)
			rec.Command = &state.Command{Verb: state.Pause, Rollout: r.ID, By: "the restore of a backup", Reason: "check the rollout, then resume it"}
			return rec
		}
	}
	for _, name := range slices.Sorted(maps.Keys(o.state.Standing)) {
		// In a cluster, another server may have led since the restore, and operators may have used the policy.
		if p := o.state.Standing[name]; p.Suspended == "" && p.Handled.Before(o.restored) {
			rec := o.state.NextRecord(now)
			rec.Command = &state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: name, Kind: state.PolicySuspend, At: o.server.clock.Wall().UTC(),
				Reason: SuspendedByRestore}}
			return rec
		}
	}
	o.endRestore()
	return state.Record{}
}

func (o *owner) endRestore() {
	o.restored = time.Time{}
	o.server.restoring.Store(false)
	if err := o.server.dir.ClearRestored(); err != nil {
		o.log.Warn("cannot remove the mark of the restore from the state directory", "err", err)
	}
}
