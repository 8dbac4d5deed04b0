package view

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/policy"
)

func TestEarliestDate(t *testing.T) {
	p, err := policy.Parse([]byte("name: f\ntarget: {cve: CVE-2026-1000}\ndeadline: 2027-01-08T10:15 Europe/Paris\nunavailable: 1\nwaves: [{size: 100%, soak: 0s}]"))
	if err != nil {
		t.Fatal(err)
	}
	hosts := []api.Host{{ID: "a", Mode: api.ModeAct}, {ID: "b", Mode: api.ModeAct}}
	for want, second := range map[string]api.Remedy{
		"is missed by 5m":           {Does: api.ActionReboot},
		"is met, with 4m":           {Does: api.ActionShield},
		"is met, with 5m":           {Not: "it has the fix", Covered: true},
		"1 host would stay exposed": {Not: "silent"},
	} {
		remedies := map[string]api.Remedy{"a": {Does: api.ActionReboot}, "b": second}
		if got := PlanOf(p, hosts, remedies, 0, nil, time.Date(2027, 1, 8, 9, 0, 0, 0, time.UTC)).Against.Verdict(); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
