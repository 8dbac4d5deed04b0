package gate

import (
	"encoding/json"
	"math"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/afloat-project/afloat/internal/model/fleet"
)

// exact is a baseline known without doubt: one crash per host and hour, so
// that host-hours are expected crashes.
const exact Baseline = hoursPerYear

// look is what may become known of a rollout at once.
type look struct {
	apply, steady float64 // host-hours
	crashes       []crash
}

type crash struct {
	host fleet.HostID
	arm  Arm
	at   AtRisk
}

// after is the evidence after more looks.
func after(e Evidence, looks ...look) Evidence {
	e.Hosts = slices.Clone(e.Hosts)
	for _, l := range looks {
		e.Expose(exact, l.apply, l.steady)
		for _, c := range l.crashes {
			e.Crash(c.host, c.arm, c.at)
		}
	}
	return e
}

func near(got, want float64) bool {
	return got == want || math.Abs(got-want) <= 1e-9*max(1, math.Abs(want))
}

func TestPartsByHand(t *testing.T) {
	one := func(arm Arm) crash { return crash{"a", arm, AtRisk{Patched: 1, Control: 1}} }
	for _, tt := range []struct {
		name                   string
		apply, steady          float64 // expected crashes
		crashes                []crash
		wantA, wantS, wantC, e float64
	}{
		{name: "nothing seen is 1", wantA: 1, wantS: 1, wantC: 1, e: 1},
		{
			name: "one on apply: mean of 10, 100, 1000, 10000", crashes: []crash{one(ArmFresh)},
			wantA: 2777.5, wantS: 1, wantC: 1, e: (2777.5 + 2) / 3,
		},
		{
			name: "one later: mean of 2, 3, 5, 10, 30, 100; and of 2r/(r+1)", crashes: []crash{one(ArmPatched)},
			wantA: 1, wantS: 25, wantC: (4.0/3 + 3.0/2 + 5.0/3 + 20.0/11 + 60.0/31 + 200.0/101) / 6,
			e: (26 + (4.0/3+3.0/2+5.0/3+20.0/11+60.0/31+200.0/101)/6) / 3,
		},
		{
			name: "one on a control host: mean of 2/(r+1)", crashes: []crash{one(ArmControl)},
			wantA: 1, wantS: 1, wantC: (2.0/3 + 2.0/4 + 2.0/6 + 2.0/11 + 2.0/31 + 2.0/101) / 6,
			e: (2 + (2.0/3+2.0/4+2.0/6+2.0/11+2.0/31+2.0/101)/6) / 3,
		},
		{
			name: "exposure alone lowers it", apply: 1, steady: 1,
			wantA: math.Exp(-9) / 4, // the other three are below 1e-43
			wantS: (math.Exp(-1) + math.Exp(-2) + math.Exp(-4) + math.Exp(-9) + math.Exp(-29)) / 6,
			wantC: 1,
			e:     (math.Exp(-9)/4 + (math.Exp(-1)+math.Exp(-2)+math.Exp(-4)+math.Exp(-9)+math.Exp(-29))/6 + 1) / 3,
		},
		{
			name: "two on apply where 0.01 are expected", apply: 0.01, crashes: []crash{one(ArmFresh), one(ArmFresh)},
			wantA: (100*math.Exp(-0.09) + 1e4*math.Exp(-0.99) + 1e6*math.Exp(-9.99) + 1e8*math.Exp(-99.99)) / 4,
			wantS: 1, wantC: 1,
			e: ((100*math.Exp(-0.09)+1e4*math.Exp(-0.99)+1e6*math.Exp(-9.99)+1e8*math.Exp(-99.99))/4 + 2) / 3,
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			e := after(Evidence{}, look{tt.apply, tt.steady, tt.crashes})
			for _, part := range []struct {
				name      string
				got, want float64
			}{
				{"apply", math.Exp(e.LogApply()), tt.wantA},
				{"steady", math.Exp(e.LogSteady()), tt.wantS},
				{"control", math.Exp(e.LogControl()), tt.wantC},
				{"E", e.E(), tt.e},
			} {
				if !near(part.got, part.want) {
					t.Errorf("%s = %v, want %v", part.name, part.got, part.want)
				}
			}
		})
	}
}

// A crash without anybody to compare with says nothing about the difference.
func TestControlNeedsBothArms(t *testing.T) {
	for _, c := range []crash{
		{"a", ArmPatched, AtRisk{Patched: 10}},
		{"a", ArmControl, AtRisk{Control: 10}},
		{"a", ArmPatched, AtRisk{}},
	} {
		e := after(Evidence{}, look{crashes: []crash{c}})
		if e.LogControl() != 0 || e.Control.Patched+e.Control.Control != 0 {
			t.Errorf("crash %+v moved the comparison: %+v", c, e.Control)
		}
	}
}

