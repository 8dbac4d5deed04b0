package main

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/agent/alone"
	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/sim"
)

// The invariants of lone hosts. They are judged after each calm run: one during which the host had no fault or disturbance.
const (
	loneArrives invariant = "lone-arrives" // a good security update is installed within two calm runs
	loneUndone  invariant = "lone-undone"  // a bad version does not stay, and does not keep coming back
	loneServes  invariant = "lone-serves"  // the run ends, and leaves the host in service
)

const (
	// loneRunsToArrive allows one run in which a good update is suspected together with a bad one.
	loneRunsToArrive = 2
	// loneRunsToProve are one run that suspects a bad version among others, and two that prove it.
	loneRunsToProve = 3
	// watchMargin is the time that a watch needs to see a failure.
	watchMargin = time.Minute
)

// loneTruth is what the auditor knows of a lone host.
type loneTruth struct {
	// began is the start of the current run. pending and dead are the updates and the culprits at that time.
	began   time.Time
	pending []packages.Update
	dead    []string
	calm    bool
	// missed counts the calm runs in a row that a package's good update has missed, and tried those that a bad version was in.
	missed map[string]int
	tried  map[packages.Package]int
}

// loneCounts show that the invariants had something to judge.
type loneCounts struct{ runs, installed, undone, doubted int }

func (c *loneCounts) add(other loneCounts) {
	c.runs += other.runs
	c.installed += other.installed
	c.undone += other.undone
	c.doubted += other.doubted
}

func (t *loneTruth) beginRun(machine sim.Lone) {
	t.began, t.pending, t.dead, t.calm = machine.Now(), machine.Pending().Updates, machine.Culprits(), true
	if t.missed == nil {
		t.missed, t.tried = map[string]int{}, map[packages.Package]int{}
	}
}

func (a *auditor) judgeLoneRun(h *loneHost, run *loneRun) {
	stillPending := h.machine.Pending().Updates
	for _, u := range h.pending {
		installed := !slices.ContainsFunc(stillPending, func(p packages.Update) bool { return p.Name == u.Name && p.Installed == u.Installed })
		if defect, bad := h.machine.DefectOf(u.Package); bad {
			a.judgeBadVersion(h, run, u.Package, defect, installed)
		} else if u.Security && !u.Held {
			a.judgeGoodVersion(h, u.Package, installed)
		}
	}
	if !h.calm {
		return
	}
	a.counts.lone.runs++
	failed := run.result == nil || run.result.Outcome == alone.Failed || run.result.Outcome == alone.Broken
	if outOfService := h.machine.State().Turning != converge.TurningNot; failed || outOfService {
		a.violated(loneServes, "a calm run has left %s failed or out of service: %s", h.name, h.log[len(h.log)-1])
	}
}

func (h *loneHost) hasTried(name string) bool { return !h.machine.ChangedAt(name).Before(h.began) }

func (a *auditor) judgeGoodVersion(h *loneHost, p packages.Package, installed bool) {
	if installed {
		a.counts.lone.installed++
		delete(h.missed, p.Name)
		return
	}
	if h.hasTried(p.Name) {
		a.counts.lone.doubted++
	}
	if h.calm {
		h.missed[p.Name]++
	}
	if h.missed[p.Name] >= loneRunsToArrive {
		a.violated(loneArrives, "%s lacks the good update %s after %d calm runs", h.name, p, loneRunsToArrive)
	}
}

func (a *auditor) judgeBadVersion(h *loneHost, run *loneRun, p packages.Package, defect sim.Defect, installed bool) {
	delete(h.missed, p.Name)
	if !h.calm || !h.hasTried(p.Name) {
		return
	}
	if installed {
		if h.canSee(defect, run) {
			a.violated(loneUndone, "%s keeps the bad version %s", h.name, p)
		}
		return
	}
	a.counts.lone.undone++
	h.tried[p]++
	if h.tried[p] > loneRunsToProve {
		a.violated(loneUndone, "%s has tried the bad version %s in more than %d calm runs", h.name, p, loneRunsToProve)
	}
}

// canSee reports whether a run had to notice a defect. Nothing looks at a lone host once its watch is over,
// and the first failure in rotation ends the watch of all its updates.
func (h *loneHost) canSee(d sim.Defect, run *loneRun) bool {
	unchecked := d.Shows == sim.InChecks && len(h.checks) == 0 || d.Shows == sim.InLog
	downBefore := d.After > 0 && slices.Contains(h.dead, d.Name)
	if unchecked || downBefore {
		return false
	}
	watchEndedEarly := run.result != nil && len(run.result.Undone) > 0
	return d.After == 0 || (d.After+watchMargin <= h.watch && !watchEndedEarly)
}
