package converge

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/trail"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const testNow = 10 * time.Minute

// situation is a host that may load digest 1 at once; each test changes it.
type situation struct {
	desired *wire.Desired
	j       Journal
	o       Observed
	now     time.Duration
}

func ready() situation {
	return situation{
		now: testNow,
		j: Journal{Boot: "b", Epoch: 3, Desired: wire.Desired{
			Epoch: 3, Generation: 7, Rollout: "r", Live: digestOf(1), Mode: fleet.ModeAct,
		}},
		o: Observed{
			Boot: "b", Kernel: modelKernel, Ceiling: fleet.ModeAct, Limits: DefaultLimits(),
			Permit: &Permit{Rollout: "r", Epoch: 3, Seq: 2, Until: testNow + time.Second},
			Bundles: map[bundle.Digest]Bundle{digestOf(1): {Manifest: &bundle.Manifest{
				Kind: bundle.KindLive, Name: "p1", Module: "m1", Kernel: modelKernel, Replace: true,
			}}},
		},
	}
}

// running is ready, with digest 1 applied at minute 1.
func running() situation {
	s := ready()
	order := Order{Generation: 7}
	s.j.Loaded = []LoadedPatch{{Digest: digestOf(1), Module: "m1", Order: order, Started: 59 * time.Second, Applied: time.Minute}}
	s.j.Loads = []Key{{"b", order}}
	s.j.Kept = &Kept{Digest: digestOf(1), Module: "m1"}
	s.j.Ending = &Ending{Order: order, Phase: wire.PhaseApplied, Digest: digestOf(1)}
	s.o.Patches, s.o.Modules = []Patch{{Name: "m1", Enabled: true}}, []string{"m1"}
	return s
}

// succeeding is running, and told to run digest 2, which has digest 1's state in a lower version.
func succeeding() situation {
	s := running()
	s.j.Loaded[0].Trail = trail.Trail{States: []bundle.State{{ID: 1, Version: 2}}}
	s.j.Desired.Generation, s.j.Desired.Live = 8, digestOf(2)
	s.o.Bundles[digestOf(2)] = Bundle{Manifest: &bundle.Manifest{
		Kind: bundle.KindLive, Name: "p2", Module: "m2", Kernel: modelKernel, Replace: true, States: []bundle.State{{ID: 1, Version: 1}},
	}}
	return s
}

func order(epoch, generation uint64, live bundle.Digest) *wire.Desired {
	return &wire.Desired{Epoch: epoch, Generation: generation, Rollout: "r", Live: live, Mode: fleet.ModeAct}
}

// oopsed is the journal after a fault of the kernel under the live patch.
func oopsed(j Journal, text string) Journal {
	return j.withCrash(Record{Crash: &wire.Crash{ID: "o", Kind: wire.CrashOops, Boot: "b", Live: digestOf(1), Text: text + "\nCall Trace:"}})
}

