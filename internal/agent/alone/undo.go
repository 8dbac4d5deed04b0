package alone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/agent/disk"
	"github.com/afloat-project/afloat/internal/agent/executor"
	"github.com/afloat-project/afloat/internal/agent/update"
	"github.com/afloat-project/afloat/internal/base/nearest"
	"github.com/afloat-project/afloat/internal/base/problem"
	"github.com/afloat-project/afloat/internal/host/pkgmgr"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/restart"
)

// UndoRequest describes an undo.
type UndoRequest struct {
	Rules
	// Package is a source or binary package.
	Package string
	// DowngradeData allows an earlier series of a data store. Force keeps the old packages although they break the host.
	DowngradeData, Force bool
}

func (req UndoRequest) names(c pkgmgr.Change) bool {
	return c.Name == req.Package || c.Source == req.Package
}

func (h Host) noUpdateOf(name string, installed []converge.InstalledSet) error {
	var known []string
	for _, set := range installed {
		if t, err := h.Packages.Transaction(set); err == nil { // otherwise it has expired
			for _, c := range changesIn(t, set) {
				known = append(known, c.Name, c.Source)
			}
		}
	}
	return problem.WithHint(fmt.Errorf("cannot undo %s: the host keeps no update of it by afloat", name),
		"%s", cmp.Or(nearest.Name(name, known), `"afloat-agent history" lists the updates; each can be undone for three weeks`))
}

// checkUnreplaced fails if the named package no longer has the version that afloat's last kept update gave it.
// The undo would change nothing, and block a version that is not at fault.
func (h Host) checkUnreplaced(ctx context.Context, unit []pkgmgr.Change, req UndoRequest) error {
	inspector, able := h.Packages.Manager.(pkgmgr.Inspector)
	if !able {
		return nil
	}
	named := slices.DeleteFunc(slices.Clone(unit), func(c pkgmgr.Change) bool { return !req.names(c) })
	replaced, _ := inspector.Replaced(ctx, pkgmgr.Transaction{Changes: named}) // the undo reports a database that cannot be read
	if len(replaced) < len(named) || len(named) == 0 {
		return nil
	}
	return problem.WithHint(fmt.Errorf("cannot undo %s: %s has version %s, and afloat can take back only its update to %s", req.Package, replaced[0].Name, replaced[0].Version, named[0].Version),
		"install the version that you want with the package manager")
}

// Undo restores the version that a package had before afloat last updated it, and blocks the newer one.
func (h Host) Undo(ctx context.Context, req UndoRequest) (*Run, error) {
	return h.do(ctx, KindUndo, req.Rules, func(r *runner) error {
		set, unit := r.findInstalled(req.names)
		if len(unit) == 0 {
			return declined{h.noUpdateOf(req.Package, r.journal().Installed)}
		}
		if err := h.checkUnreplaced(ctx, unit, req); err != nil {
			return declined{err}
		}
		r.run.Rules, r.run.NoReboot = h.feasible(ctx, req.Rules)
		running, err := r.Machine.Kernel()
		if err != nil {
			return err
		}
		runs := update.BlockOf(unit).Kernel == running.Release
		if runs && !r.run.Rules.Reboot {
			return declined{fmt.Errorf("cannot undo the running kernel without a reboot: %s", cmp.Or(r.run.NoReboot, "add --reboot"))}
		}
		r.run.Rules.Restart = req.Restart || runs
		o := r.undoOrder(set, unit)
		o.Asked, o.Desired.Guarded, o.Desired.DowngradeData = true, !req.Force, req.DowngradeData
		p, err := h.previewUndo(ctx, r.journal().Installed, o.Desired.Packages, req)
		if _, lacksFlag := errors.AsType[crossesSeries](err); lacksFlag {
			return declined{err}
		}
		if err == nil { // otherwise the order reports the error
			for _, line := range p.Lines() {
				r.say(line)
			}
		}
		return r.give(ctx, o)
	})
}

