package transient

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"golang.org/x/sys/unix"
)

// Environment hands variables that may hold secrets to a program in another unit. Every user can
// read a unit's command line and its Environment property, so the variables go through a file in
// this process's memory, which only root can open.
type Environment struct{ file *os.File }

var assignment = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*=`)

// NewEnvironment stores variables of the form NAME=VALUE. It omits names that a shell cannot set.
func NewEnvironment(variables []string) (*Environment, error) {
	var script strings.Builder
	for _, variable := range variables {
		if assignment.MatchString(variable) {
			// With "command", a variable that the shell keeps read-only does not end it.
			script.WriteString("command export '" + strings.ReplaceAll(variable, "'", `'\''`) + "' 2>/dev/null\n")
		}
	}
	fd, err := unix.MemfdCreate("afloat-environment", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("store a program's environment: %w", err)
	}
	file := os.NewFile(uintptr(fd), "environment")
	if _, err := file.WriteString(script.String()); err != nil {
		return nil, fmt.Errorf("store a program's environment: %w", errors.Join(err, file.Close()))
	}
	return &Environment{file}, nil
}

// Command returns a command line that runs argv with the variables. It must be started before Close.
func (e *Environment) Command(argv ...string) []string {
	path := fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), e.file.Fd())
	return append([]string{"/bin/sh", "-c", `. "$1"; shift; exec "$@"`, "afloat", path}, argv...)
}

// Close discards the variables.
func (e *Environment) Close() {
	_ = e.file.Close() // a file in memory has nothing to flush
}
