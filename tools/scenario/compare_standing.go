package main

import (
	"net/url"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
)

// compareStandings compares which hosts are fine, scheduled, in need of an operator, and unknown.
func (c *comparison) compareStandings() {
	status := c.cli("status")
	hosts := fetch[[]api.Host](c.surfaces, fromAPI, api.PathHosts)
	printed := map[api.Standing]string{api.StandingFine: "fine", api.StandingScheduled: "scheduled", api.StandingNeedsYou: "needs? you", api.StandingUnknown: "unknown"}
	for _, standing := range api.Standings() {
		of := string(standing)
		listed := slices.DeleteFunc(slices.Clone(hosts), func(h api.Host) bool { return h.Standing != standing })
		c.note(factStanding, of, fromAPI, number(len(listed)))
		c.note(factStanding, of, fromAPI, number(c.overview.Patching.HostsIn(standing)))
		c.note(factStanding, of, fromMetrics, c.scrape.get("afloat_hosts_standing{standing=%q}", of))
		c.note(factStanding, of, fromCLI, figure(status, `(?m)^hosts:[^\n]* (\d+) `+printed[standing], absent))
	}
	c.note(factStanding, string(api.StandingNeedsYou), fromCLI, number(len(cliJSON[[]api.Host](c.surfaces, "host", "list", "--standing", "needs-you"))))
	for _, h := range hosts {
		c.note(factStanding, "of "+h.Name, fromAPI, text(h.Standing))
	}
	faulty := c.faultyHosts()
	for _, h := range c.truth {
		c.note(factStanding, "of "+h.name, fromTruth, text(c.standingOf(h, faulty[h.name])))
	}
	c.compareUnmet(status)
}

// faultyHosts returns the names of the hosts that are listed whatever they lack.
func (c *comparison) faultyHosts() map[string]bool {
	f, faulty := c.overview.Fleet, map[string]bool{}
	for _, name := range slices.Concat(f.HarmedNames, f.RevertFailedNames, f.OutOfRotation.Names, c.overview.Updates.SetAside.Names) {
		faulty[name] = true
	}
	for _, q := range f.Quarantined {
		faulty[q.Name] = true
	}
	for _, d := range cliJSON[[]api.RebootDebt](c.surfaces, "host", "debt") {
		faulty[d.Name] = faulty[d.Name] || d.Overdue
	}
	return faulty
}

// standingOf applies the documented rules to what a host truly lacks. The states are those that the list of needs shows.
func (c *comparison) standingOf(h hostFacts, faulty bool) api.Standing {
	switch {
	case h.condition() == unknown:
		return api.StandingUnknown
	case faulty:
		return api.StandingNeedsYou
	case len(h.lacks) == 0:
		return api.StandingFine
	}
	standing := api.StandingFine
	for _, n := range fetch[api.NeedReport](c.surfaces, fromAPI, api.PathNeeds+"?select="+url.QueryEscape("name="+h.name)).Needs {
		switch {
		case n.Overdue:
			return api.StandingNeedsYou
		case n.State == api.NeedScheduled, n.State == api.NeedInProgress:
			standing = api.StandingScheduled
		case n.State != api.NeedAccepted && n.Severity != "":
			return api.StandingNeedsYou
		}
	}
	return standing
}

// compareUnmet checks that the status counts the blocked and uncovered fixes of the list of needs, and fits a terminal.
func (c *comparison) compareUnmet(status string) {
	blocked, uncovered := map[string]bool{}, map[string]bool{}
	for _, n := range fetch[api.NeedReport](c.surfaces, fromAPI, api.PathNeeds).Needs {
		if key := string(n.Kind) + " " + n.Subject; n.State == api.NeedBlocked {
			blocked[key+" "+n.Version] = true
		} else if n.State == api.NeedUncovered {
			uncovered[key] = true
		}
	}
	c.note(factNeeds, "blocked fixes", fromAPI, number(len(blocked)))
	c.note(factNeeds, "blocked fixes", fromMetrics, c.scrape.get("afloat_fixes_blocked"))
	c.note(factNeeds, "blocked fixes", fromCLI, figure(status, `stuck \((\d+) fix`, number(0)))
	c.note(factNeeds, "uncovered fixes", fromAPI, number(len(uncovered)))
	c.note(factNeeds, "uncovered fixes", fromCLI, figure(status, `no policy applies (\d+) fix`, number(0)))
	longest := slices.MaxFunc(strings.Split(status, "\n"), func(a, b string) int { return len(a) - len(b) })
	c.note(factNextStep, "columns of the status", fromTruth, between(1, 120))
	c.note(factNextStep, "columns of the status", fromCLI, number(len([]rune(longest))))
}
