// Package refusal makes the errors of requests that the server has understood and turned down.
package refusal

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/plan"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

// NotFound refuses a name of some kind that nothing has.
func NotFound(hint, kind, name string) error {
	return &problem.RefusedError{Code: reason.NotFound, Reason: fmt.Sprintf("%s %q not found", kind, name), Hint: hint, NotFound: true}
}

// New leaves NotFound unset whatever the code, because that field selects the HTTP status.
func New(code reason.Code, hint, format string, args ...any) error {
	return &problem.RefusedError{Code: code, Reason: fmt.Sprintf(format, args...), Hint: hint}
}

// From marks what is the caller's to fix.
func From(err error) error {
	if refused, ok := errors.AsType[*command.RefusedError](err); ok {
		return New(refused.Code, cmp.Or(refused.Hint, refused.Subject.NextStep()), "%s", refused.Error())
	}
	if bad, ok := errors.AsType[*policy.Error](err); ok {
		return New(reason.InvalidPolicy, "", "cannot start rollout: %s", bad.Error())
	}
	return err
}

// Response returns nil unless an error is a refusal.
func Response(err error) *api.ErrorResponse {
	if e, ok := errors.AsType[*problem.RefusedError](From(err)); ok {
		return &api.ErrorResponse{Code: string(e.Code), Error: e.Reason, Hint: e.Hint, Partial: e.Partial}
	}
	return nil
}

// Unrecordable is the refusal of a change whose audit record could not be written.
func Unrecordable(what, cause string) error {
	return New(reason.ServerHeld, `free some space on the server's disk; the server then recovers by itself, and "afloat stop --all" works meanwhile`,
		"%s is refused, because it cannot be recorded: %s", what, cause)
}

// IfStopped refuses to start a rollout during an emergency stop. stop may be nil.
func IfStopped(stop *plan.Stop) error {
	if stop != nil {
		return New(reason.FleetStopped, `run "afloat resume --all" to lift the emergency stop`, "cannot start rollout: %s", stop)
	}
	return nil
}
