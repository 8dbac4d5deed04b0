package gate

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// boot is an unexplained boot after so many minutes of a rollout, of a host that had the
// patch for so long, or did not have it (after is below 0).
func boot(host string, minute float64, after time.Duration, exposed int) Boot {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC).Add(time.Duration(minute * float64(time.Minute)))
	x := Boot{Crash: Crash{Host: fleet.HostID(host), At: at}, Arm: ArmFresh, After: after, Exposed: exposed}
	if after < 0 {
		x.Arm, x.After = ArmControl, 0
	}
	return x
}

func earlyWord(boots ...Boot) *Finding {
	var b Boots
	for _, x := range boots {
		b.Observe(x)
	}
	return earlyBoots(policy.Gate{Crashes: policy.Crashes{FalseRevert: 0.01}}, Facts{Boots: &b})
}

func TestEarlyBoots(t *testing.T) {
	const soon = 5 * time.Second
	first := boot("a", 0, soon, 1)
	for name, tt := range map[string]struct {
		boots []Boot
		want  Level
		text  string
	}{
		"one of few holds":                 {[]Boot{first}, LevelHold, "a went down for an unknown reason within 1m of patching"},
		"long after it got the patch":      {[]Boot{boot("a", 0, 20*time.Minute, 1)}, LevelGo, ""},
		"one of many is chance":            {[]Boot{boot("a", 0, soon, 1000)}, LevelGo, ""},
		"a second one reverts":             {[]Boot{first, boot("b", 9, soon, 3)}, LevelRevert, "2 hosts (a, b) went down for an unknown reason within 5m of patching"},
		"the same one again":               {[]Boot{first, boot("a", 30, soon, 3)}, LevelHold, "a went"},
		"one power cut":                    {[]Boot{first, boot("b", 0.5, soon, 3)}, LevelHold, "2 hosts (a, b) went down"},
		"others without the patch go too":  {[]Boot{boot("c", 1, -1, 0), boot("d", 4, -1, 0), first, boot("b", 9, soon, 3)}, LevelHold, "2 hosts"},
		"others went long before":          {[]Boot{boot("c", -90, -1, 0), boot("d", -60, -1, 0), first, boot("b", 9, soon, 3)}, LevelRevert, "2 hosts"},
		"one other alone excuses nobody":   {[]Boot{boot("c", 1, -1, 0), first, boot("b", 9, soon, 3)}, LevelRevert, "2 hosts"},
		"hosts without the patch go alone": {[]Boot{boot("c", 1, -1, 0), boot("d", 4, -1, 0)}, LevelGo, ""},
	} {
		t.Run(name, func(t *testing.T) {
			got := earlyWord(tt.boots...)
			if got == nil {
				got = &Finding{Level: LevelGo}
			}
			if got.Level != tt.want || !strings.Contains(got.Text, tt.text) {
				t.Errorf("%s: %q, want %s: %q", got.Level, got.Text, tt.want, tt.text)
			}
		})
	}
}

// Owners pull a plug now and then: how many rollouts of a good patch that holds and
// reverts, at one unexplained boot per host and month. tools/gatebench/results.md has the figures.
func TestEarlyBootsOfAGoodPatch(t *testing.T) {
	const runs = 100_000
	random := rand.New(rand.NewPCG(1, 2))
	for _, tt := range []struct {
		hosts       int
		hold, least float64
	}{{10, 0.002, 0.0005}, {100, 0.014, 0.009}, {1000, 0.07, 0.04}} {
		held, reverted := 0, 0
		for range runs {
			var boots []Boot
			for n := 0.0; ; { // the next host that boots in its window by chance
				if n += random.ExpFloat64() / (usualBoots * earlyWindow.Hours()); n >= float64(tt.hosts) {
					break
				}
				boots = append(boots, boot(fmt.Sprint(n), 10*n, time.Minute, int(n)+1))
			}
			if f := earlyWord(boots...); f != nil && f.Level == LevelRevert {
				reverted++
			} else if f != nil {
				held++
			}
		}
		hold, revert := float64(held+reverted)/runs, float64(reverted)/runs
		t.Logf("%d hosts: 1 rollout in %.0f holds, %.4f %% are reverted", tt.hosts, 1/hold, 100*revert)
		if hold > tt.hold || hold < tt.least || revert > 0.005 {
			t.Errorf("%d hosts: %.4f of all hold and %.5f are reverted, want at most %v and 0.005", tt.hosts, hold, revert, tt.hold)
		}
	}
}

// Who reads that a rollout is through must not take silent deaths for none.
func TestNoCrashIsNotSaidOfHostsThatWentDown(t *testing.T) {
	var b Boots
	b.Observe(boot("a", 0, 20*time.Minute, 10))
	var e Evidence
	e.Expose(0.15, 10, 10)
	v := Decide(policy.Gate{Crashes: policy.Crashes{FalseRevert: 0.01, Baseline: 0.05, Spread: 3}}, Facts{Exposed: 10, Evidence: &e, Boots: &b, Hours: 20})
	if want := "1 patched host (a) went down for an unknown reason; otherwise no crashes"; !strings.HasPrefix(v.Why(), want) {
		t.Errorf("%s, want %s", v, want)
	}
}
