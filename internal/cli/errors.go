// Package cmdutil holds what afloat's commands share: output, errors and exit codes, shell
// completion and the connection to the server.
package cli

import (
	"errors"
	"fmt"
	"io"
)

// Version is what `afloat --version` prints; the Makefile sets it at link time.
var Version = "dev"

// Exit codes that several commands share.
const (
	exitRefused = 2 // a change cannot be live patched, or a check fails
	needsYou    = 2 // something waits for a person
	exitShort   = 3 // a rollout ended without some of its hosts
)

// exitError carries an exit code other than 1 to Main.
type exitError struct {
	code int
	err  error
}

func (e *exitError) Error() string { return e.err.Error() }
func (e *exitError) Unwrap() error { return e.err }

// withExitCode returns err with the exit code that it causes.
func withExitCode(code int, err error) error { return &exitError{code, err} }

// hintError adds what the person can do next.
type hintError struct {
	err  error
	hint string
}

func (e *hintError) Error() string { return e.err.Error() }
func (e *hintError) Unwrap() error { return e.err }

// withHint returns err with a hint that is printed below it.
func withHint(err error, format string, args ...any) error {
	return &hintError{err: err, hint: fmt.Sprintf(format, args...)}
}

// report prints an error, and below it what the person can do next.
func report(stderr io.Writer, err error) {
	fmt.Fprintf(stderr, "afloat: %v\n", err)
	if h, ok := errors.AsType[*hintError](err); ok {
		fmt.Fprintf(stderr, "hint: %s\n", h.hint)
	}
}

// exitCode is the exit code that an error asks for.
func exitCode(err error) int {
	if e, ok := errors.AsType[*exitError](err); ok {
		return e.code
	}
	return 1
}
