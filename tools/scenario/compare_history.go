package main

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/sim"
)

const (
	factHistory fact = "history"       // the history has what each host did
	factPast    fact = "append-only"   // its earlier entries stay as they were
	factClosed  fact = "closed-report" // the report of a closed period stays as it was

	// closesAfter is the documented time from the end of a period until it is closed.
	closesAfter = 10 * time.Minute
	// changeLasts is the longest time from an installation to the end of its change, on a host that stays up.
	changeLasts = time.Hour
)

// past is what earlier comparisons have read.
type past struct {
	entries []string
	reports []closedReport
}

type closedReport struct{ path, text string }

// history returns all entries.
func (c *comparison) history() []api.HistoryEntry {
	return cliJSON[[]api.HistoryEntry](c.surfaces, "host", "history")
}

// compareHistory compares the history with what has happened on the hosts, and with its earlier self.
func (c *comparison) compareHistory(p *past) {
	var lines []string
	byHost := map[string][]api.HistoryEntry{}
	for _, e := range c.history() {
		lines, byHost[e.Host] = append(lines, fmt.Sprintf("%+v", e)), append(byHost[e.Host], e)
	}
	c.noteSequences(factPast, "entries", fromEarlier, p.entries, fromCLI, lines[:min(len(lines), len(p.entries))])
	p.entries = lines
	for i, h := range c.hosts {
		if truth, settled := c.agents.Truth(i); settled && h.connected && !h.cutOff {
			c.compareHostHistory(i, truth, byHost[string(h.id)])
		}
	}
}

// noteSequences notes the first place at which two lists differ, or else their length.
func (s sheet) noteSequences(f fact, of string, from source, want []string, other source, got []string) {
	same := 0
	for same < min(len(want), len(got)) && want[same] == got[same] {
		same++
	}
	rest := func(all []string) value {
		if same == len(all) {
			return number(same)
		}
		return text(fmt.Sprintf("%d, then %s", same, strings.Join(all[same:min(len(all), same+3)], " ")))
	}
	s.note(f, of, from, rest(want))
	s.note(f, of, other, rest(got))
}

// historyParts leaves out the image, which a machine has from its start.
var historyParts = map[api.HistoryKind]sim.Part{api.HistoryKernel: sim.PartKernel, api.HistoryLivePatch: sim.PartLive,
	api.HistoryVendorPatch: sim.PartVendor, api.HistoryModule: sim.PartModule, api.HistoryShield: sim.PartShield}

func (c *comparison) compareHostHistory(i int, truth sim.Truth, entries []api.HistoryEntry) {
	name := c.hosts[i].name
	var installed []sim.PackageChange
	var restarted []string
	var reboots, anonymous int
	begun, last := map[sim.Part][]string{}, map[sim.Part]string{}
	for _, e := range entries {
		restarted, reboots = append(restarted, e.Restarted...), reboots+e.Reboots
		if e.Outcome != api.HistoryObserved && (e.Rollout == "" || e.Policy == "" || e.RequestedBy == "") {
			anonymous++
		}
		for _, x := range e.Items {
			part := historyParts[x.Kind]
			switch last[part] = x.To; {
			case x.Kind == api.HistoryPackage:
				installed = append(installed, sim.PackageChange{Name: x.Name, From: x.From, To: x.To, Undo: x.Undo, At: e.Time, Rollout: e.Rollout})
			case x.To != "" && part == sim.PartShield:
				begun[part] = append(begun[part], x.Name)
			case x.To != "":
				begun[part] = append(begun[part], x.To)
			}
		}
	}
	c.comparePackageSteps(name, slices.Clone(truth.Packages), installed, truth.Reboots > 0)
	c.noteSequences(factHistory, "restarts of "+name, fromTruth, truth.Restarted, fromCLI, restarted)
	c.note(factHistory, "reboots of "+name, fromTruth, number(truth.Reboots))
	c.note(factHistory, "reboots of "+name, fromCLI, number(reboots))
	c.note(factHistory, "changes of "+name+" that nobody asked for", fromTruth, number(0))
	c.note(factHistory, "changes of "+name+" that nobody asked for", fromCLI, number(anonymous))
	for _, part := range historyParts { // a patch that is loaded again after a boot need not be listed again
		c.noteSequences(factHistory, fmt.Sprintf("%s of %s", part, name), fromTruth, slices.Compact(slices.Clone(truth.Parts[part])), fromCLI, slices.Compact(begun[part]))
	}
	for _, part := range []sim.Part{sim.PartLive, sim.PartVendor} {
		c.noteSequences(factHistory, fmt.Sprintf("last %s of %s", part, name), fromTruth, c.agents.Runs(i, part), fromCLI, strings.Fields(last[part]))
	}
}

// comparePackageSteps compares the steps of each package in order. A host that has been down may have ended a change late.
func (c *comparison) comparePackageSteps(host string, truth, recorded []sim.PackageChange, wasDown bool) {
	for i, x := range truth {
		truth[i].Undo = x.Rollout != "" && newer(x.From, x.To)
	}
	describe := func(steps []sim.PackageChange) (lines []string) {
		slices.SortStableFunc(steps, func(a, b sim.PackageChange) int { return strings.Compare(a.Name, b.Name) })
		for _, x := range steps {
			lines = append(lines, fmt.Sprintf("(%s %s>%s %s undo=%t)", x.Name, x.From, x.To, x.Rollout, x.Undo))
		}
		return lines
	}
	c.noteSequences(factHistory, "packages of "+host, fromTruth, describe(truth), fromCLI, describe(recorded))
	for i := 0; i < len(truth) && len(truth) == len(recorded); i++ {
		of, late := fmt.Sprintf("time of step %d of %s", i, host), changeLasts
		if wasDown {
			late = c.now().Sub(truth[i].At)
		}
		c.note(factHistory, of, fromTruth, moment(truth[i].At, time.Second, late))
		c.note(factHistory, of, fromCLI, moment(recorded[i].At, 0, 0))
	}
}

// compareClosedReports reads earlier reports again: the recent ones, and a different share of the others
// each time. It then adds that of the week that has just closed.
func (c *comparison) compareClosedReports(p *past) {
	const recent, share = 4, 4
	read := func(path string) string {
		return c.shown(fromReport, c.request(c.socket, http.MethodGet, "http://afloat"+path, http.StatusOK))
	}
	for i, r := range p.reports {
		if age := len(p.reports) - i; age <= recent || age%share == 0 {
			c.noteSequences(factClosed, r.path, fromEarlier, strings.Split(r.text, ","), fromReport, strings.Split(read(r.path), ","))
		}
	}
	until := c.now().Add(-closesAfter)
	path := fmt.Sprintf("%s?by=name&since=%s&until=%s", api.PathReport, until.Add(-week).Format(time.RFC3339), until.Format(time.RFC3339))
	if len(p.reports)%2 == 1 {
		path += "&deadline=critical=1h&deadline=high=1h&deadline=unrated=1h"
	}
	p.reports = append(p.reports, closedReport{path, read(path)})
}
