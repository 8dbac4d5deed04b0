// Package transient runs programs as transient systemd units, outside the agent's sandbox, in a
// way that SELinux policies allow.
//
// No file descriptor is passed to systemd. "systemd-run --pipe" would send them over D-Bus, and
// Red Hat's policy does not let the bus touch a service's pipes. The unit instead opens the standard
// streams of the waiting process through /proc.
//
// Every unit starts with env(1). Its type is bin_t, so the unit gets the same domain as the agent's
// own service, and may use its pipes. A script below /etc would otherwise stay in systemd's domain,
// which may not use the network freely.
package transient

import (
	"slices"
	"strings"
)

const (
	// launch tells the unit the process ID of systemd-run, which the shell becomes.
	launch = `exec systemd-run --setenv=AFLOAT_CALLER=$$ "$@"`
	// attach runs in the unit. If systemd-run has already ended, the program does not start.
	// The -h checks look the entries up first: otherwise >> makes SELinux log a denial to create them.
	// The shell stays, because systemd counts death by SIGTERM, SIGHUP or SIGINT as success.
	attach = `fd=/proc/$AFLOAT_CALLER/fd; unset AFLOAT_CALLER; [ -h "$fd/1" ] && [ -h "$fd/2" ] && ` +
		`exec 2>>"$fd/2" >>"$fd/1" <"$fd/0" || exit; trap 'exit 143' TERM HUP INT; (exec "$@"); exit`
)

// Command returns a command line that runs a program as the named unit, with further options of
// systemd-run. The command shares its standard streams and exit code with the program. The streams
// must be pipes or files, not sockets. Killing the command does not stop the unit.
func Command(unit string, options []string, program string, args ...string) []string {
	argv := []string{"/bin/sh", "-c", launch, "afloat", "--quiet", "--collect", "--wait",
		"--unit=" + unit, "--description=afloat runs " + program, "--property=StandardOutput=null"}
	return slices.Concat(argv, options, []string{"--"}, inShell(attach, append([]string{program}, args...)))
}

// inShell returns a unit's command that runs a script with some arguments.
func inShell(script string, args []string) (argv []string) {
	for _, word := range append([]string{"/usr/bin/env", "/bin/sh", "-c", script, "afloat"}, args...) {
		argv = append(argv, strings.ReplaceAll(word, "$", "$$")) // systemd expands variables in arguments
	}
	return argv
}

// Quote returns some words as a shell reads them.
func Quote(words ...string) string {
	quoted := make([]string, len(words))
	for i, word := range words {
		quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(quoted, " ")
}
