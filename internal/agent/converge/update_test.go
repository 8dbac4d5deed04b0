package converge

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// updateWorld is a host whose update brings a new kernel.
type updateWorld struct {
	t               *testing.T
	j               Journal
	o               Observed
	now             time.Duration
	sick, installed bool
	next            string // the kernel of the next boot only
	boots           int
}

func (w *updateWorld) boot() {
	w.boots++
	w.o.Boot, w.o.Kernel.Release, w.next = fmt.Sprint("boot", w.boots), cmp.Or(w.next, w.o.Default), ""
	w.o.Probes, w.o.Ready, w.now = Probes{}, Ready{}, time.Second
}

func (w *updateWorld) fold(r Record) {
	var err error
	if r.Uptime = w.now; r.Kind != "" {
		if w.j, err = w.j.Fold(r); err != nil {
			w.t.Fatal(err)
		}
	}
}

// run follows an order to its end. The power fails before the effect of each action that cuts names.
func (w *updateWorld) run(generation uint64, undo bool, cuts func(step int) bool) Action {
	d := wire.Desired{Generation: generation, Mode: fleet.ModeAct}
	d.Action, d.Packages, d.Nonce = wire.ActionPackages, packages.Order{Undo: undo, Set: strings.Repeat("a", 32), Then: packages.ThenRestartOrReboot}, fmt.Sprint("n", generation)
	for step := range 200 {
		w.now += time.Second
		a := Next(&d, w.j, w.o, w.now)
		if a.Kind == Wait {
			return a
		}
		if w.fold(a.Record); cuts(step) {
			w.boot()
			continue
		}
		w.apply(a)
	}
	w.t.Fatalf("the update does not end: %+v", w.j.Update)
	return Action{}
}

func (w *updateWorld) apply(a Action) {
	switch a.Kind {
	case Prepare:
		w.o.Ready = Ready{Nonce: a.Nonce, Out: w.o.Out, Until: w.now + time.Minute, Update: PreparedUpdate{Kernel: "new"}}
	case Leave, Enter:
		if w.o.Out = a.Kind == Leave; !w.o.Out && w.sick && w.installed {
			w.t.Fatal("a sick host returned to rotation")
		}
	case Probe:
		if w.o.Probes.Known = true; w.sick && w.installed {
			w.o.Probes.Failed = "sick"
		}
	case Commit:
		if w.o.Default = a.Object; !w.o.Probes.Known || w.o.Probes.Failed != "" {
			w.t.Fatal("an untried kernel became the default")
		}
	case Perform:
		switch w.o.Probes = (Probes{}); {
		case !w.o.Out:
			w.t.Fatalf("%s in rotation", a.Update.Step)
		case a.Update.Step == StepBooting:
			if w.next = a.Object; a.Back {
				w.o.Default = a.Object
			}
			w.boot()
			return
		case a.Update.Step == StepChange:
			if w.installed, w.o.Default = !a.Update.Undo, "old"; !w.installed && w.o.Kernel.Release == "new" {
				w.t.Fatal("the running kernel was removed")
			}
		}
		w.fold(Stepped(a, w.o, Outdated{Restart: []string{"web.service"}}, nil))
	}
}

func newUpdateWorld(t *testing.T, sick bool) *updateWorld {
	w := &updateWorld{t: t, sick: sick, o: Observed{Ceiling: fleet.ModeAct, Limits: DefaultLimits(), Abilities: wire.Actions(), Default: "old"}}
	w.boot()
	return w
}

// check compares what the host reports with what it has.
func (w *updateWorld) check(a Action, wantInstalled bool) {
	kernel := map[bool]string{true: "new", false: "old"}[w.installed]
	if w.installed != wantInstalled || w.installed != (len(w.j.Installed) == 1) || w.o.Out || w.o.Kernel.Release != kernel || w.o.Default != kernel {
		w.t.Errorf("%s %q: installed %v, out %v, runs %s, default %s, journal %+v", a.Phase, a.Reason, w.installed, w.o.Out, w.o.Kernel.Release, w.o.Default, w.j.Update)
	}
}

func TestUpdateSurvivesTwoPowerCutsAnywhere(t *testing.T) {
	never := func(int) bool { return false }
	for first := range 30 {
		for second := first; second < 30; second++ {
			cuts := func(step int) bool { return step == first || step == second }
			w := newUpdateWorld(t, false)
			a := w.run(1, false, cuts) // a cut during the health checks may fail it
			w.check(a, a.Phase == wire.PhaseApplied)

			w = newUpdateWorld(t, true)
			if a = w.run(1, false, cuts); a.Phase != wire.PhaseFailed || w.j.LastExecuted != "" {
				t.Errorf("a bad update ended as %s %q", a.Phase, a.Reason)
			}
			w.check(a, false)

			w = newUpdateWorld(t, false)
			w.check(w.run(1, false, never), true)
			if w.check(w.run(2, true, cuts), false); t.Failed() {
				t.Fatalf("with power cuts at steps %d and %d", first, second)
			}
		}
	}
}

func TestInstallationThatKeepsTakingTheHostDownIsUndone(t *testing.T) {
	w := newUpdateWorld(t, false)
	a := w.run(1, false, func(step int) bool {
		return step%2 == 0 && w.j.Update != nil && !w.j.Update.Undo && w.j.Boot == w.o.Boot
	})
	if w.check(a, false); !strings.Contains(a.Reason, "went down 3 times during the installation") || len(w.j.Crashes) > 0 {
		t.Errorf("got %q and crashes %v", a.Reason, w.j.Crashes)
	}
}

func TestGenerationKeepsItsPackageOrder(t *testing.T) {
	d := wire.Desired{Generation: 1, Action: wire.ActionPackages, Nonce: "n", Packages: packages.Order{Set: strings.Repeat("a", 32), Then: packages.ThenRestart}}
	j := Journal{Desired: d}
	if why := refuseDesired(&j, &d); why != "" {
		t.Errorf("the same order was refused: %s", why)
	}
	if d.Packages.Undo = true; refuseDesired(&j, &d) == "" {
		t.Error("another order of the same generation was accepted")
	}
}
