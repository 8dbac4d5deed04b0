package update

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/host/pkgdb"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/host/scriptlog"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// scriptRuns is when packages' scripts have run for the set with a nonce. A restart of the agent loses it,
// and the time before is then unknown.
type scriptRuns struct {
	nonce    string
	timeline scriptlog.Timeline
}

// recordingScripts runs the package manager, and adds to the timeline of a set. The caller holds u.manager.
func (u *Updater) recordingScripts(nonce string, change func() error) error {
	timeline, err := scriptlog.Record(u.Root, pkgdb.FormatOf(u.Root), change)
	if last := u.scripts.Load(); last != nil && last.nonce == nonce {
		timeline = last.timeline.Then(timeline)
	}
	u.scripts.Store(&scriptRuns{nonce, timeline})
	return err
}

func (u *Updater) timeline() scriptlog.Timeline {
	if last := u.scripts.Load(); last != nil {
		return last.timeline
	}
	return nil
}

// Scripted returns the packages whose scripts or triggers have run in the newest update, as far as that is known.
func (u *Updater) Scripted() []string { return u.timeline().Packages() }

// stopContext is what the package manager was doing when a service went down during its step.
type stopContext struct {
	// running are the packages whose scripts may have run, as scriptlog.Timeline.At returns them.
	running []string
	// owners have the service's unit file or script, or are known to stop it. changed is set if the update has one of them.
	owners  []string
	changed bool
	// named is set if a script of running has a command that stops the service.
	named bool
	// oldProcessExited is set if the process from before the step has ended without a request. The new files may cause that at any time.
	oldProcessExited bool
}

// byPackage reports whether the stop is afloat's. Where the times of the scripts are known, one that concerns
// the service must have run just then. A backup that stops a service after its package is configured is no fault of that package.
func (c stopContext) byPackage() bool {
	ownScriptRan := slices.ContainsFunc(c.owners, func(name string) bool { return slices.Contains(c.running, name) })
	timeSaysNothing := c.oldProcessExited || slices.Contains(c.running, scriptlog.Unknown)
	presumed := c.changed && timeSaysNothing
	return c.named || ownScriptRan || presumed
}

// stopContextOf describes a service that went down at a time within the package manager's step.
func (u *Updater) stopContextOf(ctx context.Context, s down, at time.Time, changes []pkgmgr.Change, scope Scope) stopContext {
	c := stopContext{running: u.timeline().At(at), oldProcessExited: !s.requested && s.Age >= scope.Changing}
	c.owners, _, _ = u.Origins.Of(ctx, s.Name)
	if known := u.stoppers.Load(); known != nil {
		c.owners = append(c.owners, (*known)[s.Name]...)
	}
	c.changed = changesAny(pkgmgr.Transaction{Changes: changes}, c.owners)
	database, _ := u.Database()
	switch {
	case database.Format == packages.RPM && slices.Contains(c.running, scriptlog.Closing):
		ownStopsSomething := c.changed && len(database.StopWords(ctx, c.owners)) > 0
		c.named = ownStopsSomething || namesUnit(database.StopWords(ctx, u.Scripted()), s.Name)
	case database.Format == packages.Deb && len(c.running) > 0:
		c.named = namesUnit(database.StopWords(ctx, c.running), s.Name)
	}
	return c
}

// noteStoppers remembers which packages stop each service, before an update replaces their scripts.
// PostgreSQL's server package stops a unit of another package, through a function that does not name it.
func (u *Updater) noteStoppers(services []restart.Service) {
	stoppers := map[string][]string{}
	for _, s := range services {
		stoppers[s.Unit] = s.StoppedBy
	}
	u.stoppers.Store(&stoppers)
}

// namesUnit reports whether one of a command's words is a unit, or its init script.
func namesUnit(words []string, unit string) bool {
	return slices.ContainsFunc(words, func(word string) bool {
		name := strings.TrimPrefix(word, "/etc/init.d/")
		return name == unit || name+".service" == unit
	})
}
