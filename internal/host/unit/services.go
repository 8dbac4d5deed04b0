package unit

import (
	"context"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/base/ordering"
)

// State is what a service is doing.
type State string

// The states of a service.
const (
	Running  State = "running"
	Changing State = "starting" // or stopping, or about to
	Looping  State = "waiting for an automatic restart"
	Stopped  State = "stopped"
	Failed   State = "failed"
)

// Service is the status of one service unit.
type Service struct {
	Name  string
	State State
	// Result is how its last run ended, such as exit-code.
	Result string
	// Restarts counts the automatic restarts. A restart by hand sets it to 0.
	Restarts int
	// Age is the time since it last started or became active. It is very long if it never did.
	Age time.Duration
	// Task is set if it is meant to end: a one-shot, a transient unit, the job of a timer or path
	// unit, the handler of one connection, or a part of a login. Setup marks a one-shot that then stays active.
	Task, Setup bool
	// Resident is set if it is enabled, and no socket or bus starts it on demand.
	Resident bool
	// Left is the time since it last left the active state, or Never.
	Left time.Duration
	// Seen is the moment from which Age and Left count back.
	Seen time.Time
	// ShutDown is set if it is Failed although its main process has run, and has ended as it does when it is told to.
	// PostgreSQL ends so after pg_ctl, because its ExecStop finds nothing to stop.
	ShutDown bool
	// Killed is set if it is Failed through a SIGKILL, and systemd knows of no timeout or lack of memory.
	Killed bool
	// Stopping is set while a stop or restart of it is under way or queued.
	Stopping bool
	// Needs are the services, sockets and targets whose stop stops it too. Wants are the services that its
	// start starts, and After those that it waits for.
	Needs, Wants, After []string
	// Parts are the services that are PartOf it.
	Parts []string
}

// Never is the age of something that has not happened.
const Never time.Duration = math.MaxInt64

// DependsOn reports whether the service's unit says that it uses another one.
func (s Service) DependsOn(name string) bool {
	return slices.Contains(s.Needs, name) || slices.Contains(s.Wants, name) || slices.Contains(s.After, name)
}

// Runs reports whether the service is up.
func (s Service) Runs() bool { return s.State == Running }

const serviceProperties = "Id,LoadState,ActiveState,SubState,Result,Type,RemainAfterExit,Transient,TriggeredBy,UnitFileState,Job,NRestarts," +
	"ActiveEnterTimestampMonotonic,InactiveExitTimestampMonotonic,ExecMainStartTimestampMonotonic,ActiveExitTimestampMonotonic,Requires,Requisite,BindsTo,PartOf,Wants,After,ConsistsOf,ExecMainCode,ExecMainStatus"

// notStopped returns the names of the services whose state is not Stopped.
func (s *Systemd) notStopped(ctx context.Context) (names []string, err error) {
	// Without --all, systemctl leaves out exactly the inactive units that have no job.
	text, err := s.Ask(ctx, "systemctl", "list-units", "--plain", "--no-legend", "--full", "--type=service")
	if err != nil {
		return nil, fmt.Errorf("list services: %w", err)
	}
	for line := range strings.Lines(text) {
		fields := strings.Fields(line) // some versions put a mark before a failed unit
		if i := slices.IndexFunc(fields, func(f string) bool { return strings.HasSuffix(f, ".service") }); i >= 0 {
			names = append(names, fields[i])
		}
	}
	return names, nil
}

// daemons returns the names of the services that are neither Stopped nor a Task. Most services of a host are tasks, and describing
// one is costly: for UnitFileState, systemd searches all its directories, again after each reload.
func (s *Systemd) daemons(ctx context.Context) (names []string, err error) {
	all, err := s.notStopped(ctx)
	if len(all) == 0 {
		return nil, err
	}
	text, err := s.Ask(ctx, "systemctl", append([]string{"show", "--all", "--property=" + taskProperties, "--"}, all...)...)
	if err != nil {
		return nil, fmt.Errorf("list services: %w", err)
	}
	for part := range strings.SplitSeq(text, "\n\n") {
		if u := parse(part); u["Id"] != "" && !isTask(u) {
			names = append(names, u["Id"])
		}
	}
	return names, nil
}

// taskProperties are those that isTask reads.
const taskProperties = "Id,Type,Transient,TriggeredBy"

func isTask(u map[string]string) bool {
	name, triggers := u["Id"], u["TriggeredBy"]
	isJob := u["Type"] == "oneshot" || u["Transient"] == "yes" || strings.Contains(triggers, ".timer") || strings.Contains(triggers, ".path")
	handlesConnection := triggers != "" && strings.Contains(name, "@")
	ofLogin := strings.HasPrefix(name, "user@") || strings.Contains(name, "getty")
	return isJob || handlesConnection || ofLogin
}

// provides reports whether a unit is of a type that services depend on.
func provides(name string) bool {
	return slices.Contains([]string{".service", ".socket", ".target"}, filepath.Ext(name))
}

