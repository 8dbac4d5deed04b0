package attention

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// run returns a package rollout that started and ended some days before noon.
func run(id, name string, state api.RolloutState, started, ended int) api.Rollout {
	r := api.Rollout{ID: id, Name: name, Target: "packages security", State: state, Started: noon.AddDate(0, 0, -started), Finished: noon.AddDate(0, 0, -ended),
		Ended: state != api.RolloutRunning}
	if state == api.RolloutReverted {
		r.Rule, r.Code = "unhealthy", "update-unhealthy"
	}
	return r
}

// listed returns the rollout and the code of each alert.
func listed(n api.Overview, f Findings) string {
	n.At = noon
	alerts, _ := OfFleet(n, f)
	var out []string
	for _, a := range alerts {
		out = append(out, strings.TrimSpace(a.Rollout+" "+a.Code))
	}
	return strings.Join(out, ", ")
}

func TestARevertIsListedUntilALaterRunSucceeds(t *testing.T) {
	const first = "r1 update-unhealthy"
	reverted, weekly := run("r1", "weekly", api.RolloutReverted, 9, 8), api.StoredPolicy{Name: "weekly", State: api.PolicyIdle}
	idle := func(code string) api.StoredPolicy {
		return api.StoredPolicy{Name: "weekly", State: api.PolicyIdle, Code: code, Since: noon}
	}
	live := func(started, ended int) api.Rollout {
		r := run("r1", "once", api.RolloutReverted, started, ended)
		r.Target = "live fix"
		return r
	}
	for name, tc := range map[string]struct {
		rollouts []api.Rollout
		policy   api.StoredPolicy
		want     string
	}{
		"days later":                {[]api.Rollout{reverted}, weekly, first},
		"next run has started":      {[]api.Rollout{reverted, run("r2", "weekly", api.RolloutRunning, 2, 0)}, weekly, first},
		"another policy succeeded":  {[]api.Rollout{reverted, run("r2", "staging", api.RolloutComplete, 2, 1)}, weekly, first},
		"next run succeeded":        {[]api.Rollout{reverted, run("r2", "weekly", api.RolloutComplete, 2, 1)}, weekly, ""},
		"next run was reverted too": {[]api.Rollout{reverted, run("r2", "weekly", api.RolloutReverted, 2, 1)}, weekly, "r2 update-unhealthy"},
		"next run found nothing":    {[]api.Rollout{reverted}, idle("nothing-to-do"), ""},
		"next run was blocked":      {[]api.Rollout{reverted}, idle("package-blocked"), first},
		"long rollout, new revert":  {[]api.Rollout{live(3, 0)}, weekly, first},
		"old revert without policy": {[]api.Rollout{live(3, 2)}, weekly, ""},
	} {
		if got := listed(api.Overview{}, Findings{Rollouts: tc.rollouts, Policies: []api.StoredPolicy{tc.policy}}); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestOnlyShortfallsWithoutANeedAreListed(t *testing.T) {
	n := api.Overview{Status: api.Status{Shortfalls: []api.Shortfall{{Rollout: "r1"}, {Rollout: "r2", Attention: true}}}}
	if got := listed(n, Findings{}); got != "r2 incomplete" {
		t.Errorf("got %q", got)
	}
}

func TestBlockedHostsAreFoundByCode(t *testing.T) {
	r := run("r1", "weekly", api.RolloutRunning, 0, 0)
	r.Lacks = []api.MissingHosts{{Code: "agent-blocked", Reason: "a hook objects", N: 1}, {Code: "not-started", Reason: "cannot start yet", N: 1}}
	if got := listed(api.Overview{}, Findings{Rollouts: []api.Rollout{r}}); got != "r1 agent-blocked" {
		t.Errorf("got %q", got)
	}
}
