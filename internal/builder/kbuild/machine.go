package kbuild

import (
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// exhausted matches the message of a compiler that ran out of memory or disk space. Quoted source
// lines are indented, so they do not match.
var exhausted = lazy.Regexp(`(?m)^(\S.*(: Killed|: out of memory|No space left on device|Disk quota exceeded|Cannot allocate memory).*|Killed)$`)

// compileError returns the error for a compiler that failed: a *CompileError, unless the machine
// is the cause. Callers leave out the patch that a CompileError blames.
func compileError(source string, patched bool, output string, err error) error {
	killed := false
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		status, _ := exit.Sys().(syscall.WaitStatus)
		killed = status.Signaled() && status.Signal() == syscall.SIGKILL
	}
	if cause := exhausted().FindString(output); killed || cause != "" {
		return fmt.Errorf("compile %s: the machine may be out of memory or disk space: %s", source, strings.TrimSuffix(err.Error()+": "+cause, ": "))
	}
	return &CompileError{Source: source, Patched: patched, Output: output, Err: err}
}