func TestNext(t *testing.T) {
	for _, tc := range []struct {
		name   string
		from   func() situation
		change func(*situation)
		kind   Kind
		phase  wire.Phase
		reason string // part of it
	}{
		{"loads", ready, func(s *situation) {}, Load, wire.PhaseApplying, "loading p1"},
		{"cannot read the host", ready, func(s *situation) { s.o.Problem = "sysfs is odd" }, Wait, wire.PhaseWaiting, "cannot read the host's state: sysfs is odd"},
		{"no boot ID", ready, func(s *situation) { s.o.Boot = "" }, Wait, wire.PhaseWaiting, "no boot ID"},
		{"observe, says the server", ready, func(s *situation) { s.j.Desired.Mode = fleet.ModeObserve }, Wait, wire.PhaseWaiting, "observe mode"},
		{"observe, says the owner", ready, func(s *situation) { s.o.Ceiling = fleet.ModeObserve }, Wait, wire.PhaseWaiting, "observe mode"},
		{"a mode that is not known", ready, func(s *situation) { s.j.Desired.Mode = "hurry" }, Wait, wire.PhaseWaiting, "observe mode"},
		{"stop file", ready, func(s *situation) { s.o.Stopped = true }, Wait, wire.PhaseWaiting, "stop file"},
		{"stop file holds a revert too", running, func(s *situation) { s.o.Stopped = true; s.j.Desired.Live = "" }, Wait, wire.PhaseWaiting, "stop file"},
		{"the owner reverts in spite of the stop file", running, func(s *situation) {
			s.o.Stopped, s.o.ByHand, s.j.Local = true, true, &Local{Seq: 1, Generation: 7}
		}, Disable, wire.PhaseReverting, "m1"},
		{"no permit", ready, func(s *situation) { s.o.Permit = nil }, Wait, wire.PhaseWaiting, "waiting for the server's permission to start rollout r"},
		{"permit of another rollout", ready, func(s *situation) { s.o.Permit.Rollout = "x" }, Wait, wire.PhaseWaiting, "waiting for the server's permission to start rollout r"},
		{"permit lapses on the dot", ready, func(s *situation) { s.o.Permit.Until = testNow }, Wait, wire.PhaseWaiting, "expired"},
		{"permit of a replaced leader", ready, func(s *situation) { s.o.Permit.Epoch = 2 }, Wait, wire.PhaseWaiting, "former leader"},
		{"permit older than one used", ready, func(s *situation) { s.j.Permit = &Permit{Rollout: "r", Epoch: 3, Seq: 3} }, Wait, wire.PhaseWaiting, "older"},
		{"no rollout, no permit needed", ready, func(s *situation) { s.j.Desired.Rollout, s.o.Permit = "", nil }, Load, wire.PhaseApplying, ""},
		{"back to an earlier one needs no permit", ready, func(s *situation) {
			s.o.Permit, s.j.Ran = nil, []Past{{Digest: digestOf(1), Order: Order{Generation: 4}}}
		}, Load, wire.PhaseApplying, ""},
		{"proven needs no permit after a boot", ready, func(s *situation) {
			s.o.Permit, s.j.Kept = nil, &Kept{Digest: digestOf(1), Proven: true}
		}, Load, wire.PhaseApplying, ""},
		{"unproven needs one after an ordered boot", ready, func(s *situation) {
			s.o.Permit, s.j.Kept = nil, &Kept{Digest: digestOf(1)}
			s.j.Ran = []Past{{Digest: digestOf(1), Order: Order{Generation: 7}}}
		}, Wait, wire.PhaseWaiting, "the server's permission"},
		{"foreign live patch", ready, func(s *situation) { s.o.Patches = []Patch{{Name: "kpatch_x", Enabled: true}} }, Wait, wire.PhaseRefused, "live patch kpatch_x"},
		{"a live patch of ours from before a boot is foreign", ready, func(s *situation) {
			s.j.Kept, s.o.Patches = &Kept{Digest: digestOf(1), Module: "m1", Proven: true}, []Patch{{Name: "m1", Enabled: true}}
		}, Wait, wire.PhaseRefused, "live patch m1"},
		{"a module of that name", ready, func(s *situation) { s.o.Modules = []string{"m1"} }, Load, wire.PhaseApplying, ""},
		{"a module of each name", ready, func(s *situation) {
			s.o.Modules = slices.Collect(s.o.Bundles[digestOf(1)].Manifest.ModuleNames(false))
		}, Wait, wire.PhaseRefused, "cannot load p1 again until the host reboots"},
		{"a module of the one name that was signed", ready, func(s *situation) {
			s.o.Modules, s.o.Bundles[digestOf(1)] = []string{"m1"}, Bundle{Manifest: s.o.Bundles[digestOf(1)].Manifest, Signed: true}
		}, Wait, wire.PhaseRefused, "can use (1)"},
		{"withdrawn", ready, func(s *situation) { s.j.Withdrawn = []bundle.Digest{digestOf(1)} }, Wait, wire.PhaseRefused, "withdrawn"},
		{"other release", ready, func(s *situation) { s.o.Kernel.Release = "6.1.0-55-cloud-amd64" }, Wait, wire.PhaseRefused, "built for another kernel: release"},
		{"other version", ready, func(s *situation) { s.o.Kernel.Version = "#2" }, Wait, wire.PhaseRefused, "built for another kernel: version"},
		{"other build", ready, func(s *situation) { s.o.Kernel.BuildID = "cd" }, Wait, wire.PhaseRefused, "built for another kernel: build id"},
		{"no build id", ready, func(s *situation) { s.o.Kernel = kernel.ID{Release: modelKernel.Release, Version: modelKernel.Version} }, Wait, wire.PhaseRefused, "incomplete"},
		{"another vendor's module", ready, func(s *situation) {
			s.o.Bundles[digestOf(1)].Manifest.Modules = []bundle.PatchedModule{{Name: "ext9", BuildID: "aa"}}
			s.o.Builds = map[string]string{"ext9": "bb"}
		}, Wait, wire.PhaseRefused, `a different build of module ext9 than the live patch was built for (build ID "bb", expected "aa")`},
		{"a module without a build id", ready, func(s *situation) {
			s.o.Bundles[digestOf(1)].Manifest.Modules = []bundle.PatchedModule{{Name: "ext9", BuildID: "aa"}}
			s.o.Builds = map[string]string{"ext9": ""}
		}, Wait, wire.PhaseRefused, "ext9"},
		{"the kernel's own modules, as far as they are there", ready, func(s *situation) {
			s.o.Bundles[digestOf(1)].Manifest.Modules = []bundle.PatchedModule{{Name: "ext9", BuildID: "aa"}, {Name: "jbd9", BuildID: "cc"}}
			s.o.Builds = map[string]string{"ext9": "aa"}
		}, Load, wire.PhaseApplying, ""},
		{"another vendor's module came later", running, func(s *situation) {
			s.o.Bundles[digestOf(1)].Manifest.Modules = []bundle.PatchedModule{{Name: "ext9", BuildID: "aa"}}
			s.o.Builds = map[string]string{"ext9": "bb"}
		}, Disable, wire.PhaseReverting, "a different build of module ext9"},
		{"does not replace", ready, func(s *situation) { s.o.Bundles[digestOf(1)].Manifest.Replace = false }, Wait, wire.PhaseRefused, "without atomic replace"},
		{"bundle refused", ready, func(s *situation) { s.o.Bundles[digestOf(1)] = Bundle{Refused: "damaged"} }, Wait, wire.PhaseRefused, "damaged"},
		{"bundle not there", ready, func(s *situation) { s.o.Bundles = nil; s.o.Permit = nil }, Fetch, wire.PhaseApplying, "downloading"},
		{"fetch failed just now", ready, func(s *situation) {
			s.o.Bundles[digestOf(1)] = Bundle{Failing: "no route", Retry: testNow + 1}
		}, Wait, wire.PhaseWaiting, "no route"},
		{"fetch failed a while ago", ready, func(s *situation) { s.o.Bundles[digestOf(1)] = Bundle{Failing: "no route", Retry: testNow} }, Fetch, wire.PhaseApplying, ""},
		{"loaded once already", ready, func(s *situation) { s.j.Loads = []Key{{"b", Order{Generation: 7}}} }, Wait, wire.PhaseFailed, "does not load it twice"},
		{"failed already", ready, func(s *situation) {
			s.j.Ending = &Ending{Order: Order{Generation: 7}, Phase: wire.PhaseFailed, Reason: "it crashed"}
		}, Wait, wire.PhaseFailed, "it crashed"},
		{"failed under an older order", ready, func(s *situation) {
			s.j.Ending = &Ending{Order: Order{Generation: 6}, Phase: wire.PhaseFailed, Reason: "it crashed"}
		}, Load, wire.PhaseApplying, ""},
		{"tried often enough", ready, func(s *situation) { s.j.Tries, s.j.TryKey = maxTries, Key{"b", Order{Generation: 7}} }, Wait, wire.PhaseFailed, "failed 3 times"},
		{"nothing asked", ready, func(s *situation) { s.j.Desired = wire.Desired{} }, Wait, wire.PhaseIdle, "no rollout has targeted"},
		{"nothing wanted and nothing there", ready, func(s *situation) { s.j.Desired.Live = "" }, Note, "", "no afloat live patch is applied"},

		{"open load, in the kernel", ready, func(s *situation) {
			s.j.Open = &Intent{Order: Order{Generation: 7}, Digest: digestOf(1), Module: "m1"}
			s.o.Patches = []Patch{{Name: "m1", Enabled: true, Transition: true}}
		}, Note, "", "interrupted load"},
		{"open load, not in the kernel", ready, func(s *situation) {
			s.j.Open = &Intent{Order: Order{Generation: 7}, Digest: digestOf(1), Module: "m1"}
		}, Note, "", "interrupted load"},
		{"new boot", ready, func(s *situation) { s.o.Boot = "c" }, Note, "", "new boot"},

		{"steady", running, func(s *situation) {}, Wait, wire.PhaseApplied, "watching for crashes"},
		{"time to be proven", running, func(s *situation) { s.now = 11 * time.Minute }, Note, "", "is stable"},
		{"not proven by an agent that sees no crashes", running, func(s *situation) {
			s.now, s.o.Blind = 11*time.Minute, "no kernel log"
		}, Wait, wire.PhaseApplied, "crash detection is unavailable: no kernel log"},
		{"not proven after an oops", running, func(s *situation) {
			s.now = 11 * time.Minute
			s.j.Crashes = []Evidence{{Crash: wire.Crash{Kind: wire.CrashOops, Boot: "b", Live: digestOf(1)}}}
		}, Wait, wire.PhaseApplied, "the kernel had a fault"},
		{"taken off after an oops in its code", running, func(s *situation) {
			s.j = oopsed(s.j, "BUG: NULL pointer"+wire.InPatch+"kmsg_open)")
			s.j.Loaded[0].Faulted = s.now - 11*time.Second
		}, Disable, wire.PhaseReverting, "NULL pointer"},
		{"first the server may take it off", running, func(s *situation) {
			s.j = oopsed(s.j, "BUG: NULL pointer"+wire.InPatch+"kmsg_open)")
			s.j.Loaded[0].Faulted = s.now - 9*time.Second
		}, Wait, wire.PhaseApplied, "the kernel had a fault"},
		{"kept after an oops elsewhere", running, func(s *situation) { s.j = oopsed(s.j, "BUG: NULL pointer") }, Wait, wire.PhaseApplied, "the kernel had a fault"},
		{"kept after an oops in its code, as it was proven", running, func(s *situation) {
			s.j = oopsed(s.j, "BUG: NULL pointer"+wire.InPatch+"kmsg_open)")
			s.j.Loaded[0].Proven = true
		}, Wait, wire.PhaseApplied, "active and stable"},
		{"proven in spite of a warning", running, func(s *situation) {
			s.now = 11 * time.Minute
			s.j.Crashes = []Evidence{{Crash: wire.Crash{Kind: wire.CrashWarning, Boot: "b", Live: digestOf(1)}}}
		}, Note, "", "is stable"},
		{"not proven, and the server is away", running, func(s *situation) {
			s.now, s.o.Limits.Alone, s.o.Limits.Proven = 9*time.Minute, 5*time.Minute, time.Hour
		}, Disable, wire.PhaseReverting, "the server was unreachable for 5m"},
		{"not proven, and the server was heard lately", running, func(s *situation) {
			s.now, s.o.Heard, s.o.Limits.Alone, s.o.Limits.Proven = 9*time.Minute, 5*time.Minute, 5*time.Minute, time.Hour
		}, Wait, wire.PhaseApplied, "watching for crashes"},
		{"proven, and the server is away", running, func(s *situation) {
			s.now, s.o.Limits.Alone, s.j.Loaded[0].Proven = 9*time.Hour, 5*time.Minute, true
		}, Wait, wire.PhaseApplied, "active and stable"},
		{"disabled by somebody else", running, func(s *situation) { s.o.Patches[0].Enabled = false }, Wait, wire.PhaseFailed, "disabled outside afloat"},
		{"taken off by somebody else", running, func(s *situation) { s.o.Patches, s.o.Modules = nil, nil }, Note, "", "removed"},
		{"in transition", running, func(s *situation) {
			s.j.Loaded[0].Applied, s.j.Loaded[0].Started, s.o.Patches[0].Transition = 0, testNow-time.Second, true
		}, Watch, wire.PhaseApplying, "switching tasks"},
		{"stalled", running, func(s *situation) {
			s.j.Loaded[0].Applied, s.j.Loaded[0].Started, s.o.Patches[0].Transition = 0, testNow-time.Minute, true
			s.o.Tasks = []Task{{PID: 9, Comm: "kthread"}}
		}, Disable, wire.PhaseReverting, "blocked by kthread (pid 9)"},
		{"revert", running, func(s *situation) { s.j.Desired.Live = "" }, Disable, wire.PhaseReverting, "m1"},
		{"revert beside a foreign one", running, func(s *situation) {
			s.j.Desired.Live = ""
			s.o.Patches = append(s.o.Patches, Patch{Name: "kpatch_x", Enabled: true})
		}, Disable, wire.PhaseReverting, "m1"},
		{"another, in one step", succeeding, func(s *situation) { s.o.Bundles[digestOf(2)].Manifest.States[0].Version = 2 }, Load, wire.PhaseApplying, "loading p2"},
		{"another, not in one step", succeeding, func(s *situation) {}, Disable, wire.PhaseApplying, "disabling m1 first, because p2 cannot replace it atomically: the new patch has livepatch state 0x1 in version 1, expected at least 2"},
		{"another, but not without a permit", succeeding, func(s *situation) { s.o.Permit = nil }, Wait, wire.PhaseWaiting, "the server's permission"},
		{"another, but not before it is there", succeeding, func(s *situation) { delete(s.o.Bundles, digestOf(2)) }, Fetch, wire.PhaseApplying, "downloading"},
		{"another, after the permit lapsed between the steps", succeeding, func(s *situation) {
			s.o.Permit, s.j.Loaded, s.o.Patches, s.o.Modules = nil, nil, nil, nil
			s.j.UnpatchedInterval = &UnpatchedInterval{Order: Order{Generation: 8}, Digest: digestOf(2)}
		}, Load, wire.PhaseApplying, "loading p2"},
		{"a permit for one gap is none for the next", succeeding, func(s *situation) {
			s.o.Permit, s.j.Loaded, s.o.Patches, s.o.Modules = nil, nil, nil, nil
			s.j.UnpatchedInterval = &UnpatchedInterval{Order: Order{Generation: 7}, Digest: digestOf(2)}
		}, Wait, wire.PhaseWaiting, "the server's permission"},
		{"another of the same name", succeeding, func(s *situation) {
			s.j.Loaded[0].Trail = trail.Trail{}
			s.o.Bundles[digestOf(2)].Manifest.Module = "m1"
		}, Load, wire.PhaseApplying, "loading p2"},
		{"disabled, in transition", running, func(s *situation) {
			s.j.Loaded[0].Removing, s.j.Desired.Live, s.o.Patches = true, "", []Patch{{Name: "m1", Transition: true}}
		}, Watch, wire.PhaseReverting, "is being reverted"},
		{"disabled, and not gone from sysfs yet", running, func(s *situation) {
			s.j.Loaded[0].Removing, s.j.Desired.Live, s.o.Patches = true, "", []Patch{{Name: "m1"}}
		}, Wait, wire.PhaseReverting, "m1 is being removed"},
		{"disabled, module left", running, func(s *situation) { s.j.Loaded[0].Removing, s.j.Desired.Live, s.o.Patches = true, "", nil }, Note, "", "removed"},
		{"disabled, and nothing leads into its module", running, func(s *situation) {
			s.j.Loaded[0].Removing, s.j.Loaded[0].Detached, s.j.Desired.Live, s.o.Patches = true, true, "", nil
		}, Unload, wire.PhaseReverting, "m1"},

		{"order of a replaced leader", running, func(s *situation) { s.desired = order(2, 8, "") }, Refuse, "", "epoch 2, but the host has accepted epoch 3"},
		{"replayed order", running, func(s *situation) { s.desired = order(3, 6, "") }, Refuse, "", "generation 6, but the host has accepted generation 7"},
		{"same generation, other content", running, func(s *situation) { s.desired = order(4, 7, "") }, Refuse, "", "differs from"},
		{"generation 0", func() situation { s := ready(); s.j.Desired, s.j.Epoch = wire.Desired{}, 0; return s }, func(s *situation) { s.desired = order(1, 0, "") }, Refuse, "", "invalid generation 0"},
		{"a generation that leaves no room for others", running, func(s *situation) { s.desired = order(3, math.MaxUint64, "") }, Refuse, "", "far ahead of the host's generation 7"},
		{"the same for a host that begins anew", running, func(s *situation) { s.j.Anew, s.desired = true, order(3, math.MaxUint64, "") }, Refuse, "", "far ahead of the host's generation 7"},
		{"higher generation", running, func(s *situation) { s.desired = order(3, 8, "") }, Note, "", "accepted"},
		{"same order, later leader", running, func(s *situation) { s.desired = order(4, 7, digestOf(1)) }, Note, "", "accepted"},
		{"same order again", running, func(s *situation) { s.desired = order(3, 7, digestOf(1)) }, Wait, wire.PhaseApplied, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := tc.from()
			tc.change(&s)
			a := Next(s.desired, s.j, s.o, s.now)
			if a.Kind != tc.kind || a.Phase != tc.phase || !strings.Contains(a.Reason, tc.reason) {
				t.Errorf("got %s, phase %q: %s", a.Kind, a.Phase, a.Reason)
			}
			if refuses := a.Kind == Refuse || a.Phase == wire.PhaseRefused; refuses != (a.Refusal != nil) {
				t.Errorf("refusal is %+v", a.Refusal)
			}
			if a.Record.Kind != "" {
				if _, err := s.j.Fold(a.Record); err != nil {
					t.Errorf("its record does not fold: %v", err)
				}
			}
			if again := Next(s.desired, s.j, s.o, s.now); again.Kind != a.Kind || again.Reason != a.Reason {
				t.Errorf("asked again: %s: %s", again.Kind, again.Reason)
			}
		})
	}
}

