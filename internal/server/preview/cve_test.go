package preview

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/wire"
)

func TestEarliestDate(t *testing.T) {
	p, err := policy.Parse([]byte("name: f\ntarget: {cve: CVE-2026-1000}\ndeadline: 2027-01-08T10:15 Europe/Paris\nunavailable: 1\nwaves: [{size: 100%, soak: 0s}]"))
	if err != nil {
		t.Fatal(err)
	}
	hosts := []api.Host{{ID: "a", Mode: fleet.ModeAct}, {ID: "b", Mode: fleet.ModeAct}}
	for want, second := range map[string]explain.Remedy{
		"is missed by 5m":           {Does: wire.ActionReboot},
		"is kept, with 4m":          {Does: wire.ActionShield},
		"is kept, with 5m":          {Not: "it has the fix", Covered: true},
		"1 host would stay exposed": {Not: "silent"},
	} {
		remedies := map[fleet.HostID]explain.Remedy{"a": {Does: wire.ActionReboot}, "b": second}
		if got := Of(p, hosts, remedies, 0, nil, time.Date(2027, 1, 8, 9, 0, 0, 0, time.UTC)).Against.Verdict(); !strings.Contains(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
