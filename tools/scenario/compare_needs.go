package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
)

func statedNames(all []api.Need) value {
	keys := map[string]bool{}
	for _, n := range all {
		keys[string(n.Kind)+":"+n.Subject] = true
	}
	return names(sortedKeys(keys))
}

func trueNames(hosts ...hostFacts) value {
	keys := map[string]bool{}
	for _, h := range hosts {
		for _, n := range h.lacks {
			keys[n.kind+":"+n.subject] = true
		}
	}
	return names(sortedKeys(keys))
}

// compareExposure checks the exposure journal against the truth that the needs are checked against.
func (c *comparison) compareExposure() {
	for _, v := range c.cves {
		if v.needed().IsZero() {
			continue
		}
		id := string(v.id)
		stated := fetch[api.Exposure](c.surfaces, fromAPI, api.PathExposure+"?cve="+id).Hosts
		c.note(factExposed, id, fromTruth, names(c.hostsWith(func(h hostFacts) bool {
			return h.online && slices.ContainsFunc(h.lacks, func(n lack) bool { return n.subject == id })
		})))
		c.note(factExposed, id, fromAPI, names(c.hostsWith(func(h hostFacts) bool {
			return h.online && slices.ContainsFunc(stated, func(e api.HostExposure) bool { return e.Name == h.name && e.Cover == api.CoverNone })
		})))
	}
}

// compareNeeds compares the condition of each host, and its open needs.
func (c *comparison) compareNeeds() {
	for from, list := range map[source]api.NeedReport{fromAPI: fetch[api.NeedReport](c.surfaces, fromAPI, api.PathNeeds), fromCLI: cliJSON[api.NeedReport](c.surfaces, "need", "list")} {
		c.note(factCondition, upToDate, from, number(list.Summary.UpToDate))
		c.note(factCondition, inNeed, from, number(list.Summary.InNeed))
		c.note(factCondition, unknown, from, number(list.Summary.Unknown))
		c.note(factOverdue, "hosts", from, number(list.Summary.Overdue.Count))
		c.note(factNeeds, "of the fleet", from, statedNames(list.Needs))
		open := 0
		for _, state := range api.NeedStates() {
			open += list.Summary.States[state]
			c.note(factNeeds, string(state), from, number(list.Summary.States[state]))
		}
		c.note(factNeeds, "count", from, number(open))
	}
	for _, state := range api.NeedStates() {
		c.note(factNeeds, string(state), fromMetrics, c.scrape.get("afloat_needs{state=%q}", state))
	}
	for _, condition := range []string{upToDate, inNeed, unknown} {
		c.note(factCondition, condition, fromMetrics, c.scrape.get("afloat_hosts_condition{condition=%q}", condition))
	}
	for _, h := range cliJSON[[]api.Host](c.surfaces, "host", "list") {
		c.note(factCondition, "of "+h.Name, fromCLI, text(h.Condition))
	}
	open := 0
	for _, h := range c.truth {
		open += len(h.lacks)
		c.note(factCondition, "of "+h.name, fromTruth, text(h.condition()))
		c.note(factCondition, "of "+h.name, fromAPI, text(fetch[api.Host](c.surfaces, fromAPI, api.PathHosts+"/"+h.name).Condition))
		c.compareNeedsOf(h, fetch[api.NeedReport](c.surfaces, fromAPI, api.PathNeeds+"?select="+url.QueryEscape("name="+h.name)).Needs)
	}
	c.note(factNeeds, "count", fromTruth, number(open))
	c.note(factNeeds, "of the fleet", fromTruth, trueNames(c.truth...))
}

func (c *comparison) compareNeedsOf(h hostFacts, stated []api.Need) {
	c.note(factNeeds, "of "+h.name, fromTruth, trueNames(h))
	c.note(factNeeds, "of "+h.name, fromAPI, statedNames(stated))
	for _, n := range h.lacks {
		at := slices.IndexFunc(stated, func(s api.Need) bool { return s.Subject == n.subject })
		if at < 0 || n.severity == "" {
			continue
		}
		of := n.subject + " of " + h.name
		c.note(factSince, of, fromTruth, moment(n.since, 0, historyLag))
		c.note(factSince, of, fromAPI, moment(stated[at].Since, 0, 0))
		if late := c.now().Sub(n.since) - deadlines[n.severity]; late < 0 || late > historyLag {
			c.note(factOverdue, of, fromTruth, text(late > 0 && stated[at].State != api.NeedAccepted))
			c.note(factOverdue, of, fromAPI, text(stated[at].Overdue))
		}
	}
}

