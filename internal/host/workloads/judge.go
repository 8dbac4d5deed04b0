package workloads

import (
	"fmt"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/host/unit"
	"github.com/afloat-project/afloat/internal/model/signals"
)

const (
	// settle is how long a new run must last until it counts as running.
	settle = 10 * time.Second
	// startup is the time after its start in which the crash of a container is a failure to start.
	startup = time.Minute
	// maxExits is the number of automatic restarts that makes a crash loop.
	maxExits = 3
	// maxInterval is the longest interval of a health check whose next probe is worth waiting for.
	maxInterval = time.Minute
)

// change is what afloat has done to one workload's runtime. The functions ask the host, so the rules call them last.
type change struct {
	signals.Query
	now time.Time
	// failed and witness are set if the workload is among Query.Failed, or is Query.Witness.
	failed, witness bool
	// stops are those of the workload's daemon that the change has caused.
	stops func() []unit.Stop
	// replacesPrograms reports whether it updates the runtime's programs, and replacesDependencies anything that they need.
	replacesPrograms, replacesDependencies func() bool
}

func (c change) restartsRuntime() bool { return c.Rebooted || len(c.stops()) > 0 }

// reaches reports whether the change can explain what happens inside a workload.
func (c change) reaches(was origin) bool {
	touched := slices.Contains(c.Touched, was.Daemon) || slices.Contains(c.Touched, was.Owner)
	return touched || c.restartsRuntime() || c.replacesPrograms()
}

// interrupted reports whether a workload has ended while the change stopped its daemon.
func (c change) interrupted(w workload) bool {
	return slices.ContainsFunc(c.stops(), func(s unit.Stop) bool { return s.Covers(w.finished) })
}

// predates reports whether an event says nothing about the packages that are on trial now.
func (c change) predates(event time.Time) bool { return !c.InRotation && event.Before(c.Since) }

// finding is the judgement of one reading.
type finding struct {
	state  signals.State
	detail string
	// inside is set if the workload's own program has failed, which may only lack another workload.
	inside bool
	// needsStart is set if the change has left the workload down, and nothing else will start it.
	needsStart bool
}

var works, noEvidence = finding{state: signals.Works}, finding{}

func notReady(detail string) finding { return finding{state: signals.NotReady, detail: detail} }
func fails(detail string) finding    { return finding{state: signals.Fails, detail: detail} }

func (f finding) fromInside() finding {
	f.inside = true
	return f
}

func (f finding) startingIf(safe bool) finding {
	f.needsStart = safe
	return f
}

// judge returns whether a workload still works.
func judge(was origin, w workload, c change) finding {
	sameRun := w.phase == running && w.Started.Equal(was.Started)
	mustReturn := !was.OneOff && (!c.Rebooted || was.AtBoot)
	switch {
	case was.Health:
		return judgeHealth(was, w, c)
	case sameRun:
		return works
	case c.Began.IsZero(), !mustReturn:
		return noEvidence
	case w.phase == running:
		return judgeNewRun(was, w, c)
	case was.Owner != "": // the checks of services see its end
		return noEvidence
	}
	return judgeDown(was, w, c)
}

func judgeNewRun(was origin, w workload, c change) finding {
	switch looping := w.Restarts >= maxExits && w.Restarts != was.Restarts; {
	case c.now.Sub(w.Started) >= settle:
		return works
	case !c.reaches(was):
		return noEvidence
	case looping:
		return fails("it keeps exiting").fromInside()
	}
	return notReady("it has only just started").fromInside()
}

