package gate

import (
	"strings"
	"testing"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

func usual() policy.Gate {
	return policy.Gate{Crashes: policy.Crashes{
		FalseRevert: policy.DefaultFalseRevert, Baseline: policy.DefaultBaseline, Spread: policy.DefaultSpread,
		Cap: policy.Cap{Excess: policy.DefaultExcess, Within: policy.DefaultWithin},
	}}
}

func ids(of ...fleet.HostID) []fleet.HostID { return of }

func TestDecide(t *testing.T) {
	quiet := Evidence{Apply: Tally{Expected: 0.05, Hours: 20_000.0 / 6}, Steady: Tally{Expected: 20, Hours: 1e6}}
	for _, tt := range []struct {
		name string
		f    Facts
		want Level
		rule Rule   // of the finding that decides
		text string // part of it
	}{
		{name: "nobody runs it yet", want: LevelInconclusive},
		{
			name: "just applied, no exposure yet, is not missing data", want: LevelInconclusive, rule: RuleEvidence,
			f: Facts{Exposed: 3, Evidence: &Evidence{}},
		},
		{name: "quiet and enough of it", want: LevelGo, rule: RuleEvidence, f: Facts{Exposed: 20_000, Evidence: &quiet}},
		{
			name: "one canary of one, minutes after apply", want: LevelRevert, rule: RuleCap,
			f:    Facts{Exposed: 1, HoursWithin: 0.1, Crashed: ids("a")},
			text: "a crashed right after patching (limit: 0.1% of hosts)",
		},
		{
			name: "one of ten after a day may be chance: 0.4 % of harmless rollouts", want: LevelHold, rule: RuleCap,
			f:    Facts{Exposed: 10, HoursWithin: 240, Crashed: ids("a")},
			text: "| not enough for a revert: 0.41% of harmless rollouts have this many crashes",
		},
		{
			name: "one of a hundred thousand is below the cap", want: LevelGo, rule: RuleEvidence,
			f: Facts{Exposed: 100_000, HoursWithin: 1e5, Crashed: ids("a"), Evidence: &quiet},
		},
		{
			name: "what the baseline explains is not excess", want: LevelInconclusive,
			f: Facts{Exposed: 2000, HoursWithin: hoursPerYear / 0.15 * 3, Crashed: ids("a", "b", "c")},
		},
		{
			name: "evidence reverts above 1/alpha less the other rules' parts: E=182", want: LevelRevert, rule: RuleEvidence,
			f: Facts{Exposed: 5000, Evidence: &Evidence{Apply: Tally{Crashes: 2, Expected: 0.005, Hours: 800}, Hosts: ids("a", "b")}},
		},
		{
			name: "a new signature on two hosts", want: LevelHold, rule: RuleSignature,
			f:    Facts{Signatures: []Signature{{Sum: "0123456789abcdef", Hosts: ids("a", "b")}}},
			text: "2 patched hosts (a, b) had the same new crash (signature 0123456789ab)",
		},
		{
			name: "a signature known without the patch", want: LevelInconclusive,
			f: Facts{Signatures: []Signature{{Sum: "s", Hosts: ids("a", "b"), Elsewhere: true}, {Sum: "t", Hosts: ids("a")}}},
		},
		{
			name: "more failures than allowed", want: LevelHold, rule: RuleFailures, f: Facts{FailedWave: "10%", Failed: 2, Allowed: 1},
			text: "2 hosts failed in wave 10% (limit: 1)",
		},
		{
			name: "one failure may be the host's own", want: LevelHold, rule: RuleFailures,
			f:    Facts{FailedWave: "canary", Failed: 1, Failure: Failure{"a", "write to ext4 takes 23 ms or more, and took 3 ms before"}},
			text: "1 host failed in wave canary (limit: 0); a: write to ext4 takes 23 ms or more, and took 3 ms before | only one host is affected, so the host itself may be the cause",
		},
		{name: "failures within bounds", want: LevelInconclusive, f: Facts{Failed: 1, Allowed: 1}},
		{
			name: "the worst rule comes first", want: LevelRevert, rule: RuleCap,
			f: Facts{Exposed: 1, Crashed: ids("a"), Failed: 1, Signatures: []Signature{{Sum: "s", Hosts: ids("a", "b")}}},
		},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := Decide(usual(), tt.f)
			if v.Level != tt.want {
				t.Fatalf("Decide = %s, want %s", v, tt.want)
			}
			if tt.rule != "" && v.Findings[0].Rule != tt.rule {
				t.Errorf("rule %q decides, want %q", v.Findings[0].Rule, tt.rule)
			}
			terse := tt.f
			terse.Terse = true
			if short := Decide(usual(), terse); short.Level != v.Level || short.E != v.E {
				t.Errorf("without words it is %s with E=%v, not %s with %v", short.Level, short.E, v.Level, v.E)
			}
			if tt.text != "" && !strings.Contains(v.Why()+" | "+v.Findings[0].Detail, tt.text) {
				t.Errorf("%q does not hold %q", v.Why(), tt.text)
			}
		})
	}
}

// People read what a verdict means and what follows, not its word in JSON.
func TestTooLittleToBeSure(t *testing.T) {
	f := Facts{Exposed: 20, Evidence: &Evidence{Apply: Tally{Expected: 1e-5, Hours: 20.0 / 6}}}
	const seen = "no crashes, but too few hosts and too little time to confirm that the change is safe"
	for on, want := range map[policy.OnInconclusive]string{
		policy.InconclusiveContinue: seen,
		policy.InconclusiveHold:     seen, // the hold says what it waits for
	} {
		g := policy.Gate{OnInconclusive: on, Crashes: policy.Crashes{FalseRevert: 0.01}}
		if v := Decide(g, f); v.Level != LevelInconclusive || v.String() != want {
			t.Errorf("%s: %s %q, want %q", on, v.Level, v, want)
		}
	}
	if none := Decide(policy.Gate{}, Facts{}).String(); none != "no problems found" {
		t.Errorf("nobody has it yet: %q", none)
	}
}