// UndoPreview is what an undo would do.
type UndoPreview struct {
	Undo     []Change        `json:"undo"`
	Services restart.Outcome `json:"services,omitzero"`
	// DataStores are the servers of data stores among Undo, and Crossings describes those that return to an earlier series.
	DataStores []string `json:"data_stores,omitempty"`
	Crossings  []string `json:"crossings,omitempty"`
	// Stays is why some packages are not undone, or "".
	Stays string `json:"stays,omitempty"`
}

// PreviewUndo changes nothing. It fails if the undo would be refused.
func (h Host) PreviewUndo(ctx context.Context, req UndoRequest) (*UndoPreview, error) {
	j, err := disk.ReadJournal(h.State)
	if err != nil {
		return nil, err
	}
	set, unit := h.findInstalled(j.Installed, req.names)
	if len(unit) == 0 {
		return nil, h.noUpdateOf(req.Package, j.Installed)
	}
	if err := h.checkUnreplaced(ctx, unit, req); err != nil {
		return nil, err
	}
	return h.previewUndo(ctx, j.Installed, undoOf(set, unit, req.then()), req)
}

// crossesSeries is the refusal of an undo that DowngradeData would allow.
type crossesSeries struct{ error }

func (e crossesSeries) Unwrap() error { return e.error }

func (h Host) previewUndo(ctx context.Context, installed []converge.InstalledSet, order packages.Order, req UndoRequest) (*UndoPreview, error) {
	prepared, err := h.Packages.PrepareUndo(installed, order, req.DowngradeData)
	if err != nil {
		err = fmt.Errorf("cannot undo %s: %w", req.Package, err)
		if _, withFlag := h.Packages.PrepareUndo(installed, order, true); withFlag == nil {
			err = crossesSeries{problem.WithHint(err, "--downgrade-data takes it back all the same; have a backup from the old series at hand")}
		}
		return nil, err
	}
	p := &UndoPreview{Undo: []Change{}, Stays: prepared.WhyStays}
	var names []string
	for _, w := range prepared.Undoes {
		t, err := h.Packages.Transaction(w.Of)
		if err != nil {
			return nil, err
		}
		for _, c := range t.Part(w.Units).Changes {
			p.Undo, names = append(p.Undo, Change{c.Name, c.Arch, c.Source, c.Version, c.Old}), append(names, c.Name)
			if h.Packages.DataStores.Has(c.Name) {
				p.DataStores = append(p.DataStores, c.Name)
			}
			if crossing, crosses := h.Packages.DataStores.Crossing(c.Name, c.Old, c.Version); crosses {
				p.Crossings = append(p.Crossings, c.Name+" returns to series "+crossing.From)
			}
		}
	}
	services, err := executor.NewRunner(h.Options).Services(ctx, time.Time{})
	if p.Services = (restart.Rules{}).Forecast(services, names); order.Then == packages.ThenNothing {
		p.Services = p.Services.Withheld()
	}
	return p, err
}

// Lines describes the undo for people.
func (p *UndoPreview) Lines() []string {
	var lost []string
	for _, c := range p.Undo {
		lost = append(lost, cmp.Or(c.Source, c.Name)+" "+c.From)
	}
	lines := []string{
		"Packages: " + strings.Join(bySource(p.Undo), ", "),
		"Restarts: " + cmp.Or(strings.Join(p.Services.Restart, ", "), "no service"),
		"Fixes lost: all that came with " + strings.Join(slices.Compact(lost), ", "),
	}
	for _, name := range p.DataStores {
		lines = append(lines, "Data store: "+name+" goes back, and its data is not restored")
	}
	for _, crossing := range p.Crossings {
		lines = append(lines, "Data store: "+crossing+", which may lose its data")
	}
	if p.Stays != "" {
		lines = append(lines, "Stays: "+p.Stays)
	}
	return lines
}