// Services returns the named services, sockets and targets, or all services that are neither stopped nor tasks.
func (s *Systemd) Services(ctx context.Context, names ...string) ([]Service, error) {
	if len(names) == 0 {
		var err error
		if names, err = s.daemons(ctx); len(names) == 0 {
			return nil, err
		}
	}
	text, err := s.Ask(ctx, "systemctl", append([]string{"show", "--all", "--property=" + serviceProperties, "--"}, names...)...)
	if err != nil {
		return nil, fmt.Errorf("list services: %w", err)
	}
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		return nil, fmt.Errorf("read clock: %w", err)
	}
	seen := time.Now()
	var all []Service
	for part := range strings.SplitSeq(text, "\n\n") {
		if u := parse(part); u["LoadState"] == "loaded" && provides(u["Id"]) {
			service := serviceOf(u, time.Duration(now.Nano()))
			service.Seen = seen
			all = append(all, service)
		}
	}
	ordering.Sort(all, func(a, b Service) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

func serviceOf(u map[string]string, now time.Duration) Service {
	s := Service{Name: u["Id"], Result: u["Result"], Age: Never, Left: Never}
	s.Needs = slices.DeleteFunc(unitsIn(u, "Requires", "Requisite", "BindsTo", "PartOf"), func(name string) bool { return !provides(name) })
	s.Wants, s.After, s.Parts = servicesIn(u, "Wants"), servicesIn(u, "After"), servicesIn(u, "ConsistsOf")
	s.Stopping = u["ActiveState"] == "deactivating" || u["ActiveState"] == "active" && u["Job"] != ""
	if at, _ := strconv.ParseInt(u["ActiveExitTimestampMonotonic"], 10, 64); at > 0 {
		s.Left = now - time.Duration(at)*time.Microsecond
	}
	s.Restarts, _ = strconv.Atoi(u["NRestarts"]) // absent before systemd 235
	for _, event := range []string{"ActiveEnter", "InactiveExit", "ExecMainStart"} {
		if at, _ := strconv.ParseInt(u[event+"TimestampMonotonic"], 10, 64); at > 0 {
			s.Age = min(s.Age, now-time.Duration(at)*time.Microsecond)
		}
	}
	switch active := u["ActiveState"]; {
	case strings.HasPrefix(u["SubState"], "auto-restart"):
		s.State = Looping
	case u["Job"] != "", active == "activating", active == "deactivating":
		s.State = Changing
	case active == "failed":
		s.State = Failed
	case active == "inactive":
		s.State = Stopped
	default:
		s.State = Running
	}
	const exited, killed = "1", "2" // CLD_EXITED and CLD_KILLED
	orderly := slices.Contains([]string{exited + " 0", exited + " 143", killed + " 15"}, u["ExecMainCode"]+" "+u["ExecMainStatus"])
	s.ShutDown = s.State == Failed && s.Result == "exit-code" && orderly && s.Left < s.Age
	s.Killed = s.State == Failed && s.Result == "signal" && u["ExecMainCode"] == killed && u["ExecMainStatus"] == "9"
	s.Setup = u["Type"] == "oneshot" && u["RemainAfterExit"] == "yes" && u["Transient"] != "yes"
	s.Task = isTask(u)
	s.Resident = u["UnitFileState"] == "enabled" && u["TriggeredBy"] == "" && u["Type"] != "dbus"
	return s
}

// unitsIn returns the other units that some properties of a unit list.
func unitsIn(u map[string]string, properties ...string) (names []string) {
	for _, property := range properties {
		for name := range strings.FieldsSeq(u[property]) {
			// systemctl quotes a name that has a backslash.
			if name = strings.ReplaceAll(strings.Trim(name, `"`), `\\`, `\`); name != u["Id"] {
				names = append(names, name)
			}
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(names)))
}

func servicesIn(u map[string]string, properties ...string) []string {
	return slices.DeleteFunc(unitsIn(u, properties...), func(name string) bool { return !strings.HasSuffix(name, ".service") })
}

// Files are the files that a service is made of.
type Files struct {
	// Own are its unit file and the arguments of its commands, such as a script.
	Own []string
	// Programs are the executables of its commands.
	Programs []string
	// PID is its main process, or 0.
	PID int
}

// Files returns the files of a service, also of one that does not run.
func (s *Systemd) Files(ctx context.Context, name string) (f Files, err error) {
	text, err := s.Ask(ctx, "systemctl", "show", "--property=FragmentPath,ExecStartPre,ExecStart,MainPID", "--", name)
	if err != nil {
		return f, fmt.Errorf("query unit %s: %w", name, err)
	}
	for line := range strings.Lines(text) {
		property, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if property == "MainPID" {
			f.PID, _ = strconv.Atoi(value)
			continue
		}
		for word := range strings.FieldsSeq(value) { // { path=/bin/sh ; argv[]=/bin/sh /opt/run ; ... }
			if program, ok := strings.CutPrefix(word, "path="); ok && filepath.IsAbs(program) {
				f.Programs = append(f.Programs, program)
			} else if filepath.IsAbs(word) {
				f.Own = append(f.Own, word)
			}
		}
	}
	return f, nil
}

// Log returns the last lines that a unit, and systemd about it, have logged.
func (s *Systemd) Log(ctx context.Context, name string) (string, error) {
	return s.Ask(ctx, "journalctl", "--quiet", "--no-pager", "--no-hostname", "--lines=20", "--unit="+name)
}
