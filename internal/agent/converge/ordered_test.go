package converge

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// ordered is a host that may begin to reboot into goodKernel at once: it is out.
func ordered() situation {
	s := ready()
	s.j.Desired.Live, s.j.Desired.Action, s.j.Desired.Kernel, s.j.Desired.Nonce = "", wire.ActionReboot, goodKernel, "n7"
	s.j.Turning = TurningOut
	s.o.Abilities, s.o.Out, s.o.Default = wire.Actions(), true, modelKernel.Release
	s.o.Limits.Warm = 30 * time.Minute
	s.o.Ready = Ready{Nonce: "n7", Out: true, Until: time.Hour}
	return s
}

// booted is ordered, after the boot.
func booted() situation {
	s := ordered()
	s.j.OrderedAction = &OrderedAction{Nonce: "n7", Action: wire.ActionReboot, Object: goodKernel, Order: Order{Generation: 7}, Boot: "a", Done: true}
	s.j.Nonces, s.j.LastExecuted, s.j.Cold = []string{"n7"}, "n7", true
	s.j.Ending = &Ending{Order: Order{Generation: 7}, Phase: wire.PhaseIdle}
	s.o.Kernel.Release = goodKernel
	return s
}

// exchanging is ordered, but to exchange a module, which was begun.
func exchanging() situation {
	s := ordered()
	s.j.Desired.Action, s.j.Desired.Kernel, s.j.Desired.Module = wire.ActionModule, "", "child"
	s.j.OrderedAction = &OrderedAction{Nonce: "n7", Action: wire.ActionModule, Object: "child", Order: Order{Generation: 7}, Boot: "b"}
	s.j.Nonces = []string{"n7"}
	return s
}

// restarting is ordered, but to restart a unit, which was begun.
func restarting() situation {
	s := exchanging()
	s.j.Desired.Action, s.j.Desired.Module, s.j.Desired.Restart = wire.ActionRestart, "", "web.service"
	s.j.OrderedAction.Action, s.j.OrderedAction.Object, s.j.OrderedAction.Run = wire.ActionRestart, "web.service", "run-1"
	return s
}

// failed is a host whose new kernel has not proved itself.
func failed(s *situation) {
	s.j.OrderedAction.Failed, s.j.OrderedAction.From = "no answer", &modelKernel
}

