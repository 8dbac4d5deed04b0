package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/model/wire"
	"github.com/afloat-project/afloat/internal/sim"
)

const maxLoneHosts = 100

func (r *runner) addLone(_ context.Context, l line) error {
	n, err := strconv.Atoi(l.args[1])
	if room := maxLoneHosts - len(r.lone.hosts); err != nil || n < 1 || n > room {
		return fmt.Errorf("%q is not a number of lone hosts between 1 and %d", l.args[1], room)
	}
	prefix := l.args[0]
	if strings.Contains(prefix, "/") {
		return fmt.Errorf("the prefix %q has a slash", prefix)
	}
	o, err := parseLoneOptions(l.args[2:])
	if err != nil {
		return err
	}
	for range n {
		r.joined[prefix]++
		r.addLoneHost(fmt.Sprintf("%s-%d", prefix, r.joined[prefix]), o)
	}
	return nil
}

func parseLoneOptions(words []string) (o loneOptions, err error) {
	o.at = 6 * time.Hour
	for _, word := range words {
		switch key, value, _ := strings.Cut(word, "="); {
		case word == "checks":
			o.checks = wire.HealthChecks{{Kind: wire.UnitCheck, Target: "app.service"}}
		case key == "watch":
			o.watch, err = parseDuration(value)
		case key == "at":
			var t time.Time
			t, err = time.Parse("15:04", value)
			o.at = t.Sub(t.Truncate(day))
		default:
			err = fmt.Errorf("unknown option %q; use at=HH:MM, watch=DURATION or checks", word)
		}
		if err != nil {
			return o, err
		}
	}
	return o, nil
}

// eachMachine is each for a statement that also applies to lone hosts. do gets the host's place in its agents.
func (r *runner) eachMachine(glob string, do func(agents *sim.Agents, i int)) error {
	err := r.each(glob, func(i int) { do(r.agents, i) })
	for i, h := range r.lone.hosts {
		if sim.Match(glob, h.name) {
			do(r.lone.agents, i)
			err = nil
		}
	}
	return err
}

// audits reports whether the script checks the fleet's invariants on some agents.
func (w *world) audits(agents *sim.Agents) bool { return w.auditor != nil && agents == w.agents }

// printRuns shows a lone host's runs since the last such line, and its blocks, like a command with the last run's exit code.
func (r *runner) printRuns(_ context.Context, l line) error {
	i := slices.IndexFunc(r.lone.hosts, func(h *loneHost) bool { return h.name == l.text })
	if i < 0 {
		return fmt.Errorf("no lone host is named %q", l.text)
	}
	h := r.lone.hosts[i]
	blocks, err := update.ReadBlocks(h.agent.State)
	if err != nil {
		return err
	}
	lines := h.log
	for _, b := range blocks {
		lines = append(lines, fmt.Sprintf("%s %s: %s", cmp.Or(string(b.Verdict), "blocked"), b, b.Why()))
	}
	r.output, r.exit, h.log = strings.Join(lines, "\n"), h.exit, nil
	return r.say("runs " + h.name + "\n" + r.output)
}
