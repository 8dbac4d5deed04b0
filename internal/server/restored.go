package server

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/audit"
)

// loadRestored notices that the state directory comes from a backup.
func (o *owner) loadRestored(ctx context.Context) (err error) {
	if o.restored, err = o.server.dir.Restored(); err != nil || o.restored.IsZero() {
		return err
	}
	return o.server.recorder.Record(ctx, audit.Entry{Who: audit.ServerActor(), What: "server.restore", Outcome: audit.Done, Key: "restore/" + o.restored.Format(time.RFC3339Nano),
		Reason: "the state was restored from a backup at " + humanize.Time(o.restored) + "; its stored policies are suspended"})
}

// suspendRestored returns the record that suspends the next policy of a restored state, or an empty
// one. The policy may have been changed or deleted after the backup, so it must not run unseen.
func (o *owner) suspendRestored(now time.Time) state.Record {
	if o.restored.IsZero() {
		return state.Record{}
	}
	for _, name := range slices.Sorted(maps.Keys(o.state.Standing)) {
		// In a cluster, another server may have led since the restore, and operators may have used the policy.
		if p := o.state.Standing[name]; p.Suspended == "" && p.Handled.Before(o.restored) {
			rec := o.state.NextRecord(now)
			rec.Command = &state.Command{Verb: state.Policy, Standing: &state.PolicyChange{Name: name, Kind: state.PolicySuspend, At: o.server.clock.Wall().UTC(),
				Reason: "by the restore of a backup: check the policy, then resume it"}}
			return rec
		}
	}
	o.restored = time.Time{}
	if err := o.server.dir.ClearRestored(); err != nil {
		o.log.Warn("cannot remove the mark of the restore from the state directory", "err", err)
	}
	return state.Record{}
}
