package main

import (
	"context"
	"errors"
	"os/exec"
)

// runProgram runs a command that was made with the context. Only TestMain replaces it.
var runProgram = func(_ context.Context, cmd *exec.Cmd) error { return cmd.Run() }

// exitError is the failure of a program that has run.
type exitError interface {
	error
	ExitCode() int
}

// exitCode returns the exit code for a result of runProgram, or -1 if the program has none.
func exitCode(err error) int {
	if err == nil {
		return 0
	}
	if exit, ok := errors.AsType[exitError](err); ok {
		return exit.ExitCode()
	}
	return -1
}
