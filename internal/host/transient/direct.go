package transient

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/afloat-project/afloat/internal/base/subprocess"
	"github.com/afloat-project/afloat/internal/host/sdbus"
)

// attachDirectly is attach for a unit without systemd-run. Its arguments are the pipes for standard output, standard error
// and the exit status, a ticket, the ticket's text, and the command.
//
// A unit may start after its caller has given up, and has reused those descriptors. The caller closes the ticket first,
// and the unit reads it last, so the right text proves that the unit has opened the right pipes. The script
// writes an empty line before the program starts, and succeeds once it has reported a status.
const attachDirectly = `[ -p "$1" ] && [ -p "$2" ] && [ -p "$3" ] && exec 2>>"$2" >>"$1" 3>>"$3" && ` +
	`[ -f "$4" ] && read -r ticket <"$4" && [ "$ticket" = "$5" ] || exit 1; shift 5; echo >&3; ` +
	`trap 'echo $? >&3; exit 0' EXIT; trap 'exit 143' TERM HUP INT; (exec "$@" 3>&-); exit`

// ErrNotStarted means that Run has started nothing, so that the caller may try Command.
var ErrNotStarted = errors.New("systemd has not taken the unit")

// ExitError is the exit status of a program that has failed.
type ExitError int

// killed is the status of a unit that has reported none.
const killed ExitError = -1

func (e ExitError) Error() string {
	if e == killed {
		return "its unit was killed, or could not start"
	}
	return fmt.Sprint("exit status ", int(e))
}

const (
	// checkEvery is how often Run asks systemd about a unit that has not reported its end.
	checkEvery = 500 * time.Millisecond
	// outputGrace is how long a daemon that the program has left may keep its output open.
	outputGrace = 2 * time.Second
)

// Run is Command without systemd-run: it starts the service's command through systemd's socket, and waits for the unit's end.
// The program has no input. The error is ErrNotStarted, an ExitError, subprocess.ErrOutputLimit or the cause of the context's
// end. After the last two, the unit may still run.
func Run(ctx context.Context, manager sdbus.Manager, s sdbus.Service) (subprocess.Output, error) {
	r := run{manager: manager, unit: s.Name}
	return r.do(ctx, func(streams []string) error {
		s.Command = inShell(attachDirectly, append(streams, s.Command...))
		return manager.Start(ctx, s)
	})
}

// run is one run of a program.
type run struct {
	manager sdbus.Manager
	unit    string
	// keepsUnit, if set, is called after the program's exit, and reports whether the unit goes on.
	keepsUnit func(context.Context) bool
	// began is set if the program has started, and reported once it has an exit status.
	began, reported bool
}

// do calls start with the first arguments of attachDirectly, and waits for the program.
func (r *run) do(ctx context.Context, start func(streams []string) error) (out subprocess.Output, err error) {
	streams, err := openStreams()
	if err == nil {
		defer streams.close()
		err = start(streams.arguments())
	}
	if err != nil {
		return out, fmt.Errorf("%w: %w", ErrNotStarted, err)
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	status, exited := killed, make(chan struct{})
	var reading sync.WaitGroup
	reading.Go(func() { out.Stdout = capture(streams.stdout.read, cancel) })
	reading.Go(func() { out.Stderr = capture(streams.stderr.read, cancel) })
	reading.Go(func() {
		defer close(exited)
		lines := bufio.NewReader(streams.status.read)
		first, _ := lines.ReadString('\n') // the unit may be killed at any time
		line, _ := lines.ReadString('\n')
		r.began = first != ""
		if code, err := strconv.Atoi(strings.TrimSpace(line)); err == nil {
			status = ExitError(code)
		}
	})
	grace := time.Duration(0)
	if r.awaitEnd(ctx, exited) {
		grace = outputGrace
	}
	streams.finish(grace)
	reading.Wait()
	cause := context.Cause(ctx)
	r.reported = status != killed && cause == nil
	switch {
	case cause != nil: // the output may be incomplete
		return out, cause
	case !r.began && r.keepsUnit != nil: // someone has stopped the shared unit
		return out, ErrNotStarted
	case status != 0:
		return out, status
	}
	return out, nil
}

// awaitEnd returns true once the program has ended, and false if the context ends first. systemd stops the processes that a
// program has left, so the unit outlasts its exit.
func (r *run) awaitEnd(ctx context.Context, exited <-chan struct{}) bool {
	for pause := checkEvery; ; pause = min(2*pause, checkEvery) {
		select {
		case <-ctx.Done():
			return false
		case <-exited:
			if r.keepsUnit != nil && r.keepsUnit(ctx) {
				return true
			}
			exited, pause = nil, time.Millisecond
		case <-time.After(pause):
			ended, err := r.manager.Ended(ctx, r.unit)
			finishedUnseen := err != nil && exited == nil // systemd is executed anew after its own update
			if ended || finishedUnseen {
				return true
			}
		}
	}
}

// capture reads a stream to its end, and cancels a program that writes too much.
func capture(r io.Reader, cancel context.CancelCauseFunc) string {
	var text strings.Builder
	n, _ := io.Copy(&text, io.LimitReader(r, subprocess.DefaultLimit+1)) // a deadline ends it
	if n > subprocess.DefaultLimit {
		cancel(fmt.Errorf("killed because %w of %d bytes", subprocess.ErrOutputLimit, subprocess.DefaultLimit))
	}
	return text.String()
}

type pipe struct{ read, write *os.File }

// streams are the files of this process that a unit opens.
type streams struct {
	stdout, stderr, status pipe
	ticket                 *os.File
	ticketText             string
}

func (s *streams) pipes() []*pipe { return []*pipe{&s.stdout, &s.stderr, &s.status} }

func openStreams() (s *streams, err error) {
	s = &streams{ticketText: rand.Text()}
	s.ticket, err = inMemory(s.ticketText + "\n")
	for _, p := range s.pipes() {
		if err == nil {
			p.read, p.write, err = os.Pipe()
		}
	}
	if err != nil {
		s.close()
	}
	return s, err
}

// arguments returns the first arguments of attachDirectly.
func (s *streams) arguments() []string {
	return []string{pathOf(s.stdout.write), pathOf(s.stderr.write), pathOf(s.status.write), pathOf(s.ticket), s.ticketText}
}

// finish lets each read end when the unit's processes have closed the pipe, or after some time.
func (s *streams) finish(grace time.Duration) {
	_ = s.ticket.Close() // none of these files has anything to flush
	for _, p := range s.pipes() {
		_, _ = p.write.Close(), p.read.SetReadDeadline(time.Now().Add(grace))
	}
}

func (s *streams) close() {
	s.finish(0)
	for _, p := range s.pipes() {
		_ = p.read.Close()
	}
}