func TestAdmit(t *testing.T) {
	held := &Permit{Rollout: "r", Epoch: 2, Seq: 5, Until: time.Hour}
	for _, tc := range []struct {
		name string
		p    wire.Permit
		ok   bool
	}{
		{"newer", wire.Permit{Rollout: "r", Epoch: 2, Seq: 6, TTL: time.Second}, true},
		{"the same again", wire.Permit{Rollout: "r", Epoch: 2, Seq: 5, TTL: time.Second}, true},
		{"older", wire.Permit{Rollout: "r", Epoch: 2, Seq: 4, TTL: time.Second}, false},
		{"later leader", wire.Permit{Rollout: "r", Epoch: 3, Seq: 1, TTL: time.Second}, true},
		{"replaced leader", wire.Permit{Rollout: "r", Epoch: 1, Seq: 9, TTL: time.Second}, false},
		{"another rollout", wire.Permit{Rollout: "s", Epoch: 2, Seq: 1, TTL: time.Second}, true},
	} {
		got, err := Admit(held, tc.p, time.Minute)
		if (err == nil) != tc.ok {
			t.Errorf("%s: error is %v", tc.name, err)
		}
		if tc.ok && got.Until != time.Minute+time.Second {
			t.Errorf("%s: lasts until %v", tc.name, got.Until)
		}
		if !tc.ok && got != held {
			t.Errorf("%s: the held permit changed", tc.name)
		}
	}
}

