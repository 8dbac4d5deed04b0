package main

import (
	"slices"

	"github.com/afloat-project/afloat/api"
)

// The conditions of a host.
const (
	upToDate = "up-to-date"
	inNeed   = "in-need"
	unknown  = "unknown"
)

func (h hostFacts) condition() string {
	switch {
	case !h.online || h.stale:
		return unknown
	case len(h.lacks) > 0:
		return inNeed
	}
	return upToDate
}

// compareHosts compares which hosts are offline, up to date, in need and unknown.
func (c *comparison) compareHosts() {
	overview, list := visible(c.page("/")), c.page("/hosts")
	tabs := element(list, "nav", "statuses")
	offline := c.hostsWith(func(h hostFacts) bool { return !h.online })
	c.note(factOffline, "count", fromTruth, number(len(offline)))
	c.note(factOffline, "count", fromAPI, number(c.overview.Fleet.Silent))
	c.note(factOffline, "count", fromMetrics, c.scrape.get("afloat_hosts_silent"))
	c.note(factOffline, "count", fromPage, figure(overview, `(\d+) offline`, absent))
	c.note(factOffline, "count", fromPage, figure(tabs, `Offline (\d+)`, absent))
	var listed []string
	for _, h := range cliJSON[[]api.Host](c.surfaces, "host", "list") {
		if h.Silent {
			listed = append(listed, h.Name)
		}
	}
	c.note(factOffline, "hosts", fromTruth, names(offline))
	c.note(factOffline, "hosts", fromCLI, names(listed))

	count := func(condition string) value {
		return number(len(c.hostsWith(func(h hostFacts) bool { return h.condition() == condition })))
	}
	for condition, filter := range map[string]string{upToDate: "current", inNeed: "outdated", unknown: "unknown"} {
		c.note(factCondition, condition, fromTruth, count(condition))
		c.note(factCondition, condition, fromPage, figure(c.page("/hosts?status="+filter), `aria-current="true">[^<]*<span class="count">(\d+)`, absent))
	}
	for standing, label := range map[api.Standing]string{api.StandingFine: "Fine", api.StandingScheduled: "Scheduled", api.StandingNeedsYou: "Needs you", api.StandingUnknown: "Unknown"} {
		c.note(factStanding, string(standing), fromPage, figure(overview, label+` (\d+)`, absent))
		c.note(factStanding, string(standing), fromPage, figure(tabs, label+` (\d+)`, number(0)))
	}
	c.note(factOverdue, "hosts", fromPage, figure(overview, `(\d+) overdue`, absent))
	c.note(factCondition, unknown, fromAPI, number(c.overview.Updates.Unknown.Count))
	c.note(factCondition, unknown, fromMetrics, c.scrape.get("afloat_hosts_updates_unknown"))
	if at := slices.IndexFunc(c.truth, func(h hostFacts) bool { return h.condition() == unknown }); at >= 0 {
		name := c.truth[at].name
		c.note(factCondition, "claim on "+name, fromTruth, text(""))
		c.note(factCondition, "claim on "+name, fromPage, text(find(visible(c.page("/hosts/"+name)), `(are up to date)`)))
	}
}
