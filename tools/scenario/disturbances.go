package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/verdict"
	"github.com/afloat-project/afloat/internal/sim"
)

// disturbance returns the statement that starts one.
func disturbance(d sim.Disturbance) statement {
	return statement{"HOSTS DURATION", 2, 2, func(r *runner, _ context.Context, l line) error {
		lasts, err := parseDuration(l.args[1])
		if err != nil {
			return err
		}
		return r.eachMachine(l.args[0], func(agents *sim.Agents, i int) {
			if r.audits(agents) {
				r.auditor.disturbed(i, lasts)
			}
			agents.Disturb(i, d, lasts)
		})
	}}
}

// defect returns the statement that declares a version to be bad, in the way of an example.
func defect(like sim.Defect) statement {
	return statement{"NAME VERSION [HOSTS [DELAY]]", 2, 4, func(r *runner, _ context.Context, l line) error {
		after, err := parseDuration(l.arg(3, "0s"))
		d := like
		d.Name, d.Version, d.Hosts, d.After = l.args[0], l.args[1], l.arg(2, "*"), after
		if err := cmp.Or(err, packages.CheckName(d.Name), checkGlob(d.Version), checkGlob(d.Hosts)); err != nil {
			return err
		}
		r.repository.AddDefect(d)
		for i := range r.hosts {
			r.agents.AwaitDefects(i, d.Name)
		}
		for i := range r.lone.hosts {
			r.lone.agents.AwaitDefects(i, d.Name)
		}
		return nil
	}}
}

// localBlock sets or lifts the block that a run without the server has left on hosts.
func (r *runner) localBlock(_ context.Context, l line) error {
	block := sim.LocalBlock{Name: l.args[1], Version: l.args[2],
		Evidence: verdict.Evidence{Symptom: verdict.Symptom{Code: verdict.UnitFailed, Unit: l.args[1] + ".service"}, Failures: 2, Cures: 1, Isolated: true}}
	if err := cmp.Or(packages.CheckName(block.Name), packages.CheckVersion(block.Version)); err != nil {
		return err
	}
	how := l.arg(3, string(verdict.AtFault))
	switch how {
	case string(verdict.AtFault), "off":
	case string(verdict.Suspected):
		block.Evidence.Failures = 1
	default:
		return fmt.Errorf("unknown verdict %q; use at-fault, suspected or off", how)
	}
	return r.changeFaults(l.args[0], func(f *sim.PackageFaults) {
		f.Blocks = slices.DeleteFunc(f.Blocks, func(b sim.LocalBlock) bool { return b.Name == block.Name })
		if how != "off" {
			f.Blocks = append(f.Blocks, block)
		}
	})
}

// sharedDefect is a version that fails the checks of other hosts for as long as any host has it.
type sharedDefect struct {
	name, version, clients string
	active                 bool
}

func (r *runner) badFor(_ context.Context, l line) error {
	r.sharedDefects = append(r.sharedDefects, &sharedDefect{name: l.args[0], version: l.args[1], clients: l.args[2]})
	return cmp.Or(packages.CheckName(l.args[0]), packages.CheckVersion(l.args[1]), checkGlob(l.args[2]))
}

// failClients starts and ends the outages that shared defects cause.
func (w *world) failClients() {
	for _, d := range w.sharedDefects {
		was := d.active
		d.active = false
		for i := range w.hosts {
			d.active = d.active || w.agents.Updated(i, d.name) == d.version
		}
		for i, h := range w.hosts {
			switch {
			case d.active == was || !sim.Match(d.clients, h.name):
			case d.active:
				w.agents.Disturb(i, sim.Outage, 52*week)
			default:
				w.agents.Repair(i)
			}
		}
	}
}
