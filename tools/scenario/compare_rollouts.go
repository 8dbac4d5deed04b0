package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/api"
)

// readRollouts reads the current and the archived rollouts.
func (c *comparison) readRollouts() {
	c.rollouts = fetch[[]api.Rollout](c.surfaces, fromAPI, api.PathRollouts)
	for query := ""; ; {
		page := fetch[api.RetiredPage](c.surfaces, fromAPI, api.PathRetired+query)
		if c.rollouts = append(c.rollouts, page.Rollouts...); page.Next == 0 {
			return
		}
		query = fmt.Sprint("?before=", page.Next)
	}
}

func (c *comparison) noteResult(from source, r api.Rollout) {
	c.note(factResult, "state of "+r.ID, from, text(r.State))
	c.note(factResult, "counts of "+r.ID, from, text(fmt.Sprint(r.Have, " of ", r.Hosts)))
	c.note(factResult, "end of "+r.ID, from, moment(r.Finished, 0, 0))
}

func (c *comparison) noteFrozen(from source, r api.Rollout) {
	if r.Result != nil {
		c.note(factResult, "frozen result of "+r.ID, from, text(fmt.Sprint(*r.Result)))
	}
}

// expectedAfter returns what a rollout must show now, given how it was first seen finished. It may differ
// from its result only by being complete once no host lacks the change.
func expectedAfter(first, now api.Rollout) api.Rollout {
	x := first.Result
	if x == nil || undone(first) {
		return first
	}
	first.State, first.Have, first.Hosts = x.State, x.Have, x.Hosts
	covered := now.Coverage == nil || len(now.Coverage.Lacks) == 0
	if first.State == api.RolloutIncomplete && now.State == api.RolloutComplete && covered {
		first.State, first.Have, first.Hosts = now.State, now.Hosts, now.Hosts
	}
	return first
}

// progressOf returns the figure that people see: that of a whole or an unfinished revert, or else that of the change.
func progressOf(r api.Rollout) value {
	if u := r.Undo; u != nil && u.Total > 0 && (u.Active || undone(r)) {
		return text(fmt.Sprint(u.Done, " of ", u.Total))
	}
	return text(fmt.Sprint(r.Change.Done, " of ", r.Change.Total))
}

func undone(r api.Rollout) bool {
	return r.State == api.RolloutReverting || r.State == api.RolloutReverted
}

// compareResults compares each finished rollout across the surfaces, and with its result when it was first seen.
func (c *comparison) compareResults(results map[string]api.Rollout) {
	list := c.page("/rollouts")
	for _, r := range c.rollouts {
		first, known := results[r.ID]
		if known && undone(r) && !undone(first) { // a revert is a new outcome
			delete(results, r.ID)
			known = false
		}
		switch {
		case known:
			c.noteFrozen(fromEarlier, first)
			c.noteFrozen(fromAPI, r)
			c.noteResult(fromEarlier, expectedAfter(first, r))
		case r.Ended:
			results[r.ID] = r
		default:
			continue
		}
		c.noteResult(fromAPI, r)
		c.note(factResult, "progress of "+r.ID, fromAPI, progressOf(r))
		if row := element(list, "tr", "rollout-"+r.ID); row != "" {
			c.note(factResult, "state of "+r.ID, fromPage, text(stateIn(row)))
			bar := find(list, `id="rollout-`+r.ID+`".*?<div class="progress">(.*?)</tr>`) // the reason before it may count hosts too
			c.note(factResult, "progress of "+r.ID, fromPage, text(find(visible(bar), `(\d+ of \d+)`)))
		}
		if name := fmt.Sprintf("{name=%q,rollout=%q}", r.Name, r.ID); c.scrape.get("afloat_rollout_hosts%s", name) != absent {
			c.note(factResult, "counts of "+r.ID, fromMetrics, text(fmt.Sprint(c.scrape["afloat_rollout_hosts_done"+name], " of ", c.scrape["afloat_rollout_hosts"+name])))
		}
		if ids := sortedKeys(results); !known || r.ID == ids[int(c.now().Unix()/60)%len(ids)] { // a command for each would be slow
			c.compareDetails(r)
		}
	}
	for id := range results {
		if !slices.ContainsFunc(c.rollouts, func(r api.Rollout) bool { return r.ID == id }) {
			c.noteResult(fromEarlier, results[id])
			c.note(factResult, "state of "+id, fromAPI, absent)
		}
	}
}

// stateIn returns the first word of a text that is the state of a rollout.
func stateIn(text string) string {
	return find(strings.ToLower(text), `\b(running|held|paused|complete|incomplete|aborted|reverting|reverted)\b`)
}

// compareDetails reads "afloat rollout status" and the rollout's own page.
func (c *comparison) compareDetails(r api.Rollout) {
	status, page := c.cli("rollout", "status", r.ID), c.page("/rollouts/"+r.ID)
	c.note(factResult, "state of "+r.ID, fromCLI, text(stateIn(find(status, `State:? +(.*)`))))
	c.note(factResult, "progress of "+r.ID, fromCLI, text(find(status, `Progress:? +[^\n]*?(\d+ of \d+)`)))
	c.note(factResult, "state of "+r.ID, fromPage, text(stateIn(visible(find(page, `<h1>(.*?)</h1>`)))))
	c.note(factResult, "progress of "+r.ID, fromPage, text(find(visible(find(page, `id="figures"(.*)`)), `(\d+ of \d+)`)))
	end := absent
	if t, err := time.Parse("2006-01-02 15:04", find(visible(page), `ended (\S+ \S+) UTC`)); err == nil {
		end = moment(t, 0, time.Minute-time.Second)
	}
	c.note(factResult, "end of "+r.ID, fromPage, end)
}
