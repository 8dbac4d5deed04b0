package attention

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/api"
)

func TestNeeds(t *testing.T) {
	now := time.Unix(1e9, 0)
	n := api.Overview{At: now, Fleet: api.FleetSummary{Hosts: 30, Silent: 12, Unheard: []string{"db1", "db2"}, Harmed: 1, HarmedNames: []string{"db9"}, Quarantined: []api.QuarantinedHost{{Name: "web3", Why: "it failed 3 times in a row"}}}}
	n.Fleet.RevertFailed, n.Fleet.RevertFailedNames = 1, []string{"web7"}
	n.Stopped, n.Held = "stopped by ann: latency", "the store is away"
	n.Shortfalls = []api.Shortfall{{Rollout: "r1", Target: "restart app.service", Hosts: 1, Reason: "2 of 3 done", Attention: true}}
	rollouts := []api.Rollout{{ID: "r2", Name: "ext4", State: "held", Reason: "2 crashes"}, {ID: "r3", Name: "tcp", State: "running"}, {ID: "r4", State: "complete", Ended: true}, {ID: "r5", Name: "x", State: "paused"},
		{ID: "r6", Name: "udp", State: "reverted", Rule: "cap", Reason: "2 crashes", Ended: true, Started: now.Add(-time.Hour)}, {ID: "r7", State: "reverted", Ended: true, Started: now.Add(-30 * time.Hour)}}
	debts := []api.RebootDebt{{Due: now.Add(-time.Hour), Overdue: true}, {Due: now.Add(time.Hour)}, {}}
	got, running := OfFleet(n, Findings{Rollouts: rollouts, Debts: debts})
	if len(running) != 1 || running[0].ID != "r3" {
		t.Errorf("running are %+v", running)
	}
	var text strings.Builder
	for _, x := range got {
		text.WriteString(x.Text + " | " + x.Do + "\n")
	}
	const want = `stopped by ann: latency | afloat resume --all
the server is making no decisions: the store is away | journalctl -u afloat
rollout r2 (ext4) is held: 2 crashes | afloat rollout status r2
rollout r5 (x) is paused | afloat rollout status r5
rollout r6 (udp) is reverted: 2 crashes | afloat rollout evidence r6
rollout r1 (restart app.service) has left hosts behind: 2 of 3 done | afloat rollout status r1
web3 is quarantined, so rollouts skip it: it failed 3 times in a row | afloat host release web3 --reason repaired
a revert failed on web7; repair each host, then clear its failure | afloat host explain web7
12 hosts are offline: db1, db2 and 10 more | afloat host explain db1
db9 had a kernel oops; reboot it before patching again | afloat host explain db9
1 host is overdue for a reboot into a fixed kernel | afloat host debt
`
	if text.String() != want {
		t.Errorf("got\n%s\nwant\n%s", text.String(), want)
	}
	if got, running := OfFleet(api.Overview{}, Findings{}); len(got)+len(running) != 0 || got == nil || running == nil {
		t.Errorf("of nothing: %v, %v", got, running)
	}
}

func TestAnOperatorsRevertIsListedUntilItEnds(t *testing.T) {
	needs, running := OfFleet(api.Overview{}, Findings{Rollouts: []api.Rollout{{ID: "r1", State: "reverted"}, {ID: "r2", State: "reverting"}}})
	if len(needs) != 0 || len(running) != 1 || running[0].ID != "r2" {
		t.Errorf("needs %v, running %v; want only r2 running", needs, running)
	}
}

func TestWaitingForTheErrorBudgetNeedsAttention(t *testing.T) {
	spent := api.ErrorBudget{Code: "error-budget-low", Reason: "the error budget is spent"}
	for _, spent.Waiting = range []bool{false, true} {
		needs, _ := OfFleet(api.Overview{}, Findings{Rollouts: []api.Rollout{{ID: "r1", State: "running", ErrorBudget: &spent}}})
		if (len(needs) == 1 && needs[0].Code == spent.Code) != spent.Waiting {
			t.Errorf("waiting %t: %+v", spent.Waiting, needs)
		}
	}
}