// explain checks that the CLI and the page account for each need of hosts that lack a fix.
// With a number it draws so many hosts, and otherwise it takes all.
func (r *runner) explain(ctx context.Context, l line) error {
	n, err := strconv.Atoi(l.arg(0, "1"))
	if err != nil || n < 1 {
		return fmt.Errorf("%q is not a number of hosts", l.args[0])
	}
	return r.look(ctx, func(c *comparison) {
		lacking := slices.DeleteFunc(slices.Clone(c.truth), func(h hostFacts) bool { return len(h.lacks) == 0 })
		if len(l.args) == 0 {
			n = len(lacking)
		} else if len(lacking) < n {
			c.fail(fmt.Errorf("only %d hosts lack a fix", len(lacking)))
			return
		}
		for _, i := range rand.New(rand.NewPCG(uint64(c.now().Unix()), 0)).Perm(len(lacking))[:n] {
			c.compareExplanation(lacking[i])
			r.comparer.explained++
		}
	})
}

func (c *comparison) compareExplanation(h hostFacts) {
	stated := cliJSON[api.Explanation](c.surfaces, "host", "explain", h.name).Needs
	c.note(factExplained, "needs of "+h.name, fromTruth, trueNames(h))
	c.note(factExplained, "needs of "+h.name, fromCLI, statedNames(stated))
	shown := map[source]string{fromCLI: c.cli("host", "explain", h.name), fromPage: visible(c.page("/hosts/" + h.name))}
	for _, n := range stated {
		moving := n.State == api.NeedScheduled || n.State == api.NeedInProgress
		of, step := n.Subject+" of "+h.name, n.Do
		if step == "afloat host explain "+h.name { // the user is already here, so the answer must be too
			step = remedy(n.Code)
		}
		c.note(factExplained, of, fromTruth, text("complete"))
		steps := map[source]string{fromCLI: step, fromPage: buttonFor(step)}
		for from, output := range shown {
			verdict, has := "complete", func(part string) bool { return part != "" && strings.Contains(plain(output), plain(part)) }
			switch {
			case !has(n.Subject):
				verdict = "not named"
			case !slices.Contains(api.NeedStates(), n.State) || !has(n.Label()):
				verdict = "no state"
			case !moving && !has(n.Code):
				verdict = "no reason code"
			case !has(wording(n.Detail)) || !moving && n.State != api.NeedAccepted && !has(steps[from]):
				verdict = "no next step"
			}
			c.note(factExplained, of, from, text(verdict))
		}
	}
}

// buttonFor returns the text that a page has in place of a next step.
func buttonFor(step string) string {
	for command, button := range map[string]string{"fix ": "Fix now", "host refresh": "Refresh package lists", "resume --all": "Resume all", "policy resume": "Resume", "unblock": "Unblock"} {
		if strings.HasPrefix(step, "afloat "+command) {
			return button
		}
	}
	return strings.NewReplacer("afloat policy show", "View policy", "afloat rollout status", "View rollout", "afloat rollout evidence", "View rollout",
		"run ", "use ", "Run ", "Use ").Replace(step)
}

// remedy returns the last sentence of a code's documented action, up to its first command.
// If that leads back to the explanation, it returns the label of what ends the host's wait.
func remedy(code string) string {
	for _, e := range reason.All() {
		if string(e.Code) == code && !strings.Contains(e.Action, "host explain") {
			return find(e.Action, "^(?:.*\\. )?([^`]*)")
		}
	}
	return "Ends when:"
}

// plain removes the differences of case, hyphens and line breaks between a value and its display.
func plain(s string) string {
	return strings.Join(strings.Fields(strings.ReplaceAll(strings.ToLower(s), "-", " ")), " ")
}

// wording returns a sentence up to its first time, which each surface formats in its own way.
func wording(sentence string) string { return find(sentence, `^(.*?)(?:\d{4}-\d\d-\d\d|\.?$)`) }
