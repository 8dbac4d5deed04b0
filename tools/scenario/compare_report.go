package main

import (
	"slices"
	"time"

	"github.com/afloat-project/afloat/api"
)

// historyLag is how much later than a need the history may start it.
const historyLag = 30 * time.Second

// deadlines are the documented defaults for the severities that scenarios have.
var deadlines = map[string]time.Duration{"critical": 7 * day, "high": 30 * day, "unrated": 30 * day}

// late returns how many hosts have needed a fix of a severity for longer than its deadline. "" stands for any.
func (c *comparison) late(severity string, deadline func(severity string) time.Duration) value {
	count := func(lag time.Duration) int {
		return len(c.hostsWith(func(h hostFacts) bool {
			return slices.ContainsFunc(h.lacks, func(n lack) bool {
				return n.severity != "" && (severity == "" || n.severity == severity) && c.now().Sub(n.since) >= deadline(n.severity)+lag
			})
		}))
	}
	return between(count(historyLag), count(0))
}

// compareReport compares the figures of the last 30 days.
func (c *comparison) compareReport() {
	since := c.now().Add(-api.DefaultReportPeriod)
	byDefault, atOnce := func(severity string) time.Duration { return deadlines[severity] }, func(string) time.Duration { return 0 }
	page := visible(c.page("/reports"))
	for from, r := range map[source]api.FleetReport{fromReport: fetch[api.FleetReport](c.surfaces, fromReport, api.PathReport), fromCLI: cliJSON[api.FleetReport](c.surfaces, "report")} {
		c.note(factCondition, unknown, from, number(r.Total.UnknownHosts))
		c.note(factNeeds, "unpatched hosts", from, number(r.Total.ExposedHosts))
		c.note(factOverdue, "hosts", from, number(r.Total.OverdueHosts))
		c.note(factAvoided, "count", from, number(r.Total.Avoided.Reboots))
		for _, p := range r.Total.TimeToPatch {
			c.note(factPatched, p.Severity, from, number(p.Patches))
			c.note(factNeeds, "unpatched hosts, "+p.Severity, from, number(p.ExposedHosts))
			c.note(factOverdue, "hosts, "+p.Severity, from, number(p.OverdueHosts))
		}
	}
	c.note(factNeeds, "unpatched hosts", fromTruth, c.late("", atOnce))
	c.note(factOverdue, "hosts", fromTruth, c.late("", byDefault))
	c.note(factOverdue, "hosts", fromPage, figure(page, `Overdue hosts (\d+)`, absent))
	c.note(factAvoided, "count", fromTruth, c.avoided(since))
	c.note(factAvoided, "count", fromPage, figure(page, `Reboots avoided (\d+)`, absent))
	c.note(factAvoided, "count", fromMetrics, c.scrape.get("afloat_report_reboots_avoided"))
	for _, severity := range api.Severities() {
		received := 0
		for _, h := range c.truth {
			received += c.ledger.received(h.index, severity, since)
		}
		c.note(factPatched, severity, fromTruth, number(received))
		c.note(factPatched, severity, fromPage, figure(page, `(?i)\b`+severity+` \d+d (\d+)`, absent))
		c.note(factNeeds, "unpatched hosts, "+severity, fromTruth, c.late(severity, atOnce))
		c.note(factNeeds, "unpatched hosts, "+severity, fromMetrics, c.scrape.get("afloat_report_hosts_exposed{severity=%q}", severity))
		c.note(factOverdue, "hosts, "+severity, fromTruth, c.late(severity, byDefault))
		c.note(factOverdue, "hosts, "+severity, fromMetrics, c.scrape.get("afloat_report_hosts_overdue{severity=%q}", severity))
	}
	c.compareStarts()
}

// avoided counts each host and live patch once, unless it was reverted. A patch must also have passed
// its soak, which a host cannot see: that is certain only once its rollout has finished all waves.
func (c *comparison) avoided(since time.Time) value {
	least, most := 0, 0
	for _, h := range c.truth {
		for _, p := range h.patches {
			at := slices.IndexFunc(c.rollouts, func(r api.Rollout) bool { return r.ID == p.rollout })
			finished := at >= 0 && (c.rollouts[at].State == api.RolloutComplete || c.rollouts[at].State == api.RolloutIncomplete)
			if finished && p.at.After(since) && !p.at.After(c.rollouts[at].Finished) {
				least++
			}
			if !finished || later(p.at, c.rollouts[at].Finished).After(since) {
				most++
			}
		}
	}
	return between(least, most)
}

// compareStarts compares since when each host has lacked a fix. With short deadlines, the report lists every such host.
func (c *comparison) compareStarts() {
	const deadline = time.Minute
	r := fetch[api.FleetReport](c.surfaces, fromReport, api.PathReport+"?deadline=critical=1m&deadline=high=1m&deadline=unrated=1m")
	for _, h := range c.truth {
		oldest := c.now()
		for _, n := range h.lacks {
			if n.severity != "" {
				oldest = earlier(oldest, n.since)
			}
		}
		if c.now().Sub(oldest) <= deadline+historyLag {
			continue
		}
		stated := absent
		if at := slices.IndexFunc(r.Overdue, func(o api.OverdueHost) bool { return o.Name == h.name }); at >= 0 {
			stated = moment(r.Overdue[at].Since, 0, 0)
		}
		c.note(factSince, "oldest need of "+h.name, fromTruth, moment(oldest, 0, historyLag))
		c.note(factSince, "oldest need of "+h.name, fromReport, stated)
	}
}
