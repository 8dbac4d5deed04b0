package workloads

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/signals"
)

// at returns a time by the seconds since the change began. Its last step ends at 30 s, and the look is at 60 s.
func at(seconds int) time.Time { return time.Unix(1_800_000_000+int64(seconds), 0) }

// changeOf returns a change that has done some things to Docker. A restart lasts from 10 s to 20 s.
func changeOf(deeds ...string) change {
	did := map[string]bool{}
	for _, deed := range deeds {
		did[deed] = true
	}
	c := change{Query: signals.Query{Began: at(0), Since: at(30), Rebooted: did["reboot"], InRotation: did["in rotation"]}, now: at(60)}
	c.failed, c.witness = did["failed"], did["witness"]
	c.replacesPrograms = func() bool { return did["runc"] }
	c.replacesDependencies = func() bool { return did["runc"] || did["library"] }
	c.stops = func() []unit.Stop {
		if did["restart"] {
			return []unit.Stop{{Began: at(10), Ended: at(20)}}
		}
		return nil
	}
	return c
}

func run(p phase, started, finished, exitCode int) workload {
	return workload{origin: origin{Started: at(started)}, phase: p, finished: at(finished), exitCode: exitCode}
}

const long = -1000 // the start of the run from before the change

func TestJudge(t *testing.T) {
	plain := origin{Runtime: dockerName, Daemon: "docker.service", Started: at(long)}
	always, unlessStopped, oneOff, owned := plain, plain, plain, plain
	always.AtBoot, unlessStopped.AtBoot, unlessStopped.UnlessStopped, oneOff.OneOff, owned.Owner = true, true, true, true, "shop.service"
	guest, autostart := origin{Runtime: libvirtName}, origin{Runtime: libvirtName, AtBoot: true}
	looping := run(running, 58, 57, 0)
	unrestarted := run(exited, long, 40, 137)
	looping.Restarts, unrestarted.Restarts = 5, 1
	for name, c := range map[string]struct {
		was    origin
		now    workload
		change change
		want   signals.State
		starts bool
	}{
		"keeps running":                     {plain, run(running, long, 0, 0), changeOf("runc"), signals.Works, false},
		"runs again":                        {always, run(running, 19, 11, 0), changeOf("restart"), signals.Works, false},
		"has just started":                  {always, run(running, 55, 11, 0), changeOf("restart"), signals.NotReady, false},
		"someone has just restarted it":     {always, run(running, 55, 54, 0), changeOf(), signals.Unknown, false},
		"restarts before the change":        {always, run(running, -30, -31, 0), change{}, signals.Unknown, false},
		"stopped with the daemon":           {plain, run(exited, long, 11, 0), changeOf("restart"), signals.Fails, true},
		"finished before the restart":       {plain, run(exited, long, 9, 0), changeOf("restart"), signals.Unknown, false},
		"stopped after the restart":         {plain, run(exited, 31, 40, 137), changeOf("restart"), signals.Unknown, false},
		"finished after its new start":      {plain, run(exited, 31, 40, 0), changeOf("restart"), signals.Unknown, false},
		"died at its new start":             {plain, run(exited, 31, 32, 1), changeOf("restart"), signals.Fails, true},
		"crashed in its old run":            {plain, run(exited, long, 40, 1), changeOf("runc"), signals.Unknown, false},
		"removed":                           {always, workload{}, changeOf("restart"), signals.Unknown, false},
		"paused":                            {always, workload{phase: halted}, changeOf("restart"), signals.Unknown, false},
		"a one-off stopped":                 {oneOff, run(exited, long, 11, 137), changeOf("restart"), signals.Unknown, false},
		"its unit is responsible":           {owned, run(exited, long, 11, 137), changeOf("restart"), signals.Unknown, false},
		"cannot start":                      {always, run(refused, long, 11, 128), changeOf("restart"), signals.Fails, true},
		"cannot start with a new library":   {always, run(refused, long, 40, 128), changeOf("library"), signals.Fails, true},
		"cannot start for its own reasons":  {always, run(refused, long, 40, 128), changeOf(), signals.Unknown, false},
		"its automatic restart has failed":  {always, unrestarted, changeOf("runc"), signals.Fails, true},
		"that has failed by itself":         {always, unrestarted, changeOf(), signals.Unknown, false},
		"loops":                             {always, run(restarting, 50, 51, 1), changeOf("restart"), signals.Fails, false},
		"loops, and is seen running":        {always, looping, changeOf("restart"), signals.Fails, false},
		"loops for its own reasons":         {always, run(restarting, 50, 51, 1), changeOf("library"), signals.Unknown, false},
		"backs off from an earlier trial":   {always, run(restarting, 25, 26, 1), changeOf("restart"), signals.NotReady, false},
		"lost from the storage":             {always, workload{phase: forgotten}, changeOf("restart"), signals.Fails, false},
		"its daemon stays down":             {always, workload{phase: runtimeDown}, changeOf("restart"), signals.Fails, false},
		"its daemon is stopped later":       {always, workload{phase: runtimeDown}, changeOf("restart", "in rotation"), signals.Unknown, false},
		"its daemon hangs":                  {always, workload{phase: runtimeHung}, changeOf("restart"), signals.NotReady, false},
		"its daemon is busy":                {always, workload{phase: runtimeHung}, changeOf(), signals.Unknown, false},
		"not meant to start at boot":        {plain, run(exited, long, -5, 0), changeOf("reboot"), signals.Unknown, false},
		"misses the boot":                   {always, run(exited, long, -5, 0), changeOf("reboot"), signals.NotReady, false},
		"may have been stopped before boot": {unlessStopped, run(exited, long, -5, 0), changeOf("reboot"), signals.Unknown, false},
		"cannot start at boot":              {unlessStopped, run(refused, long, -5, 128), changeOf("reboot"), signals.Fails, true},
		"no pod after the boot":             {always, workload{phase: awaited}, changeOf("reboot"), signals.NotReady, false},
		"the last pod has moved":            {always, workload{phase: awaited}, changeOf("runc"), signals.Unknown, false},
		"a guest dies with the daemon":      {guest, workload{phase: crashed}, changeOf("restart"), signals.Fails, false},
		"an autostart guest dies with it":   {autostart, workload{phase: crashed}, changeOf("restart"), signals.Fails, false},
		"it died in the last trial":         {autostart, workload{phase: exited}, changeOf("failed"), signals.Fails, true},
		"another guest died in it":          {guest, workload{phase: exited}, changeOf("failed"), signals.Fails, false},
		"failed, and has now finished":      {plain, run(exited, 31, 40, 0), changeOf("failed"), signals.Unknown, false},
		"is down after its trial restart":   {plain, run(exited, 15, 31, 0), changeOf("witness"), signals.Fails, true},
		"a guest dies by itself":            {autostart, workload{phase: crashed}, changeOf("runc"), signals.Unknown, false},
		"a guest was off before a restart":  {autostart, workload{phase: exited}, changeOf("restart"), signals.Unknown, false},
		"a guest cannot start":              {guest, workload{phase: refused}, changeOf("runc"), signals.Fails, false},
	} {
		if got := judge(c.was, c.now, c.change); got.state != c.want || got.needsStart != c.starts {
			t.Errorf("%s: got %+v, want the state %q (start: %t)", name, got, c.want, c.starts)
		}
	}
}

