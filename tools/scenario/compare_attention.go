package main

import (
	"context"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// compareAttention checks that the worst risk is listed, and that nothing is while all is well.
func (c *comparison) compareAttention() {
	var items, codes []string
	for _, item := range c.overview.Needs {
		items = append(items, item.Text)
		if !c.awaitsDecision(item) {
			codes = append(codes, item.Code)
		}
	}
	status, page := c.cli("status", "-o", "wide"), element(c.page("/"), "section", "attention")
	printed := slices.DeleteFunc(strings.Split(status, "\n"), func(line string) bool {
		return !strings.HasPrefix(line, "! ") && !strings.HasPrefix(line, "  also: ")
	})
	c.note(factHealthy, "number of alerts", fromAPI, number(len(items)))
	c.note(factHealthy, "number of alerts", fromCLI, number(len(printed)))
	c.note(factHealthy, "number of items", fromAPI, number(len(c.overview.Items)))
	c.note(factHealthy, "number of items", fromCLI, number(strings.Count("\n"+status, "\n! ")))
	c.note(factHealthy, "number of items", fromPage, figure(page, `^(\d+) items? needs? attention`, number(0)))
	counted := 0
	for _, k := range attention.Kinds() {
		counted += int(c.scrape.get("afloat_attention_items{kind=%q,severity=%q}", k.Name, k.Severity).least)
	}
	c.note(factHealthy, "number of items", fromMetrics, number(counted))
	for i, v := range c.cves {
		exposed := c.hostsWith(func(h hostFacts) bool {
			return h.online && slices.ContainsFunc(h.lacks, func(n lack) bool { return n.subject == string(v.id) })
		})
		if !v.exploited || len(exposed) == 0 || c.beingFixed(i) {
			continue
		}
		c.note(factExploited, string(v.id), fromTruth, text(v.id))
		for from, listed := range map[source]string{fromAPI: strings.Join(items, "\n"), fromCLI: strings.Join(printed, "\n"), fromPage: page} {
			c.note(factExploited, string(v.id), from, text(find(listed, "("+string(v.id)+")")))
		}
	}
	if len(c.hostsWith(func(h hostFacts) bool { return h.condition() != upToDate || !c.agents.Healthy(h.index) })) == 0 {
		c.note(factHealthy, "items of a healthy fleet", fromTruth, text("none"))
		c.note(factHealthy, "items of a healthy fleet", fromAPI, text(strings.Join(append(codes, "none")[:max(1, len(codes))], " ")))
	}
}

// beingFixed reports whether a rollout that still takes hosts brings a live patch for the CVE with an
// index. Such a CVE needs no operator before its deadline.
func (c *comparison) beingFixed(cve int) bool {
	return slices.ContainsFunc(c.rollouts, func(r api.Rollout) bool {
		name, live := strings.CutPrefix(r.Target, "live ")
		takes := r.State == api.RolloutRunning || r.Coverage != nil && r.Halted == "" && r.Late == ""
		return live && takes && slices.Contains(c.cves[cve].patches, name)
	})
}

// awaitsDecision reports whether an item is a held or paused rollout, which needs an operator in any fleet.
func (c *comparison) awaitsDecision(item api.Alert) bool {
	return slices.ContainsFunc(c.rollouts, func(r api.Rollout) bool {
		return r.ID == item.Rollout && (r.State == api.RolloutHeld || r.Paused())
	})
}

// follow pastes the next step of each attention item into a shell, once per script. A step may change the others.
func (r *runner) follow(ctx context.Context, _ line) error {
	return r.look(ctx, func(c *comparison) {
		for followed := r.comparer.followed; ; {
			items := fetch[api.Overview](c.surfaces, fromAPI, api.PathNow).Needs
			at := slices.IndexFunc(items, func(item api.Alert) bool { return !followed[item.Do] })
			if at < 0 {
				return
			}
			step, outcome := items[at].Do, "accepted"
			followed[step] = true
			if !strings.Contains(step, "afloat ") {
				outcome = "no command of afloat"
			} else if _, refused := c.run("bash", "-c", step); refused != nil {
				outcome = refused.Error()
			}
			c.note(factNextStep, step, fromTruth, text("accepted"))
			c.note(factNextStep, step, fromCLI, text(outcome))
		}
	})
}