func TestHugeCountsStayFinite(t *testing.T) {
	e := Evidence{
		Apply:  Tally{Crashes: 1_000_000, Expected: 1e6, Hours: 1e12},
		Steady: Tally{Crashes: 1_000_000, Expected: 10, Hours: 1e12},
	}
	if log := e.Log(); math.IsNaN(log) || math.IsInf(log, 0) {
		t.Errorf("Log = %v", log)
	}
	if got := e.E(); got != math.MaxFloat64 {
		t.Errorf("E = %v, want the largest number", got)
	}
	// A likelihood ratio of 2 at its own mean: ln E = n ln 2 - n, for n = m = 1e6
	// the largest of the mixture, less ln 6 for its share.
	want := 1e6*math.Log(2) - 1e6 - math.Log(6)
	if got := (Evidence{Steady: Tally{Crashes: 1e6, Expected: 1e6}}).LogSteady(); !near(got, want) {
		t.Errorf("LogSteady = %v, want %v", got, want)
	}
}

func drawLooks(t *rapid.T) []look {
	one := rapid.Custom(func(t *rapid.T) crash {
		return crash{
			fleet.HostID(rapid.StringMatching(`h[0-9]`).Draw(t, "host")),
			rapid.SampledFrom([]Arm{ArmFresh, ArmPatched, ArmControl}).Draw(t, "arm"),
			AtRisk{Patched: rapid.IntRange(0, 1000).Draw(t, "patched"), Control: rapid.IntRange(0, 1000).Draw(t, "control")},
		}
	})
	some := rapid.Custom(func(t *rapid.T) look {
		return look{rapid.Float64Range(0, 10).Draw(t, "apply"), rapid.Float64Range(0, 1e3).Draw(t, "steady"), rapid.SliceOfN(one, 0, 4).Draw(t, "crashes")}
	})
	return rapid.SliceOfN(some, 1, 8).Draw(t, "looks")
}

// A state restored from JSON in the middle goes on to exactly the same values.
func TestReplayIsIdentical(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		looks := drawLooks(t)
		whole := after(Evidence{}, looks...)
		at := rapid.IntRange(0, len(looks)).Draw(t, "cut")
		stored, err := json.Marshal(after(Evidence{}, looks[:at]...))
		if err != nil {
			t.Fatal(err)
		}
		var restored Evidence
		if err := json.Unmarshal(stored, &restored); err != nil {
			t.Fatal(err)
		}
		resumed := after(restored, looks[at:]...)
		if diff := cmp.Diff(whole, resumed); diff != "" {
			t.Fatalf("replay differs:\n%s", diff)
		}
		if whole.Log() != resumed.Log() {
			t.Fatalf("replay gives E %v, want %v", resumed.Log(), whole.Log())
		}
	})
}

// All three parts come out the same in whatever order things became known.
func TestOrderDoesNotMatter(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		looks := drawLooks(t)
		want := after(Evidence{}, looks...).Log()
		got := after(Evidence{}, rapid.Permutation(looks).Draw(t, "order")...).Log()
		if math.Abs(got-want) > 1e-9*max(1, math.Abs(want)) {
			t.Fatalf("in another order ln E is %v, was %v", got, want)
		}
	})
}

// One crash more with the patch never lowers E, one more without it never
// raises it, and neither does exposure: only harm speaks against a patch.
func TestOneSided(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		e := after(Evidence{}, drawLooks(t)...)
		extra := crash{host: "x", at: AtRisk{Patched: rapid.IntRange(0, 1e6).Draw(t, "patched"), Control: rapid.IntRange(0, 1e6).Draw(t, "control")}}
		before, slack := e.Log(), 1e-9*max(1, math.Abs(e.Log()))
		for kind, sign := range map[Arm]float64{ArmFresh: 1, ArmPatched: 1, ArmControl: -1} {
			extra.arm = kind
			moved := after(e, look{crashes: []crash{extra}}).Log()
			if sign*(moved-before) < -slack {
				t.Fatalf("one more %s crash moved ln E from %v to %v", kind, before, moved)
			}
		}
		quiet := look{apply: rapid.Float64Range(0, 10).Draw(t, "a"), steady: rapid.Float64Range(0, 10).Draw(t, "s")}
		if moved := after(e, quiet).Log(); moved > before+slack {
			t.Fatalf("quiet exposure raised ln E from %v to %v", before, moved)
		}
	})
}

func TestHostsAreDistinctAndBounded(t *testing.T) {
	var e Evidence
	for i := range 100 {
		host := fleet.HostID(string(rune('a' + i%26)))
		e.Crash(host, ArmFresh, AtRisk{})
	}
	if len(e.Hosts) != hostsNamed || e.Apply.Crashes != 100 {
		t.Errorf("%d hosts and %d crashes, want %d and 100", len(e.Hosts), e.Apply.Crashes, hostsNamed)
	}
}
