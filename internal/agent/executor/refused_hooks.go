package executor

import (
	"path/filepath"
	"slices"

	"github.com/afloat-project/afloat/internal/agent/converge"
	"github.com/afloat-project/afloat/internal/base/hook"
	"github.com/afloat-project/afloat/internal/host/drain"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// The directories of the hooks that a change runs, by the step that needs them.
var (
	rotationHooks = []string{drain.DrainHooks, drain.ReturnHooks}
	installHooks  = []string{drain.InstalledHooks}
	checkHooks    = []string{vetoHooks, "checks.d"}
	updateHooks   = slices.Concat(rotationHooks, installHooks, checkHooks)
)

// RefusedHooks returns why the agent would not run some of the hooks that an update needs, with one entry
// for each directory. No update begins while there is one.
func (h *Executor) RefusedHooks() []string { return h.refusedIn(updateHooks) }

// ProbeWarnings returns a warning if the agent refuses a program in probes.d. That stops no update,
// because a probe that fails before a change is ignored.
func (h *Executor) ProbeWarnings() []string {
	if _, err := hook.In(filepath.Join(h.config, "probes.d")); err != nil {
		return []string{"updates go ahead without a refused probe, and the agent loads no new live patch: " + err.Error()}
	}
	return nil
}

// RefusedUndoHooks is RefusedHooks for an undo, which ends even if a hook in installed.d fails.
func (h *Executor) RefusedUndoHooks() []string { return h.refusedIn(rotationHooks, checkHooks) }

// undrainable returns converge.Observed.RefusedHooks. It reads nothing unless an order may begin a drain.
// The other hooks run before the drain too, and stop the order there.
func (h *Executor) undrainable(j *converge.Journal) string {
	d := &j.Desired
	orderIsOpen := d.Action != wire.ActionLive && j.LastSatisfied != d.Nonce
	mayDrain := j.Turning != converge.TurningOut && (d.Out || orderIsOpen)
	switch {
	case !mayDrain:
		return ""
	case d.Action == wire.ActionPackages && !d.Packages.Undo:
		return said(joined(h.refusedIn(rotationHooks, installHooks)))
	}
	return said(joined(h.refusedIn(rotationHooks)))
}

// refusedIn also checks the provider of a virtualisation host, which both ends of a drain run.
func (h *Executor) refusedIn(folders ...[]string) (causes []string) {
	var refusals []error
	for _, folder := range slices.Concat(folders...) {
		_, err := hook.In(filepath.Join(h.config, folder))
		refusals = append(refusals, err)
	}
	if rotation, configurable := h.hands.Rotation.(*drain.Rotation); configurable {
		refusals = append(refusals, rotation.CheckProvider())
	}
	for _, err := range refusals {
		if err != nil {
			causes = append(causes, err.Error())
		}
	}
	return causes
}
