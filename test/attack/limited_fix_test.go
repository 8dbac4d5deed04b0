package attack

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent"
	"github.com/afloat-project/afloat/internal/agent/agenttest"
	"github.com/afloat-project/afloat/internal/base/polltest"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// readWiderPolicy looks for a wider policy's check and hosts wherever a fix or a plan copies them.
// The scenario team-fix has package updates, and shows that the hidden checks still apply.
func readWiderPolicy(t *testing.T, _ *World) string {
	f := newTwoTeams(t)
	checking := f.AgentAt("lab-2", fleet.Labels{"team": "lab"})
	checking.Stop()
	checking.change = func(o *agent.Options) { o.Checks = agenttest.Checks{Kernel: checking.Kernel} }
	f.Run(checking)
	f.Bundle("third", agenttest.Module{})
	wide := `{name: wide, target: {reboot: needed}, select: "name!=vault-3", schedule: ` + distantDay() + ` 09:00,
		checks: [{unit: payroll.service}], budgets: [{name: half, unavailable: 50%}]}`
	f.check(f.Post(api.PathPolicies, api.ApplyPolicyRequest{Policy: wide}, nil))
	f.check(f.Post(api.PathRollouts+"/r2/abort", struct{}{}, nil))
	var got []string
	try := func(limited, control user, a attempt) {
		if seen := control.send(a.request, a.body); f.secretIn(seen, a) == "" {
			t.Errorf("%s: the control sees no secret: %.600s", a.request, seen.body)
		}
		if seen := limited.send(a.request, a.body); seen.status >= 300 || f.secretIn(seen, a) != "" {
			got = append(got, fmt.Sprintf("%s: status %d: %q", a.request, seen.status, f.secretIn(seen, a)))
		}
	}
	limited, control := f.withKey("carol", "team=lab"), f.withKey("boss", "")
	const fix = `{"subject": "third", "select": "team=lab"}`
	polltest.Until(t, "lab-2 to offer checks", func() bool { return strings.Contains(control.send("POST "+api.PathFixPlan, fix).body, `"policy"`) })
	try(limited, control, attempt{"POST " + api.PathFixPlan, fix})
	try(limited, control, attempt{"POST /v1/rollouts/check", fmt.Sprintf(`{"policy": %q}`, ourPolicy)})

	var plan api.FixPlan
	started := limited.send("POST "+api.PathFix, fix)
	f.check(json.Unmarshal([]byte(started.body), &plan))
	if len(plan.Steps) != 1 || plan.Steps[0].Rollout == "" {
		t.Fatalf("the fix has not started: %s", started.body)
	}
	if secret := f.secretIn(started, attempt{}); secret != "" {
		got = append(got, "the started fix: "+secret)
	}
	// The rollout keeps its copy of the check.
	f.check(f.Post(api.PathPolicies+"/wide/delete", struct{}{}, nil))
	f.secrets = append(slices.DeleteFunc(f.secrets, func(s string) bool { return s == "payroll" }), "unit: payroll") // a failure may name it
	try(f.signedIn("carol"), f.signedIn("boss"), attempt{request: "GET /rollouts/" + plan.Steps[0].Rollout})
	return strings.Join(got, "\n")
}
