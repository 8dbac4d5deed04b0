package rollout

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// TestWhatPassesIsGone: a rule that a person let a rollout go on past says nothing
// of what it had counted, and speaks again on as much anew.
func TestWhatPassesIsGone(t *testing.T) {
	crash := func(n int, kind wire.CrashKind, at time.Time) gate.Crash {
		return gate.Crash{Host: fleet.HostID(rune('a' + n)), ID: "x", Kind: kind, At: at}
	}
	for rule, goesWrong := range map[gate.Rule]func(r *Rollout, n int, at time.Time){
		gate.RuleCap: func(r *Rollout, n int, at time.Time) {
			r.Observe(crash(n, wire.CrashPanic, at), start.Add(time.Second), gate.AtRisk{})
		},
		gate.RuleReboots: func(r *Rollout, n int, at time.Time) { r.Lose(crash(n, wire.CrashNotBack, at)) },
		gate.RuleBoots: func(r *Rollout, n int, at time.Time) {
			for i := range 4 {
				r.Miss(gate.Boot{Crash: crash(4*n+i, wire.CrashUnorderedBoot, at.Add(time.Duration(i)*time.Minute))}, start.Add(time.Second), gate.AtRisk{Control: 200, Fresh: 1})
			}
		},
	} {
		t.Run(string(rule), func(t *testing.T) {
			r := started(t)
			r.Exposure.Add(10, start)
			says := func(at time.Time) gate.Level {
				for _, f := range gate.Decide(r.Policy.Gate, r.Facts(at)).Findings {
					if f.Rule == rule {
						return f.Level
					}
				}
				return gate.LevelGo
			}
			at := start
			for n, want := range []gate.Level{gate.LevelHold, gate.LevelHold, gate.LevelRevert} {
				at = at.Add(time.Minute)
				goesWrong(r, n, at)
				if got := says(at); got != want && (rule != gate.RuleBoots || got == gate.LevelGo) {
					t.Errorf("the word on number %d is %s, want %s", n+1, got, want)
				}
				if n == 0 {
					if r.waive(rule, at); says(at) != gate.LevelGo || !r.Passes(rule) {
						t.Errorf("let pass, and the word is %s", says(at))
					}
				}
			}
		})
	}
}