func judgeDown(was origin, w workload, c change) finding {
	// Once the host is back in rotation, the change has stopped nothing more.
	justRestarted := func() bool { return !c.InRotation && c.restartsRuntime() }
	// A cluster manager may have started any other guest on another host, and two copies would destroy its disks.
	mayStart := was.Runtime != libvirtName || was.AtBoot
	notStartedSince := (w.phase == exited || w.phase == crashed) && w.Started.Before(c.Since)
	stoppedForTrial := c.witness && w.finished.After(c.Since)
	switch {
	case notStartedSince && (c.failed || stoppedForTrial):
		return fails("it has not started again").startingIf(mayStart)
	case w.phase == exited:
		return judgeExit(was, w, c)
	case w.phase == refused && (c.reaches(was) || c.replacesDependencies()):
		return fails("it cannot start: " + w.startError).startingIf(mayStart)
	case w.phase == restarting && w.exitCode != 0 && c.reaches(was):
		if c.predates(w.finished) {
			return notReady("it waits for its next start").fromInside()
		}
		return fails("it keeps exiting").fromInside()
	case w.phase == crashed && justRestarted(): // a start would hide that the update kills guests
		return fails("its process has died")
	case w.phase == forgotten && c.restartsRuntime():
		return fails(was.Daemon + " no longer lists it, although its files are there")
	case w.phase == awaited && justRestarted():
		return notReady("none has started again")
	case w.phase == runtimeDown && justRestarted():
		return fails(was.Daemon + " does not run")
	case w.phase == runtimeHung && justRestarted():
		return notReady(was.Runtime + " does not answer")
	}
	return noEvidence
}

// orderlyExits are the exit codes of a container that finishes, or that gets SIGINT, SIGKILL or SIGTERM from a stop.
var orderlyExits = []int{0, 130, 137, 143}

func judgeExit(was origin, w workload, c change) finding {
	missesBoot := c.Rebooted && w.finished.Before(c.Began) && !was.UnlessStopped
	startedAgain := !w.Started.Equal(was.Started)
	diedAtStart := startedAgain && w.finished.Sub(w.Started) < startup && !slices.Contains(orderlyExits, w.exitCode)
	restartFailed := !startedAgain && w.Restarts > was.Restarts // Podman keeps no error for that
	switch {
	case restartFailed && (c.reaches(was) || c.replacesDependencies()):
		return fails("it cannot start: its automatic restart has failed").startingIf(true)
	case missesBoot && !c.InRotation:
		return notReady("it has not started since the boot")
	case c.interrupted(w):
		return fails("it stopped with " + was.Daemon).startingIf(true)
	case diedAtStart && c.restartsRuntime():
		return fails(fmt.Sprintf("it exited with code %d just after its start", w.exitCode)).fromInside().startingIf(true)
	}
	return noEvidence
}

func judgeHealth(was origin, w workload, c change) finding {
	h := w.health
	outdated, worthWaiting := c.predates(h.probed), h.interval <= maxInterval
	// Each probe runs the runtime's programs, so only a new one shows that the updated programs work.
	probeIsDue := outdated && worthWaiting && c.now.Sub(c.Since) < 2*maxInterval
	awaitsProbe := func() bool { return probeIsDue && c.replacesPrograms() }
	switch {
	case w.phase != running, h.status == "":
		return noEvidence
	case h.passes() && !awaitsProbe():
		return works
	case c.Began.IsZero(), !c.reaches(was):
		return noEvidence
	case h.status == "unhealthy" && !outdated:
		return fails("the container is unhealthy").fromInside()
	case worthWaiting:
		return notReady("it has not passed since the change").fromInside()
	}
	return noEvidence
}

// needsRestart reports whether a running workload has to start once more, to show whether the packages on trial can start it.
// One that has failed in its old run shows that without a restart.
func needsRestart(was origin, w workload, c change) bool {
	wasDown := was.Started.IsZero() || !w.Started.Equal(was.Started) // a runtime without times has no other failure
	ofEarlierTrial := w.phase == running && wasDown && w.Started.Before(c.Since)
	standsAlone := was.Owner == "" && !was.Health
	return c.witness && ofEarlierTrial && standsAlone
}

// leftByOthers reports whether a workload is down without counting against the change.
func leftByOthers(was origin, w workload, f finding) bool {
	meantToRun := !was.OneOff && !was.Health
	return meantToRun && w.phase != running && f.state == signals.Unknown
}

// endedByChange reports whether the change has probably ended a workload that does not count against it.
func endedByChange(was origin, w workload, c change) bool {
	switch {
	case was.Health, was.Owner != "":
		return false
	case w.phase == gone:
		return was.OneOff && c.restartsRuntime()
	case w.phase != exited:
		return false
	case w.finished.IsZero():
		return c.restartsRuntime()
	}
	endedBeforeBoot := c.Rebooted && w.finished.Before(c.Began)
	return endedBeforeBoot || c.interrupted(w)
}
