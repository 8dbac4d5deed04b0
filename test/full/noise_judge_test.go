package full

import (
	"slices"

	"github.com/afloat-project/afloat/internal/lab"
)

// updater is a lone host or a fleet.
type updater interface {
	// run makes one run, and returns once that and its disturbances have ended.
	run(*jobs)
	watches(*lab.Host) bool
	blocks() []noiseBlock
	// held reports whether a stop rule keeps the last run from further hosts.
	held() bool
}

// blockVerdict has the fields that the blocks of a host and of a server share. Release 0.3.0 has none of them.
type blockVerdict struct {
	Verdict string `json:"verdict"`
	NextTry string `json:"next_try"`
}

// final reports whether only an operator or a newer version ends the block.
func (v blockVerdict) final() bool { return v.Verdict != "suspected" || v.NextTry != "next-run" }

type noiseBlock struct {
	blockVerdict
	Package string `json:"package"`
}

// play carries out a plan on prepared hosts, judges the result, and returns the number of runs.
func (l *noiseLab) play(p noisePlan, u updater, report *noiseReport) (runs int) {
	l.Helper()
	j := l.startJobs(p, report, u.watches)
	if p.bad == nil {
		runs = l.playGood(p, u, j)
	} else {
		runs = l.playBad(p, u, j)
	}
	for _, name := range j.missed() {
		report.fault(missedMoment, "%s hit neither an installation nor a watch", name)
	}
	return runs
}

func (l *noiseLab) playGood(p noisePlan, u updater, j *jobs) (runs int) {
	l.Helper()
	for runs < 2 && len(l.lacking(p)) > 0 {
		u.run(j)
		runs++
		l.blocksOnlyBad(p, u, j.report)
	}
	l.endsWell(p, j.report, webWorks)
	return runs
}

// playBad allows a third run, because a disturbance and the bad update may each cost one.
func (l *noiseLab) playBad(p noisePlan, u updater, j *jobs) (runs int) {
	l.Helper()
	name, exposed := p.bad.packageName(), l.web
	if p.updatesDatabase() {
		exposed = []*lab.Host{l.database}
	}
	var reached []string
	for runs < 3 && (len(reached) == 0 || !p.bad.stays && len(l.lacking(p)) > 0) {
		u.run(j)
		runs++
		l.blocksOnlyBad(p, u, j.report)
		if len(reached) == 0 {
			reached = namesWhere(exposed, func(h *lab.Host) bool { return l.hasUnpacked(h, name) })
		}
		held := p.bad.stays && u.held() // its canary may keep the update
		if kept := namesWhere(exposed, func(h *lab.Host) bool { return l.hasUpdate(h, name) }); len(kept) > 0 && !held {
			j.report.fault(keptBad, "%v still have the bad %s after run %d", kept, name, runs)
			return runs
		}
	}
	if len(reached) == 0 || len(reached) > 2 {
		j.report.fault(keptBad, "the bad %s reached %v in one run, want one or two hosts", name, reached)
	}
	if !p.bad.stays {
		l.endsWell(p, j.report, webWorks+"\n"+p.bad.intact)
	}
	return runs
}

func namesWhere(hosts []*lab.Host, applies func(*lab.Host) bool) (names []string) {
	for _, h := range hosts {
		if applies(h) {
			names = append(names, h.Name)
		}
	}
	return names
}

// lacking returns the good updates that are not installed, as HOST:PACKAGE.
func (l *noiseLab) lacking(p noisePlan) (missing []string) {
	l.Helper()
	for _, h := range l.web {
		for _, name := range l.notUpdated(h, p.goodUpdates()...) {
			missing = append(missing, h.Name+":"+name)
		}
	}
	if p.updatesDatabase() && !l.hasUpdate(l.database, "tool") {
		missing = append(missing, l.database.Name+":tool")
	}
	return missing
}

func (l *noiseLab) blocksOnlyBad(p noisePlan, u updater, report *noiseReport) {
	l.Helper()
	for _, b := range u.blocks() {
		if b.final() && slices.Contains(p.goodUpdates(), b.Package) {
			report.fault(blockedGood, "the good update of %s is blocked (verdict %q, next try %q)", b.Package, b.Verdict, b.NextTry)
		}
	}
}

// endsWell checks that each web server has the good updates, and passes a script.
func (l *noiseLab) endsWell(p noisePlan, report *noiseReport, works string) {
	l.Helper()
	if missing := l.lacking(p); len(missing) > 0 {
		report.fault(lackedGood, "these good updates are not installed: %v", missing)
	}
	for _, h := range l.web {
		if err := l.becomesTrue(h, works); err != nil {
			report.fault(leftBroken, "a service does not work: %v", err)
		}
	}
}
