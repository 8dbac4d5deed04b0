package converge

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestSoftRebootSurvivesAPowerCutAnywhere(t *testing.T) {
	d := wire.Desired{Generation: 1, Mode: fleet.ModeAct, Action: wire.ActionPackages, Nonce: "n", Soft: true,
		Packages: packages.Order{Set: strings.Repeat("a", 32), Then: packages.ThenReboot}}
	for cut := -1; cut < 20; cut++ {
		w, soft := newUpdateWorld(t, false), 0
		var a Action
		for step := 0; a.Kind != Wait && step < 100; step++ {
			w.now += time.Second
			a = Next(&d, w.j, w.o, w.now)
			switch w.fold(a.Record); {
			case step == cut:
				w.boot()
			case a.Kind == Perform && a.Soft:
				soft++
				w.fold(Stepped(a, w.o, Outdated{}, nil))
			default:
				w.apply(a)
				w.o.Ready.Update.Kernel = "" // this update has none
			}
		}
		if a.Kind != Wait || w.o.Out || soft > 1 || w.installed != (a.Phase == wire.PhaseApplied) || cut < 0 && (soft != 1 || w.boots != 1 || !w.installed) {
			t.Errorf("cut at step %d: %s %q after %d soft reboots and %d boots, out: %v", cut, a.Phase, a.Reason, soft, w.boots, w.o.Out)
		}
	}
}
