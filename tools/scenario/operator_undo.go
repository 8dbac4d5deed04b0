package main

import (
	"context"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/model/packages"
)

// fixPackage runs "afloat fix", and notes the rollouts that it starts.
func (r *runner) fixPackage(ctx context.Context, l line) error {
	a := r.auditor
	before := a.rollouts
	if err := r.shell(ctx, line{text: "afloat fix " + l.text + " --yes --no-wait"}); err != nil {
		return err
	}
	if err := a.readRollouts(ctx); err != nil {
		return err
	}
	for _, x := range a.rollouts {
		if !slices.ContainsFunc(before, func(old api.Rollout) bool { return old.ID == x.ID }) {
			a.fixes[x.ID] = true
			a.counts.fixes++
		}
	}
	return nil
}

// undoPackage runs "afloat undo" for the newest version of a package, if hosts have got it in the last two weeks.
func (r *runner) undoPackage(ctx context.Context, l line) error {
	if err := packages.CheckName(l.text); err != nil {
		return err
	}
	a := r.auditor
	own := slices.DeleteFunc(a.revertible(), func(d delivery) bool { return d.part != partPackages || d.name != l.text })
	if len(own) == 0 {
		return nil
	}
	v := own[len(own)-1].partVersion
	if slices.ContainsFunc(a.deliveries, func(d delivery) bool { return d.part == v.part && d.name == v.name && newer(d.version, v.version) }) {
		return nil
	}
	a.counts.undos++
	a.reverted[v], a.undone[v], a.unhealthy = true, true, a.now()
	for _, d := range own {
		if p := a.policy(a.rollout(d.rollout).Name); p != nil && d.partVersion == v {
			a.undoing = append(a.undoing, undoing{d, p, a.now()})
		}
	}
	return r.shell(ctx, line{text: "afloat undo " + v.name + "=" + v.version + " --yes --no-wait --reason scenario"})
}