func TestNextOfOrders(t *testing.T) {
	for _, tc := range []struct {
		name   string
		from   func() situation
		change func(*situation)
		kind   Kind
		phase  wire.Phase
		reason string
	}{
		{"boots", ordered, func(s *situation) {}, Perform, wire.PhasePerforming, "reboot the host into " + goodKernel},
		{"prepares before it leaves", ordered, func(s *situation) { s.o.Out, s.j.Turning = false, TurningNot }, Prepare, wire.PhaseWaiting, "preparing to reboot"},
		{"then leaves", ordered, func(s *situation) { s.o.Out, s.o.Ready.Out, s.j.Turning = false, false, TurningNot }, Leave, wire.PhaseDraining, "draining"},
		{"asks again when it is out", ordered, func(s *situation) { s.o.Ready.Out = false }, Prepare, wire.PhaseDraining, "preparing to reboot"},
		{"was asked long ago", ordered, func(s *situation) { s.o.Ready.Until = s.now }, Prepare, wire.PhaseDraining, ""},
		{"was asked for another order", ordered, func(s *situation) { s.o.Ready.Nonce = "n6" }, Prepare, wire.PhaseDraining, ""},
		{"somebody objects", ordered, func(s *situation) { s.o.Ready.Not, s.o.Ready.Passing = "ada is logged in", true }, Wait, wire.PhaseDraining, "yet: ada is logged in"},
		{"it cannot be done", ordered, func(s *situation) { s.o.Ready.Not = "/boot is full" }, Wait, wire.PhaseRefused, goodKernel + ": /boot is full"},
		{"still draining", ordered, func(s *situation) { s.o.Out = false }, Leave, wire.PhaseDraining, "draining"},
		{"leaves though somebody else took it out", ordered, func(s *situation) { s.j.Turning = TurningNot }, Leave, wire.PhaseDraining, "draining"},
		{"not able to", ordered, func(s *situation) { s.o.Abilities = nil }, Wait, wire.PhaseRefused, "cannot reboot the host into " + goodKernel + ": the action is not enabled on this host"},
		{"able to other things", ordered, func(s *situation) { s.o.Abilities = []wire.Action{wire.ActionRestart} }, Wait, wire.PhaseRefused, "not enabled"},
		{"observe mode keeps it from preparing", ordered, func(s *situation) { s.o.Ready, s.o.Ceiling = Ready{}, fleet.ModeObserve }, Wait, wire.PhaseWaiting, "observe mode, which blocks the next step (rebooting)"},
		{"not able to leave", ordered, func(s *situation) {
			s.j.Desired.Action, s.j.Desired.Nonce, s.j.Desired.Out, s.o.Abilities = wire.ActionLive, "", true, nil
		}, Wait, wire.PhaseRefused, "cannot drain the host"},
		{"no permit", ordered, func(s *situation) { s.o.Permit = nil }, Wait, wire.PhaseDraining, "the server's permission"},
		{"no permit to leave", ordered, func(s *situation) { s.o.Permit, s.o.Out, s.j.Turning = nil, false, TurningNot }, Wait, wire.PhaseWaiting, "the server's permission"},
		{"no rollout, no permit needed", ordered, func(s *situation) { s.o.Permit, s.j.Desired.Rollout = nil, "" }, Perform, wire.PhasePerforming, ""},
		{"observe mode", ordered, func(s *situation) { s.o.Ceiling = fleet.ModeObserve }, Wait, wire.PhaseWaiting, "observe mode, which blocks the next step (rebooting)"},
		{"stop file", ordered, func(s *situation) { s.o.Stopped = true }, Wait, wire.PhaseWaiting, "stop file"},
		{"stop file holds the owner's agent too", ordered, func(s *situation) { s.o.Stopped, s.o.ByHand = true, true }, Wait, wire.PhaseWaiting, "stop file"},
		{"is on that kernel", ordered, func(s *situation) { s.o.Kernel.Release, s.o.Out, s.j.Turning = goodKernel, false, TurningNot }, Note, "", "no afloat live patch"},
		{"agent died before the boot ended", ordered, func(s *situation) {
			s.j.Nonces, s.j.OrderedAction = []string{"n7"}, &OrderedAction{Nonce: "n7", Action: wire.ActionReboot, Object: goodKernel, Boot: "b"}
		}, Perform, wire.PhasePerforming, ""},
		{"agent died before the boot ended, and the owner put the host back", ordered, func(s *situation) {
			s.j.Nonces, s.j.OrderedAction = []string{"n7"}, &OrderedAction{Nonce: "n7", Action: wire.ActionReboot, Object: goodKernel, Boot: "b"}
			s.o.Out, s.j.Turning = false, TurningNot
		}, Leave, wire.PhaseDraining, "draining"},
		{"nonce of long ago", ordered, func(s *situation) {
			s.j.Nonces, s.j.OrderedAction = []string{"n7", "n8"}, &OrderedAction{Nonce: "n8", Action: wire.ActionReboot, Done: true}
		}, Wait, wire.PhaseFailed, "already carried out (nonce n7)"},
		{"by the owner's hand: no boot", ordered, func(s *situation) { s.j.Local = &Local{Seq: 1, Generation: 7} }, Note, "", "no afloat live patch"},

		{"probes", booted, func(s *situation) {}, Probe, wire.PhaseVerifying, ""},
		{"old kernel came back", booted, func(s *situation) { s.o.Kernel.Release = modelKernel.Release }, Note, "", "did not reach"},
		{"probe fails", booted, func(s *situation) { s.o.Probes = Probes{Known: true, Failed: "no answer"} }, Note, "", "did not reach"},
		{"and it goes back", booted, failed, Perform, wire.PhasePerforming, "rebooting into the previous kernel " + modelKernel.Release + ": no answer"},
		{"and it goes back, whatever is ordered now", booted, func(s *situation) {
			failed(s)
			s.j.Desired.Action, s.j.Desired.Nonce, s.j.Desired.Kernel = wire.ActionLive, "", ""
		}, Perform, wire.PhasePerforming, "into the previous kernel"},
		{"and is checked", booted, func(s *situation) { failed(s); s.j.OrderedAction.Returned = true }, Probe, wire.PhaseVerifying, "running health checks"},
		{"once", booted, func(s *situation) { failed(s); s.j.OrderedAction.Returned, s.o.Probes.Known = true, true }, Wait, wire.PhaseFailed, "no answer; the host fell back"},
		{"not from a default", booted, func(s *situation) { failed(s); s.o.Default = goodKernel }, Wait, wire.PhaseFailed, "no answer"},
		{"not while stopped", booted, func(s *situation) { failed(s); s.o.Stopped = true }, Wait, wire.PhaseWaiting, "stop file"},
		{"probes pass", booted, func(s *situation) { s.o.Probes.Known = true }, Commit, wire.PhaseVerifying, "making kernel " + goodKernel + " the default"},
		{"probes pass, and the boot loader does not answer", booted, func(s *situation) {
			s.o.Probes.Known, s.o.Default, s.o.Unable = true, "", "grub.cfg is cut off"
		}, Wait, wire.PhaseVerifying, "the default yet: grub.cfg is cut off"},
		{"is the default", booted, func(s *situation) { s.o.Probes.Known, s.o.Default = true, goodKernel }, Enter, wire.PhaseVerifying, ""},
		{"stop file keeps it out", booted, func(s *situation) { s.o.Probes.Known, s.o.Default, s.o.Stopped = true, goodKernel, true }, Wait, wire.PhaseWaiting, "stop file"},
		{"is to stay out", booted, func(s *situation) { s.o.Probes.Known, s.o.Default, s.j.Desired.Out = true, goodKernel, true }, Note, "", "host reached the requested state"},
		{"back in rotation", booted, func(s *situation) { s.j.Turning, s.o.Out = TurningIn, false }, Note, "", "back in rotation"},
		{"its owner keeps it out", booted, func(s *situation) { s.j.Turning, s.o.OutBy = TurningIn, "its owner" }, Note, "", "back in rotation"},
		{"warming", booted, func(s *situation) {
			s.j.Turning, s.o.Out, s.j.Entered, s.o.Probes.Known, s.o.Default = TurningNot, false, testNow-time.Minute, true, goodKernel
		}, Wait, wire.PhaseWarming, "warming"},
		{"warm", booted, func(s *situation) {
			s.j.Turning, s.o.Out, s.j.Entered, s.o.Probes.Known, s.o.Default = TurningNot, false, time.Second, true, goodKernel
			s.now = 31 * time.Minute
		}, Note, "", "host reached the requested state"},
		{"reached", booted, func(s *situation) {
			s.j.LastSatisfied, s.j.Turning, s.o.Out = "n7", TurningNot, false
			s.j.Ending.Phase = wire.PhaseApplied
		}, Wait, wire.PhaseApplied, ""},
		{"fell back later", booted, func(s *situation) {
			s.j.LastSatisfied, s.j.Turning, s.o.Out, s.o.Kernel.Release = "n7", TurningNot, false, modelKernel.Release
		}, Wait, wire.PhaseFailed, "again after it was rebooted into"},

		{"agent died before it knew of the restart", restarting, func(s *situation) {}, Perform, wire.PhasePerforming, "restart web.service"},
		{"restart is replaced by another order", restarting, func(s *situation) { s.j.Desired.Nonce, s.now = "n8", time.Hour }, Note, "", "no recorded result"},

		{"agent died before it knew of the exchange", exchanging, func(s *situation) {}, Perform, wire.PhasePerforming, "swap in module child"},
		{"hot module needs no way out", exchanging, func(s *situation) {
			s.j.OrderedAction, s.j.Nonces, s.j.Turning, s.o.Out, s.o.Ready.Out, s.o.Hot = nil, nil, TurningNot, false, false, []string{"child"}
		}, Perform, wire.PhasePerforming, "swap in module child"},
		{"cold module does", exchanging, func(s *situation) {
			s.j.OrderedAction, s.j.Nonces, s.j.Turning, s.o.Out, s.o.Ready.Out = nil, nil, TurningNot, false, false
		}, Leave, wire.PhaseDraining, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := tc.from()
			tc.change(&s)
			a := Next(s.desired, s.j, s.o, s.now)
			if a.Kind != tc.kind || a.Phase != tc.phase || !strings.Contains(a.Reason, tc.reason) {
				t.Errorf("got %s, phase %q: %s", a.Kind, a.Phase, a.Reason)
			}
			if tc.kind == Perform && s.j.OrderedAction != nil && a.Run != s.j.OrderedAction.Run {
				t.Errorf("it is to end run %q", a.Run)
			}
			if a.Record.Kind != "" {
				if _, err := s.j.Fold(a.Record); err != nil {
					t.Errorf("its record does not fold: %v", err)
				}
			}
		})
	}
}

