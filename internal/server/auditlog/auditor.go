package auditlog

import (
	"context"
	"errors"
	"fmt"

	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/refusal"
	"github.com/afloat-project/afloat/internal/server/store"
)

// Auditor lets no change happen without its record.
type Auditor struct {
	Recorder *Recorder
	Failures *store.Failures
	// Hold returns why the store takes no writes, or "".
	Hold func() string
}

// Act makes a change with fn, and records its outcome, also if that is a refusal.
// A change that cannot be recorded is refused before it is made.
func (a Auditor) Act(ctx context.Context, who audit.Actor, what, target string, fn func() (reason string, err error)) error {
	if hold := a.Hold(); hold != "" {
		return refusal.Unrecordable(what, hold)
	}
	intent, err := a.Recorder.Begin(who, what, target)
	a.Failures.Note("pending audit records", err)
	if err != nil {
		return refusal.Unrecordable(what, err.Error())
	}
	reason, err := fn()
	outcome := audit.Done
	if err != nil {
		reason, outcome = err.Error(), audit.Failed
		if _, ok := errors.AsType[*problem.RefusedError](err); ok {
			outcome = audit.Refused
		}
	}
	if auditErr := intent.Finish(ctx, outcome, reason); auditErr != nil && err == nil {
		return fmt.Errorf("%s has taken effect, but the audit log gets its record only when the store works again: %w", what, auditErr)
	}
	return err
}
