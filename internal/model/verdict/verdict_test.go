package verdict

import (
	"strings"
	"testing"
)

var (
	webDied = Symptom{UnitFailed, "web.service"}
	once    = Evidence{Symptom: webDied, Failures: 1, Cures: 1, Isolated: true}
)

func TestVerdicts(t *testing.T) {
	for name, c := range map[string]struct {
		evidence Evidence
		verdict  Verdict
		next     Try
		proof    string
	}{
		"follows the change":     {once.Then(once), AtFault, "", "web.service failed with the update, not without it, and again with it"},
		"fails in another way":   {once.Then(Evidence{Symptom: Symptom{ListenerLost, "web.service"}, Failures: 1, Isolated: true}), AtFault, "", "closed a port"},
		"one failure":            {once, Suspected, NextRun, "once with the update"},
		"two services":           {once.Then(Evidence{Symptom: Symptom{UnitFailed, "db.service"}, Failures: 1, Cures: 1, Isolated: true}), Suspected, NextRun, "db.service"},
		"never undone":           {Evidence{Symptom: webDied, Failures: 2, Isolated: true}, Suspected, NextRun, "with the update"},
		"one of several":         {Evidence{Symptom: webDied, Failures: 2, Cures: 2}, Suspected, NextRun, "several updates"},
		"the undo did not help":  {once.Then(Evidence{Symptom: webDied, Failures: 1, Isolated: true, Persisted: true}), Suspected, NextRun, "also without it"},
		"helped only this time":  {Evidence{Symptom: webDied, Failures: 1, Persisted: true}.Then(once), Suspected, NextRun, "once"},
		"lost the network":       {Evidence{Symptom: Symptom{Code: NetworkLost}, Failures: 1, Persisted: true}, Suspected, Operator, "network"},
		"lost only its server":   {Evidence{Symptom: Symptom{Code: Unreachable}, Failures: 1, Cures: 1}, Suspected, Operator, "server"},
		"the server was down":    {Evidence{Symptom: Symptom{Code: Unreachable}, Failures: 1, Persisted: true}, Suspected, NextRun, "also without it"},
		"did not boot":           {Evidence{Symptom: Symptom{Code: BootFailed}, Failures: 1, Cures: 1, Isolated: true}, Suspected, Operator, "boot"},
		"a backup":               {Evidence{Symptom: Symptom{UnitStopped, "db.service"}, Failures: 2, Cures: 2, Isolated: true}, NotInvolved, "", "someone else stopped db.service"},
		"a hook":                 {Evidence{Symptom: Symptom{Code: HostTrouble}, Failures: 2, Cures: 2, Isolated: true}, NotInvolved, "", "package manager"},
		"ended by itself":        {Evidence{Symptom: webDied, Failures: 1, Passed: true}, NotInvolved, "", "still installed"},
		"unchanged hosts too":    {Evidence{Symptom: Symptom{Code: PolicyCheck}, Failures: 9, Shared: true}, NotInvolved, "", "without the update"},
		"shared, but cured":      {Evidence{Symptom: Symptom{Code: PolicyCheck}, Failures: 1, Cures: 1, Shared: true}, Suspected, NextRun, "several"},
		"a released agent's too": {Evidence{Failures: 1, Cures: 1, Isolated: true}.Then(once), AtFault, "", "again"},
	} {
		e := c.evidence
		if e.Verdict() != c.verdict || e.NextTry(0) != c.next || !strings.Contains(e.Proof(), c.proof) {
			t.Errorf("%s: %s, next try %q, because %s", name, e.Verdict(), e.NextTry(0), e.Proof())
		}
	}
	if once.NextTry(MaxTries-1) != NextRun || once.NextTry(MaxTries) != Operator {
		t.Error("a suspect does not get exactly three tries")
	}
}

func TestSightings(t *testing.T) {
	for looks, want := range map[string]string{ // x is a look with the symptom, or one after which it counts
		"x....":    ".....",
		"x.x...":   "......",
		"xx...":    ".xx..",
		"xxx.x..":  ".xxxxx.",
		"x.x.x...": "....xx..",
	} {
		var s Sightings
		got, counted := "", false
		for _, look := range looks {
			s = s.Add(look == 'x')
			counted = s.Lasts(counted)
			got += map[bool]string{true: "x", false: "."}[counted]
		}
		if got != want {
			t.Errorf("%s counts as %s, want %s", looks, got, want)
		}
	}
}

func TestAHarmlessTestTakesThePlaceOfASecondFailure(t *testing.T) {
	proof := Evidence{Symptom: Symptom{UnitFailed, "web.service"}, Failures: 1, Cures: 1, Isolated: true, Test: LinkTest}
	const want = "web.service failed with the update, and not without it, and its link test failed only with the update"
	if proof.Verdict() != AtFault || proof.Proof() != want {
		t.Errorf("got %s: %s", proof.Verdict(), proof.Proof())
	}
	uncured, shared, persisted := proof, proof, proof
	uncured.Cures, shared.Isolated, persisted.Persisted = 0, false, true
	for name, e := range map[string]Evidence{"uncured": uncured, "one of several": shared, "persisted": persisted, "for other hosts": proof.Once()} {
		if e.Verdict() != Suspected {
			t.Errorf("%s: got %s", name, e.Verdict())
		}
	}
}