// TestFallenBack: a kernel that does not come up leaves its last words, if any, and is
// not a crash of the boot that was ordered to end.
func TestFallenBack(t *testing.T) {
	for words, want := range map[string]string{
		"Kernel panic - not syncing: VFS\n more": "Kernel panic - not syncing: VFS",
		"":                                       "no crash log was found (the kernel hung, crashed or could not be loaded)",
	} {
		s := ordered()
		var err error
		if s.j, err = s.j.Fold(Next(nil, s.j, s.o, s.now).Record); err != nil {
			t.Fatal(err)
		}
		s.o.Boot = "c"
		if words != "" {
			s.o.Before.Crashed = &wire.Crash{Text: words}
		}
		for range 3 {
			a := Next(nil, s.j, s.o, s.now)
			if a.Kind == Wait {
				break
			}
			if s.j, err = s.j.Fold(a.Record); err != nil {
				t.Fatal(err)
			}
		}
		a := Next(nil, s.j, s.o, s.now)
		if a.Phase != wire.PhaseFailed || !strings.HasSuffix(a.Reason, want) || !strings.Contains(a.Reason, goodKernel+" failed to boot and the host fell back to "+modelKernel.Release) || len(s.j.Crashes) > 0 {
			t.Errorf("%+v, crashes %v", a, s.j.Crashes)
		}
	}
}

