// Package problem has the two kinds of error that users act on: an error with a hint,
// and a refused request.
package problem

import "fmt"

// HintError is an error with the next step for the user. The outermost hint is the one shown.
type HintError struct {
	error
	Hint string
}

func (e *HintError) Unwrap() error { return e.error }

// WithHint returns err with a hint that is printed below it.
func WithHint(err error, format string, args ...any) error {
	return &HintError{err, fmt.Sprintf(format, args...)}
}

// RefusedError is a request that was understood and turned down: the caller's
// to fix, never the server's. Hint says how, "" for nothing to say.
type RefusedError struct {
	Reason string
	Hint   string
	// Partial is set if a part of the request was carried out. Reason says which.
	Partial bool
	// NotFound is set if the request names a host or rollout that does not exist.
	NotFound bool
}

func (e *RefusedError) Error() string { return e.Reason }

// Refuse returns a *RefusedError without a hint.
func Refuse(format string, args ...any) error {
	return &RefusedError{Reason: fmt.Sprintf(format, args...)}
}
