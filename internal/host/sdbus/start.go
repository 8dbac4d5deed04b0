package sdbus

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

// Service is a transient service. systemd forgets it when it ends, even with an error.
type Service struct {
	Name, Description string
	// Command starts with an absolute path. systemd expands variables in it.
	Command     []string
	Environment []string
	// StopLimit is TimeoutStopSec, and RunLimit is RuntimeMaxSec. Zero keeps systemd's default.
	StopLimit, RunLimit time.Duration
	// KeepsChildren ends the unit with its main process, and leaves the others running.
	KeepsChildren bool
	// Writable, if set, makes all other directories read-only. A missing one is ignored.
	Writable []string
}

// encode appends the arguments of StartTransientUnit.
func (s Service) encode(e *encoder) {
	e.text(s.Name)
	e.text("fail")
	e.array(alignStruct, func() { s.encodeProperties(e) })
	e.array(alignStruct, func() {}) // no other units
}

func (s Service) encodeProperties(e *encoder) {
	property := func(name, signature string) *encoder {
		e.align(alignStruct)
		e.text(name)
		e.signature(signature)
		return e
	}
	property("Description", "s").text(s.Description)
	property("CollectMode", "s").text("inactive-or-failed")
	property("StandardOutput", "s").text("null")
	property("Environment", "as").texts(s.Environment)
	property("ExecStart", "a(sasb)").array(alignStruct, func() {
		const failureCounts = 0
		e.text(s.Command[0])
		e.texts(s.Command)
		e.uint32(failureCounts)
	})
	if s.StopLimit > 0 {
		property("TimeoutStopUSec", "t").uint64(uint64(s.StopLimit.Microseconds()))
	}
	if s.RunLimit > 0 {
		property("RuntimeMaxUSec", "t").uint64(uint64(s.RunLimit.Microseconds()))
	}
	if s.KeepsChildren {
		property("KillMode", "s").text("process")
	}
	if s.Writable != nil {
		property("ProtectSystem", "s").text("strict")
		property("ProtectHome", "s").text("read-only")
		property("ReadWritePaths", "as").texts(s.optionalPaths())
	}
}

func (s Service) optionalPaths() (paths []string) {
	for _, dir := range s.Writable {
		paths = append(paths, "-"+dir)
	}
	return paths
}

// Options returns the options of systemd-run for the service's environment, limits and protections.
func (s Service) Options() (options []string) {
	for _, variable := range s.Environment {
		options = append(options, "--setenv="+variable)
	}
	if s.StopLimit > 0 {
		options = append(options, fmt.Sprintf("--property=TimeoutStopSec=%.0f", s.StopLimit.Seconds()))
	}
	if s.RunLimit > 0 {
		options = append(options, fmt.Sprintf("--property=RuntimeMaxSec=%.0f", s.RunLimit.Seconds()))
	}
	if s.KeepsChildren {
		options = append(options, "--property=KillMode=process")
	}
	if s.Writable != nil {
		options = append(options, "--property=ProtectSystem=strict", "--property=ProtectHome=read-only")
	}
	for _, path := range s.optionalPaths() {
		options = append(options, "--property=ReadWritePaths="+path)
	}
	return append(options, "--description="+s.Description)
}

// Start queues the start of a service. After an error, the service never runs. If systemd's reply is lost, Start
// returns nil, because the service may run: Ended tells.
func (m Manager) Start(ctx context.Context, s Service) error {
	err := m.request(ctx, func(c *conn) error {
		_, err := c.callManager("StartTransientUnit", "ssa(sv)a(sa(sv))", s.encode)
		return err
	})
	if errors.Is(err, errNoReply) {
		return nil
	}
	return err
}

// Ended reports whether a unit neither runs nor waits for its start.
func (m Manager) Ended(ctx context.Context, name string) (bool, error) {
	var units []listed
	err := m.request(ctx, func(c *conn) (err error) {
		units, err = c.list(nil, []string{name})
		return err
	})
	inUse := func(u listed) bool {
		hasJob, isDown := u.Job != 0, u.Active == "inactive" || u.Active == "failed"
		return hasJob || !isDown
	}
	return err == nil && !slices.ContainsFunc(units, inUse), err
}

// Commands returns the command lines of a unit's processes.
func (m Manager) Commands(ctx context.Context, name string) (commands []string, err error) {
	var r reply
	err = m.request(ctx, func(c *conn) (err error) {
		r, err = c.callManager("GetUnitProcesses", "s", func(e *encoder) { e.text(name) })
		return err
	})
	if err != nil {
		return nil, err
	}
	d := r.values("a(sus)")
	d.array(alignStruct, func() {
		_, _, command := d.text(), d.uint32(), d.text()
		commands = append(commands, command)
	})
	return commands, d.err
}
