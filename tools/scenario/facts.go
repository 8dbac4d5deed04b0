package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/afloat-project/afloat/internal/sim"
)

// hostFact returns a function that describes one aspect of a host's true state.
func (w *world) hostFact(name string) (func(i int) string, error) {
	counter := func(of func(sim.HostState) int) func(int) string {
		return func(i int) string { return strconv.Itoa(of(w.agents.State(i)) - of(w.hosts[i].measured)) }
	}
	switch name {
	case "reboots":
		return counter(func(s sim.HostState) int { return s.Boots }), nil
	case "restarts":
		return counter(func(s sim.HostState) int { return s.Restarts }), nil
	case "drains":
		return counter(func(s sim.HostState) int { return s.Drains }), nil
	case "pending":
		return func(i int) string { return joinValues(pendingWork(w.agents.State(i))) }, nil
	}
	if !slices.Contains(sim.Parts, sim.Part(name)) {
		return nil, fmt.Errorf("unknown fact %q; use pending, reboots, restarts, drains or one of %v", name, sim.Parts)
	}
	return func(i int) string { return joinValues(w.agents.Runs(i, sim.Part(name))) }, nil
}

func joinValues(all []string) string { return cmp.Or(strings.Join(all, "+"), "none") }

func pendingWork(s sim.HostState) (all []string) {
	if s.PendingKernel != "" {
		all = append(all, "kernel")
	}
	if s.NeedsReboot {
		all = append(all, "reboot")
	}
	if s.NeedsRestart {
		all = append(all, "restart")
	}
	return all
}

// countBy counts the online hosts by PREFIX:VALUE.
func (w *world) countBy(value func(i int) string) map[string]int {
	count := map[string]int{}
	for i, h := range w.hosts {
		if prefix, _, _ := strings.Cut(h.name, "-"); w.agents.Online(i) {
			count[prefix+":"+value(i)]++
		}
	}
	return count
}

func (r *runner) measure(context.Context, line) error {
	for i, h := range r.hosts {
		h.measured = r.agents.State(i)
	}
	return nil
}

func (r *runner) printHosts(_ context.Context, l line) error {
	value, err := r.hostFact(l.args[0])
	if err != nil {
		return err
	}
	return r.say(fmt.Sprint(l.args[0], " ", r.countBy(value)))
}

func (r *runner) expectHosts(_ context.Context, l line) error {
	value, err := r.hostFact(l.args[0])
	if err != nil {
		return err
	}
	return r.compareCounts(l.args[0], r.countBy(value), l.args[1:])
}