// TestBootsOfAnOrder: which ends of a boot are crashes, and what they do to the order.
func TestBootsOfAnOrder(t *testing.T) {
	open := func(s *situation) {
		s.j.OrderedAction, s.j.Nonces = &OrderedAction{Nonce: "n7", Action: wire.ActionReboot, Object: goodKernel, Boot: "b"}, []string{"n7"}
	}
	for _, tc := range []struct {
		name   string
		from   func() situation
		change func(*situation)
		crash  bool
		did    bool
		failed string
	}{
		{"ordered", ordered, open, false, true, ""},
		{"before it was begun", ordered, func(s *situation) {}, true, false, ""},
		{"while being verified", booted, func(s *situation) {}, true, true, "again before its health checks passed"},
		{"by hand while being verified", booted, func(s *situation) { s.j.Ended = true }, false, true, ""},
		{"long after", booted, func(s *situation) { s.j.LastSatisfied = "n7" }, true, true, ""},
		{"in the middle of an exchange", exchanging, func(s *situation) {}, true, false, "during the action"},
		{"in the middle of a restart", restarting, func(s *situation) {}, true, false, "during the action"},
		{"by hand in the middle of a restart", restarting, func(s *situation) { s.j.Ended = true }, false, true, ""},
		{"long after it was replaced", ordered, func(s *situation) {
			open(s)
			s.j.Desired.Nonce, s.now = "n8", time.Hour
			a := Next(nil, s.j, s.o, s.now)
			s.j, _ = s.j.Fold(a.Record)
		}, true, false, "superseded by a newer order"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := tc.from()
			tc.change(&s)
			s.o.Boot = "c"
			j, err := s.j.Fold(Next(nil, s.j, s.o, s.now).Record)
			if err != nil {
				t.Fatal(err)
			}
			if (len(j.Crashes) > 0) != tc.crash || (j.LastExecuted == "n7") != tc.did {
				t.Errorf("crashes %v, did %q", j.Crashes, j.LastExecuted)
			}
			if j.OrderedAction != nil && !strings.Contains(j.OrderedAction.Failed, tc.failed) || j.OrderedAction == nil && tc.failed != "" || j.OrderedAction != nil && tc.failed == "" && j.OrderedAction.Failed != "" {
				t.Errorf("the ordered action is %+v", j.OrderedAction)
			}
		})
	}
}

