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
// this process's memory, which only root can open. Root's shell loads them, so those of another user need a Job.
type Environment struct{ file *os.File }

var assignment = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*=`)

// NewEnvironment stores variables of the form NAME=VALUE. It omits names that a shell cannot set.
func NewEnvironment(variables []string) (*Environment, error) {
	var script strings.Builder
	for _, variable := range variables {
		if assignment.MatchString(variable) {
			// With "command", a variable that the shell keeps read-only does not end it.
			script.WriteString("command export " + Quote(variable) + " 2>/dev/null\n")
		}
	}
	file, err := inMemory(script.String())
	if err != nil {
		return nil, fmt.Errorf("store a program's environment: %w", err)
	}
	return &Environment{file}, nil
}

// inMemory returns a private file with some text.
func inMemory(text string) (*os.File, error) {
	fd, err := unix.MemfdCreate("afloat", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), "memory")
	_, err = file.WriteString(text)
	if err = errors.Join(err, file.Chmod(0o600)); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// pathOf returns the name by which another process opens a file of this one.
func pathOf(file *os.File) string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), file.Fd()) }

// Command returns a command line that runs argv with the variables. It must be started before Close.
func (e *Environment) Command(argv ...string) []string {
	return append([]string{"/bin/sh", "-c", `. "$1"; shift; exec "$@"`, "afloat", pathOf(e.file)}, argv...)
}

// Close discards the variables.
func (e *Environment) Close() {
	_ = e.file.Close() // a file in memory has nothing to flush
}
