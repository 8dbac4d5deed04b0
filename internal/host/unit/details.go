package unit

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/afloat-project/afloat/internal/host/boot"
)

// Details is what systemd knows of how a unit is meant to run.
type Details struct {
	Name string
	// Names are its aliases, and PartOf the services whose restart includes it.
	Names, PartOf []string
	// Dependents are the services and targets that systemd restarts together with it.
	Dependents []string
	// File is its unit file, and Program what ExecStart runs. Where is the mount point of a mount.
	File, Program, Where string
	MainPID              int
	// User is the account under which systemd starts it, or "" for root.
	User string
	// Invocation identifies the current run, and Age is the time since it or its main process began.
	Invocation string
	Age        time.Duration
	// Active is set while it runs, and Gone if it has no unit file any more.
	Active, Gone bool
	// Enabled is set if a boot starts it, and OnDemand if a socket, a path or the bus does.
	Enabled, OnDemand bool
	// Job is set if it is meant to end: a one-shot, a transient unit, or the handler of a timer or of one connection.
	Job bool
	// Refuses is set if systemd would refuse to restart it.
	Refuses bool
	// Unstarted is set if it has not run in this boot, and Skipped if that is because one of its conditions fails.
	Unstarted, Skipped bool
	// WantedBy are the units whose start starts it.
	WantedBy []string
}

const detailProperties = "Id,Names,LoadState,ActiveState,Type,Transient,TriggeredBy,UnitFileState,WantedBy,StopWhenUnneeded,RefuseManualStart,RefuseManualStop," +
	"PartOf,RequiredBy,BoundBy,ConsistsOf,FragmentPath,ExecStart,Where,User,MainPID,InvocationID,InactiveExitTimestampMonotonic,ExecMainStartTimestampMonotonic," +
	"ConditionResult,ConditionTimestampMonotonic"

// Describe returns the details of some units, with one call of systemctl.
func Describe(ctx context.Context, ask boot.Runner, names []string) (all []Details, err error) {
	if len(names) == 0 {
		return nil, nil
	}
	text, err := ask(ctx, "systemctl", append([]string{"show", "--property=" + detailProperties, "--"}, names...)...)
	if err != nil {
		return nil, fmt.Errorf("describe units: %w", err)
	}
	var now unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &now); err != nil {
		return nil, fmt.Errorf("read clock: %w", err)
	}
	for part := range strings.SplitSeq(text, "\n\n") {
		if u := parse(part); u["Id"] != "" {
			all = append(all, detailsOf(u, time.Duration(now.Nano())))
		}
	}
	return all, nil
}

// IsTarget reports whether a unit is a target, which only passes restarts on.
func IsTarget(name string) bool { return strings.HasSuffix(name, ".target") }

func detailsOf(u map[string]string, now time.Duration) Details {
	dependents := slices.DeleteFunc(unitsIn(u, "RequiredBy", "BoundBy", "ConsistsOf"), func(name string) bool {
		return !strings.HasSuffix(name, ".service") && !IsTarget(name)
	})
	d := Details{Name: u["Id"], Names: servicesIn(u, "Names"), PartOf: servicesIn(u, "PartOf"), Dependents: dependents,
		File: u["FragmentPath"], Where: u["Where"], User: u["User"], Invocation: u["InvocationID"], Active: u["ActiveState"] == "active", Gone: u["LoadState"] == "not-found"}
	d.MainPID, _ = strconv.Atoi(u["MainPID"]) // only services have one
	if _, command, found := strings.Cut(u["ExecStart"], "path="); found {
		d.Program, _, _ = strings.Cut(command, " ;")
	}
	var began int64
	for _, event := range []string{"InactiveExit", "ExecMainStart"} {
		at, _ := strconv.ParseInt(u[event+"TimestampMonotonic"], 10, 64)
		began = max(began, at)
	}
	d.Age = now - time.Duration(began)*time.Microsecond
	triggers, state := u["TriggeredBy"], u["UnitFileState"]
	wanted := state == "generated" && u["WantedBy"] != ""
	d.Enabled = strings.HasPrefix(state, "enabled") || wanted
	d.OnDemand = triggers != "" || u["Type"] == "dbus" || u["StopWhenUnneeded"] == "yes"
	handler := strings.Contains(triggers, ".timer") || strings.Contains(triggers, ".path") || triggers != "" && strings.Contains(d.Name, "@")
	d.Job = u["Type"] == "oneshot" || u["Transient"] == "yes" || handler && !d.Enabled
	d.Unstarted, d.WantedBy = u["InactiveExitTimestampMonotonic"] == "0", unitsIn(u, "WantedBy", "RequiredBy")
	d.Skipped = d.Unstarted && u["ConditionResult"] == "no" && u["ConditionTimestampMonotonic"] != "0"
	d.Refuses = u["RefuseManualStart"] == "yes" || u["RefuseManualStop"] == "yes" || u["LoadState"] != "loaded"
	return d
}
