package transient

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/sdbus"
)

// serve makes a unit read shell commands from a pipe. Its arguments are that pipe, a ticket and the ticket's text, as for attachDirectly.
const serve = `[ -p "$1" ] && exec <"$1" && [ -f "$2" ] && read -r ticket <"$2" && [ "$ticket" = "$3" ] && exec ` + sessionShell

const sessionShell = "/bin/sh -s"

// Session runs one program after another in the same unit. A unit costs systemd more than a short query of the package manager
// takes, because each makes it read all directories of unit files again. The unit ends after Close, or with this process.
type Session struct {
	Manager sdbus.Manager
	// Service is the unit, without a command.
	Service sdbus.Service

	mu sync.Mutex // held while a program runs; guards the rest
	// commands and ticket are set once the unit has been started.
	commands pipe
	ticket   *os.File
	closed   bool
}

// Run is the package's Run. A program that leaves a process ends the unit, unless that KeepsChildren, and so does one without
// an exit status. Run returns ErrNotStarted from then on, and while another program runs.
func (s *Session) Run(ctx context.Context, argv []string) (subprocess.Output, error) {
	if !s.mu.TryLock() {
		return subprocess.Output{}, ErrNotStarted
	}
	defer s.mu.Unlock()
	hasNUL := slices.ContainsFunc(argv, func(arg string) bool { return strings.Contains(arg, "\x00") }) // a shell would drop it
	if s.closed || hasNUL {
		return subprocess.Output{}, ErrNotStarted
	}
	r := run{manager: s.Manager, unit: s.Service.Name, keepsUnit: s.keepsUnit}
	out, err := r.do(ctx, func(streams []string) error { return s.send(ctx, append(streams, argv...)) })
	if !r.reported {
		s.close()
	}
	return out, err
}

// keepsUnit closes the session if its last program has left a process that must end, and reports whether it is still open.
func (s *Session) keepsUnit(ctx context.Context) bool {
	if s.Service.KeepsChildren {
		return true
	}
	const shells = 2 // the one that has reported the exit status may still be there
	commands, err := s.Manager.Commands(ctx, s.Service.Name)
	isOther := func(command string) bool { return command != sessionShell && !isExiting(command) }
	onlyShells := len(commands) <= shells && !slices.ContainsFunc(commands, isOther)
	if err != nil || !onlyShells {
		s.close()
	}
	return !s.closed
}

// isExiting reports whether systemd's text for a process is that of a shell which has lost its command line.
func isExiting(command string) bool { return command == "" || strings.Trim(command, `"`) == "[sh]" }

// send has the unit run attachDirectly with some arguments.
func (s *Session) send(ctx context.Context, args []string) error {
	if s.ticket == nil {
		if err := s.start(ctx); err != nil {
			return err
		}
	}
	// The trap lets a stop of the unit wait for the program. The shell runs no part of a command that is cut short.
	command := fmt.Sprintf("trap 'exit 143' TERM HUP INT; (set -- %s; %s) </dev/null || exit; trap - TERM HUP INT\n", Quote(args...), attachDirectly)
	go func(to io.Writer) { _, _ = io.WriteString(to, command) }(s.commands.write) // close ends it if the unit does not read
	return nil
}

func (s *Session) start(ctx context.Context) (err error) {
	if s.ticket, err = inMemory(s.Service.Name + "\n"); err != nil {
		return err
	}
	if s.commands.read, s.commands.write, err = os.Pipe(); err != nil {
		return err
	}
	unit := s.Service
	unit.Command = inShell(serve, []string{pathOf(s.commands.read), pathOf(s.ticket), unit.Name})
	return s.Manager.Start(ctx, unit)
}

// Close ends the unit. It waits for a program that runs.
func (s *Session) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.close()
}

// Closed reports whether the session takes no more programs. It waits for a program that runs.
func (s *Session) Closed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

func (s *Session) close() {
	s.closed = true
	_ = s.ticket.Close() // none of these files has anything to flush
	_, _ = s.commands.write.Close(), s.commands.read.Close()
}
