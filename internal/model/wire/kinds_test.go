package wire

import (
	"encoding/json"
	"strings"
	"testing"
)

func TestKindsAreComplete(t *testing.T) {
	keys := map[string]bool{}
	for _, k := range ActionKinds() {
		if k.Key != "" && (keys[k.Key] || k.Doc == "") || k.Label == "" || k.Verb == nil || k.Noun == nil {
			t.Errorf("kind %q needs a unique key, a doc, a label, a verb and a noun", k.Key)
		}
		if keys[k.Key] = true; k.Action != ActionLive && (k.Ability == "" || k.Disabled == "") {
			t.Errorf("kind %q does not describe the agent's ability", k.Key)
		}
		if first := k.Action.Kind(); k.Effect != first.Effect || k.Drain != first.Drain {
			t.Errorf("keys %q and %q order one action, but disagree about its effect or drain", k.Key, first.Key)
		}
	}
	if n := len(Actions()); n > maxAbilities {
		t.Errorf("%d actions: released servers refuse a report with more than %d abilities", n, maxAbilities)
	}
}

func TestOrderKeepsTheReleasedFields(t *testing.T) {
	for a, field := range map[Action]string{
		ActionReboot: "kernel", ActionReplace: "replace", ActionModule: "module", ActionRestart: "restart", ActionShield: "shield", "later": "payload",
	} {
		var d Desired
		d.Order(a, "x", "n")
		if data, err := json.Marshal(d); err != nil || !strings.Contains(string(data), `"`+field+`":"x"`) || d.Object() != "x" {
			t.Errorf("%s: want the payload in %s, got %s (%v)", a, field, data, err)
		}
	}
}

func TestPhaseLabel(t *testing.T) {
	for a, want := range map[Action]string{
		ActionReboot: "rebooting", ActionReplace: "replacing", ActionModule: "swapping", ActionRestart: "restarting", ActionShield: "shielding", ActionPackages: "updating", "later": "rebooting",
	} {
		if got := a.Kind().PhaseLabel("rebooting") + " " + a.Kind().PhaseLabel("draining"); got != want+" draining" {
			t.Errorf("%s: got %q, want %s and draining", a, got, want)
		}
	}
}

func TestSupports(t *testing.T) {
	for _, c := range []struct {
		name   string
		report Report
		action Action
		want   bool
	}{
		{"advertised", Report{Protocol: 3, Kinds: []Action{"later"}}, "later", true},
		{"not among those advertised", Report{Protocol: 3, Kinds: []Action{ActionReboot}}, ActionRestart, false},
		{"a later kind, nothing advertised", Report{Protocol: 3}, "later", false},
		{"a later kind, protocol unknown", Report{}, "later", false},
		{"restart with protocol 1", Report{Protocol: 1}, ActionRestart, true},
		{"shield with protocol 1", Report{Protocol: 1}, ActionShield, false},
		{"shield with protocol 3", Report{Protocol: 3}, ActionShield, true},
		{"shield, protocol unknown", Report{}, ActionShield, true},
		{"live patches", Report{Kinds: []Action{ActionReboot}}, ActionLive, true},
	} {
		if got := c.report.Supports(c.action); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
		if why := c.report.Cannot(c.action); strings.Contains(why, "does not support") == c.want {
			t.Errorf("%s: the reason is %q", c.name, why)
		}
	}
}
