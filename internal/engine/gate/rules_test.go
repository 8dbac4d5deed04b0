package gate

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	gocmp "github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite docs/reference/stop-rules.md")

const stopRulesIntro = `# Stop rules

These rules hold or revert a rollout. To see which one stopped a rollout, run ~afloat rollout status r1~, and look up its code below.
This page is generated from the table that the server evaluates, in ~internal/engine/gate/rules.go~.

- **A hold** stops the rollout from starting more hosts. Patched hosts keep the patch. A complete rollout can be held too, and then skips hosts that join.
- **A revert** undoes the change on all hosts of the rollout, and blocks the bundle until you run ~afloat unblock~. With ~gate.onRevert: pause~, the rollout is paused instead.
- **~afloat rollout resume~** overrides the rule. Earlier crashes and reboots no longer count, so the next one counts as the first.
  Other overrides last until the wave ends. For an aborted rollout, ~afloat unblock~ clears the crashes.
- **The risk score** measures the evidence against the patch. A harmless rollout reaches a score of x with a chance of at most 1/x.
  The thresholds below assume the default ~gate.crashes.falseRevert~. [The gate](../explanation/gate.md) explains the statistics.

The rules are listed in order of precedence. A revert takes precedence over any hold except ~internal-error~.
In JSON, ~code~ has the name of the rule. The older fields ~hold_rule~ and ~rule~ have its stored name, which some rules share.

| Code | Stored name | Trigger |
|---|---|---|
`

func stopRulesPage() string {
	var index, sections strings.Builder
	for _, r := range StopRules {
		fmt.Fprintf(&index, "| [`%s`](#%[1]s) | %s | %s |\n", r.Name, cmp.Or(r.Rule, "none"), r.Trigger)
		fmt.Fprintf(&sections, "\n## %s\n%s\n\n- **Holds:** %s\n- **Reverts:** %s\n- **To clear it:** %s\n",
			r.Name, r.Trigger, cmp.Or(r.Hold, "Never."), cmp.Or(r.Revert, "Never."), r.Clear)
	}
	return strings.ReplaceAll(stopRulesIntro, "~", "`") + index.String() + sections.String()
}

func TestStopRulesPage(t *testing.T) {
	const path = "../../../docs/reference/stop-rules.md"
	if *update {
		if err := os.WriteFile(path, []byte(stopRulesPage()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := gocmp.Diff(stopRulesPage(), string(got)); diff != "" {
		t.Errorf("%s is out of date; run this test with -update (-want +got):\n%s", path, diff)
	}
}

func TestStopRulesAreComplete(t *testing.T) {
	kebab, seen := regexp.MustCompile(`^[a-z]+(-[a-z]+)*$`), map[string]bool{}
	for _, r := range StopRules {
		if !kebab.MatchString(r.Name) || seen[r.Name] {
			t.Errorf("%q: want a unique kebab-case name", r.Name)
		}
		seen[r.Name] = true
		if r.Trigger == "" || r.Hold+r.Revert == "" || r.Clear == "" {
			t.Errorf("%s lacks a trigger, a threshold or a way to clear it", r.Name)
		}
		if r.Stage == StageHold && r.Rule == "" {
			t.Errorf("%s holds, so it needs a stored name", r.Name)
		}
	}
}

func TestBindRefusesMismatch(t *testing.T) {
	binds := func(checks map[string]int) (ok bool) {
		defer func() { ok = recover() == nil }()
		Bind(StagePanic, checks)
		return true
	}
	if !binds(map[string]int{"internal-error": 1}) {
		t.Error("refused checks that match the rows")
	}
	if binds(nil) {
		t.Error("accepted a row without a check")
	}
	if binds(map[string]int{"internal-error": 1, "new-rule": 2}) {
		t.Error("accepted a check without a row")
	}
}