func TestFoldRefusesASecondAct(t *testing.T) {
	begun := Record{Kind: RecordBegun, Boot: "b", Nonce: "n7", Action: wire.ActionReboot}
	j, err := ordered().j.Fold(begun)
	if err != nil {
		t.Fatal(err)
	}
	for name, r := range map[string]Record{
		"the same nonce":           begun,
		"no nonce":                 {Kind: RecordBegun, Boot: "b", Action: wire.ActionReboot},
		"no action":                {Kind: RecordBegun, Boot: "b", Nonce: "n9"},
		"outcome of a boot":        {Kind: RecordActed, Boot: "b", Nonce: "n7"},
		"outcome of another":       {Kind: RecordActed, Boot: "b", Nonce: "n9", Reason: "x"},
		"unmet and not yet booted": {Kind: RecordUnmet, Boot: "b", Nonce: "n7", Reason: "x"},
		"in, and never in":         {Kind: RecordEntered, Boot: "b"},
	} {
		if _, err := j.Fold(r); !errors.Is(err, ErrImpossible) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestMadeOnOrder: a machine that was made on order neither has itself made
// again nor takes an older order.
func TestMadeOnOrder(t *testing.T) {
	s := ordered()
	s.j = Journal{}
	s.o.Made, s.o.Image = Made{Nonce: "n7", Generation: 7}, "image-2"
	j, err := s.j.Fold(Next(nil, s.j, s.o, s.now).Record)
	if err != nil {
		t.Fatal(err)
	}
	if a := Next(order(3, 6, digestOf(1)), j, s.o, s.now); a.Kind != Refuse || !strings.Contains(a.Reason, "the machine was created at generation 7") {
		t.Errorf("an older order: %s: %s", a.Kind, a.Reason)
	}
	d := order(3, 7, "")
	d.Action, d.Nonce, d.Replace = wire.ActionReplace, "n7", "image-2"
	for range 20 {
		a := Next(d, j, s.o, s.now)
		if a.Kind == Perform {
			t.Fatal("replaced again")
		}
		if a.Record.Kind != "" {
			if j, err = j.Fold(a.Record); err != nil {
				t.Fatal(err)
			}
		}
		s.o.Probes.Known = s.o.Probes.Known || a.Kind == Probe
		s.o.Out = s.o.Out && a.Kind != Enter
		s.now += 10 * time.Minute
	}
	if j.LastSatisfied != "n7" || j.LastExecuted != "n7" {
		t.Errorf("journal is %+v", j)
	}
	s.o.Image = "image-1"
	j.LastSatisfied = ""
	if a := Next(nil, j, s.o, s.now); a.Record.Kind == "" || a.Record.Kind != RecordUnmet {
		t.Errorf("another image: %+v", a)
	}
}
