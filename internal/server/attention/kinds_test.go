package attention

import (
	"os"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
)

func TestEachKindHasANextStepAndAShippedRule(t *testing.T) {
	data, err := os.ReadFile("../../../contrib/prometheus-rules.yml")
	if err != nil {
		t.Fatal(err)
	}
	general, seen := map[Severity][]string{}, map[reason.Code]bool{}
	for _, k := range kinds {
		if seen[k.Name] || k.Next == "" {
			t.Errorf("%s is listed twice, or has no next step", k.Name)
		}
		seen[k.Name] = true
		if k.Rule == "" {
			general[k.Severity] = append(general[k.Severity], string(k.Name))
		} else if !strings.Contains(string(data), "- alert: "+k.Rule+"\n") {
			t.Errorf("the rule %s of %s is not shipped", k.Rule, k.Name)
		}
	}
	for _, names := range general {
		if expr := `afloat_attention_items{kind=~"` + strings.Join(names, "|") + `"} > 0`; !strings.Contains(string(data), expr) {
			t.Errorf("no rule has the expression %s", expr)
		}
	}
}

func TestAnItemCountsOnceUnderItsGravestAlert(t *testing.T) {
	of := func(code reason.Code) api.Alert {
		a := New(code, "db1", "text")
		a.Host, a.Lists.Hosts = "db1", api.HostIDs{{"id1"}}
		return a
	}
	items := Items([]api.Alert{of(reason.HostOffline), of(reason.Quarantined), of(reason.RevertFailed)})
	if counts := Count(items); len(items) != 1 || len(counts) != 1 || counts[reason.RevertFailed] != 1 {
		t.Errorf("%d items count as %v", len(items), counts)
	}
}

func TestAlertsWithTheCodeOfTheirCauseHaveAClass(t *testing.T) {
	crash := string(reason.RuleCrashCap)
	for want, a := range map[reason.Code]api.Alert{
		RolloutHeld:          {Code: crash, Rollout: "r1", Held: &api.Rollout{State: api.RolloutHeld}},
		reason.RolloutPaused: {Code: string(reason.Operator), Rollout: "r1", Held: &api.Rollout{State: api.RolloutPaused}},
		RolloutReverted:      {Code: crash, Rollout: "r1"},
		FixBlocked:           {Code: string(reason.PackageBlocked), Rollout: "r1", Lists: api.AlertLists{OfNeeds: true}},
		HostConcern:          {Code: string(reason.EndOfLife), Lists: api.AlertLists{OfNeeds: true}},
	} {
		if got := KindOf(&a).Name; got != want {
			t.Errorf("%s is of kind %s, want %s", a.Code, got, want)
		}
	}
}

func TestFailedRevertIsNotHiddenByAnExploitedCVE(t *testing.T) {
	exploited := api.Alert{Code: string(reason.CVEExploited), Lists: api.AlertLists{OfNeeds: true}}
	item := api.Item{Alert: exploited, Related: []api.Alert{New(reason.RevertFailed, "db1", "text")}}
	if got := Gravest(&item).Code; got != string(reason.RevertFailed) {
		t.Errorf("the item counts as %s", got)
	}
}