func TestUndo(t *testing.T) {
	s := ready()
	a := Next(nil, s.j, s.o, s.now)
	if undo, ok := a.Undo(); !ok || undo.Kind != Disable || undo.Module != "m1" {
		t.Errorf("undo of a load is %+v, %v", undo, ok)
	}
	if _, ok := (Action{Kind: Wait}).Undo(); ok {
		t.Error("waiting has an undo")
	}
}

// TestAnew: root at the host lets the next order count whatever its numbers are.
// What they meant before is forgotten, what was loaded and acted on is not.
func TestAnew(t *testing.T) {
	s := running()
	s.j.Ending = &Ending{Order: Order{Generation: 2}, Phase: wire.PhaseFailed}
	s.j.Loads = append(s.j.Loads, Key{"b", Order{Generation: 2}})
	s.j.Permit = &Permit{Rollout: "r", Epoch: 1, Seq: 9}
	s.j.Local = &Local{Seq: 1, Generation: 7, Live: digestOf(1)}
	s.desired = order(1, 2, digestOf(2))
	if a := Next(s.desired, s.j, s.o, s.now); a.Kind != Refuse {
		t.Fatalf("an order of an earlier epoch: %+v", a)
	}
	for _, r := range []Record{{Kind: RecordAnew, Boot: "b"}, {Kind: RecordDesired, Boot: "b", Desired: s.desired}} {
		var err error
		if s.j, err = s.j.Fold(r); err != nil {
			t.Fatal(err)
		}
	}
	if s.j.Anew || s.j.Epoch != 1 || s.j.Ending != nil || len(s.j.Loads) != 0 || s.j.Permit != nil || len(s.j.Loaded) != 1 {
		t.Errorf("journal is %+v", s.j)
	}
	if s.j.Local.Cleared {
		t.Error("the owner's decision is gone")
	}
	if a := Next(order(1, 1, ""), s.j, s.o, s.now); a.Kind != Refuse {
		t.Errorf("a second time: %+v", a)
	}
}

// TestWithdrawnIsRemembered: also when an order lists more than a journal keeps.
func TestWithdrawnIsRemembered(t *testing.T) {
	s := ready()
	accept := func(generation uint64, withdrawn ...bundle.Digest) {
		t.Helper()
		d := order(3, generation, digestOf(1))
		d.Withdrawn = withdrawn
		a := Next(d, s.j, s.o, s.now)
		j, err := s.j.Fold(a.Record)
		if err != nil {
			t.Fatalf("%+v: %v", a, err)
		}
		s.j = j
	}
	refused := func() bool { return Next(nil, s.j, s.o, s.now).Phase == wire.PhaseRefused }
	accept(8, digestOf(1))
	accept(9)
	if !refused() {
		t.Error("forgotten with the next order")
	}
	s = ready()
	many := make([]bundle.Digest, maxWithdrawn)
	for n := range many {
		many[n] = digestOf(n + 10)
	}
	accept(8, many...)
	accept(8, digestOf(1))
	if !refused() || len(s.j.Withdrawn) > maxWithdrawn {
		t.Errorf("not refused, or %d remembered", len(s.j.Withdrawn))
	}
}