func TestOnlyAWitnessThatWasDownIsRestarted(t *testing.T) {
	was := origin{Started: at(long)}
	for started, want := range map[int]bool{long: false, 15: true, 31: false} {
		w := run(running, started, 0, 0)
		if needsRestart(was, w, changeOf("witness")) != want || needsRestart(was, w, changeOf("failed")) {
			t.Errorf("started at %d: want a restart: %t", started, want)
		}
	}
}

func checked(status string, failures, probed int, interval time.Duration) workload {
	return workload{phase: running, health: health{status, failures, at(probed), interval}}
}

func TestJudgeHealth(t *testing.T) {
	const often, rarely = 30 * time.Second, time.Hour
	for name, c := range map[string]struct {
		now    workload
		change change
		want   signals.State
	}{
		"healthy":                            {checked("healthy", 0, 10, often), changeOf(), signals.Works},
		"starting before the change":         {checked("starting", 0, -5, often), change{}, signals.Unknown},
		"starting":                           {checked("starting", 2, 50, often), changeOf("restart"), signals.NotReady},
		"starting, with a rare probe":        {checked("starting", 0, long, rarely), changeOf("restart"), signals.Unknown},
		"unhealthy":                          {checked("unhealthy", 3, 50, often), changeOf("runc"), signals.Fails},
		"unhealthy for its own reasons":      {checked("unhealthy", 3, 50, often), changeOf("library"), signals.Unknown},
		"unhealthy from an earlier trial":    {checked("unhealthy", 3, 25, often), changeOf("runc"), signals.NotReady},
		"unhealthy in rotation":              {checked("unhealthy", 3, 25, often), changeOf("runc", "in rotation"), signals.Fails},
		"not probed with the new runc":       {checked("healthy", 0, 25, often), changeOf("runc"), signals.NotReady},
		"not probed, and will not be soon":   {checked("healthy", 0, 25, rarely), changeOf("runc"), signals.Works},
		"has begun to fail with the new one": {checked("healthy", 1, 50, often), changeOf("runc"), signals.NotReady},
		"stopped":                            {workload{phase: exited, health: health{status: "unhealthy", probed: at(50)}}, changeOf("runc"), signals.Unknown},
	} {
		if got := judge(origin{Health: true}, c.now, c.change); got.state != c.want {
			t.Errorf("%s: got %+v, want the state %q", name, got, c.want)
		}
	}
}

func TestAWorkloadMayLackOneThatSomeoneHasStopped(t *testing.T) {
	was, c := origin{Started: at(long)}, changeOf("runc")
	application := look{was: origin{Health: true}, now: checked("unhealthy", 3, 50, time.Second), change: c}
	unstartable := look{was: was, now: run(refused, long, 40, 128), change: c}
	for database, want := range map[phase]signals.State{running: signals.Fails, exited: signals.Unknown, gone: signals.Unknown} {
		got := judged([]look{application, unstartable, {was: was, now: run(database, long, 40, 0), change: c}})
		if got[0].finding.state != want || got[1].finding.state != signals.Fails {
			t.Errorf("database in phase %d: got %+v and %+v, want %q and a failure", database, got[0].finding, got[1].finding, want)
		}
	}
}
