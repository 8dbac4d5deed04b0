package httpapi

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/model/audit"
	"github.com/afloat-project/afloat/internal/server/catalog"
	"github.com/afloat-project/afloat/internal/server/scope"
)

// Now says whether all is well: for `afloat status`, and for the first page.
func (o *API) Now(r *http.Request, who audit.Actor) (n api.Overview, err error) {
	n.At = o.server.WallTime()
	if n.Status, err = o.server.Status(r.Context()); err != nil {
		return n, err
	}
	census, err := o.server.Census(r.Context())
	if err != nil {
		return n, err
	}
	n.Fleet, n.Shortfalls = census.Fleet, shownShortfalls(census.Shortfalls)
	f := Findings{Rollouts: o.shownRollouts(census.Rollouts), Debts: census.OverdueDebts}
	if f.Policies, err = o.readablePolicies(r); err != nil {
		return n, err
	}
	if f.Repaired, err = o.repairedReverts(r, f.Rollouts); err != nil {
		return n, err
	}
	n.Needs, n.Running = Needs(n, f)
	identities, err := o.server.IdentityAlerts(r.Context())
	if err != nil {
		return n, err
	}
	n.Needs = append(n.Needs, identities...)
	leftovers, err := o.leftoverNeeds(r)
	if err != nil {
		return n, err
	}
	approvals, err := o.approvalAlerts(r, who)
	if err != nil {
		return n, err
	}
	stuck, err := o.stuckPolicies(r)
	if err != nil {
		return n, err
	}
	n.Needs = append(n.Needs, slices.Concat(approvals, leftovers, alertsInScope(r, stuck, f.Policies))...)
	if !scope.Of(r.Context()).Limited() { // these are for the server's administrators
		n.Needs = append(n.Needs, slices.Concat(o.server.SilenceAttention(), o.server.RefusedJoins(), o.server.CredentialAlerts(r.Context()), o.server.AdvisoryTimer.Alerts())...)
	}
	err = o.traceCauses(r.Context(), &n, census.Rollouts, f.Policies)
	census.Needs.Attention(&n)
	return n, err
}

// Findings is what Needs reads besides the overview.
type Findings struct {
	Rollouts []api.Rollout
	Debts    []api.RebootDebt
	Policies []api.StoredPolicy
	// Repaired has the reverted package rollouts whose versions no host lacks any more.
	Repaired map[string]bool
}

// Needs returns what requires an operator, and the rollouts that go on by themselves.
func Needs(n api.Overview, f Findings) (needs []api.Alert, running []api.Rollout) {
	needs = []api.Alert{}
	if n.Stopped != "" {
		needs = append(needs, api.Alert{Code: string(reason.Stopped), Text: n.Stopped, Do: "afloat resume --all", Step: api.StepResumeAll})
	}
	if n.Held != "" {
		needs = append(needs, api.Alert{Code: string(reason.ServerHeld), Text: "the server is making no decisions: " + n.Held, Do: "journalctl -u afloat"})
	}
	if failing := n.WriteFailures; len(failing) > 0 && n.Held == "" {
		needs = append(needs, api.Alert{Code: string(reason.WriteFailed), Do: "afloat server doctor",
			Text: fmt.Sprintf("the server cannot write its %s: %s", failing[0].Place, failing[0].Error)})
	}
	needs = append(needs, clusterNeeds(n.Status)...)
	needs = append(needs, shardNeeds(n.Shards)...)
	ofRollouts, running := f.rolloutNeeds(n.At)
	needs = append(needs, slices.Concat(ofRollouts, f.shortfallNeeds(n.Shortfalls), hostNeeds(n.Fleet))...)
	if late := overdue(f.Debts); len(late) > 0 {
		needs = append(needs, api.Alert{Code: string(reason.RebootOverdue), Text: hostsAre(len(late)) + " overdue for a reboot into a fixed kernel", Do: "afloat host debt",
			Lists: api.AlertLists{Hosts: api.HostIDs{late}}})
	}
	return needs, running
}

// hostNeeds returns the alerts for hosts that are quarantined, not reverted, offline, or have had a kernel fault.
func hostNeeds(f api.FleetSummary) (needs []api.Alert) {
	for _, q := range f.Quarantined {
		needs = append(needs, api.Alert{Code: string(reason.Quarantined), Text: fmt.Sprintf("%s is quarantined, so rollouts skip it: %s", q.Name, q.Why),
			Do: catalog.Command("afloat host release", q.Name, " --reason repaired"), Host: q.Name, Step: api.StepRelease,
			Lists: api.AlertLists{Cause: api.AlertCause{Hosts: api.HostIDs{{q.ID}}}}})
	}
	named := len(needs)
	if more := f.IDs[string(reason.Quarantined)]; len(more) > 0 {
		needs = append(needs, api.Alert{Code: string(reason.Quarantined), Do: catalog.Command("afloat host explain", more[0], ""),
			Text: fmt.Sprintf("%d more %s quarantined", len(more), humanize.Plural(len(more), "host is", "hosts are"))})
	}
	if f.RevertFailed > 0 {
		first := f.RevertFailedNames[0]
		needs = append(needs, api.Alert{Code: string(reason.RevertFailed), Do: catalog.Command("afloat host explain", first, ""), Host: first,
			Step: api.StepRelease, Or: []string{catalog.Command("afloat host release", first, " --reason repaired")},
			Text: fmt.Sprintf("a revert failed on %s; repair each host, then release it", humanize.List(f.RevertFailedNames, len(f.RevertFailedNames), f.RevertFailed))})
	}
	if out := f.OutOfRotation; out.Count > 0 {
		needs = append(needs, api.Alert{Code: string(reason.OutOfRotation), Do: catalog.Command("afloat host explain", out.Names[0], ""), Host: out.Names[0],
			Text: fmt.Sprintf("%s drained and cannot return to rotation: %s", hostsAre(out.Count), humanize.List(out.Names, len(out.Names), out.Count))})
	}
	if f.Silent > 0 {
		needs = append(needs, api.Alert{Code: string(reason.HostOffline), Text: fmt.Sprintf("%s offline: %s", hostsAre(f.Silent), humanize.List(f.Unheard, len(f.Unheard), f.Silent)),
			Do: catalog.Command("afloat host explain", f.Unheard[0], ""), Host: f.Unheard[0]})
	}
	if f.Harmed > 0 {
		text := fmt.Sprintf("%s had a kernel oops; reboot %s before patching again", humanize.List(f.HarmedNames, len(f.HarmedNames), f.Harmed), humanize.Plural(f.Harmed, "it", "them"))
		needs = append(needs, api.Alert{Code: string(reason.KernelOops), Text: text, Do: catalog.Command("afloat host explain", f.HarmedNames[0], ""), Host: f.HarmedNames[0]})
	}
	for i := named; i < len(needs); i++ {
		needs[i].Lists = api.AlertLists{Key: needs[i].Code, Hosts: api.HostIDs{f.IDs[needs[i].Code]}}
	}
	return needs
}

// overdue returns the IDs of the hosts that should have booted by now.
func overdue(debts []api.RebootDebt) (ids []string) {
	for _, d := range debts {
		if d.Overdue {
			ids = append(ids, d.Host)
		}
	}
	return ids
}

func hostsAre(n int) string { return humanize.Count(n, "host") + humanize.Plural(n, " is", " are") }

// shardNeeds are the shards that rollouts wait for.
func shardNeeds(all []api.Shard) (needs []api.Alert) {
	for _, s := range all {
		advice := `restore the shard's server, or run "afloat cluster forget ` + s.Name + ` --reason ..."`
		if s.Own {
			advice = "check that all shards have the same shard-nats and shard-creds settings, and different names"
		}
		if s.Trouble != "" {
			needs = append(needs, api.Alert{Code: string(reason.ShardUnavailable), Text: s.Trouble + "; rollouts with fleet-wide budgets wait, and an emergency stop would not reach all hosts; " + advice, Do: "afloat server doctor"})
		}
	}
	return needs
}

// clusterNeeds are the NATS nodes and the servers that are away.
func clusterNeeds(status api.Status) (needs []api.Alert) {
	if status.Cluster != "" {
		needs = append(needs, api.Alert{Code: string(reason.ClusterDegraded), Text: status.Cluster + "; check the NATS nodes", Do: "afloat server doctor"})
	}
	for _, s := range status.Servers {
		text := "the server at " + strings.Join(s.HTTPS, ", ") + " is offline; its hosts switch to the other servers within a minute"
		if s.Gateway != "" {
			text = "the gateway at " + strings.Join(s.HTTPS, ", ") + " is offline; hosts with " + s.Gateway + " are cut off unless they reach another server"
		}
		if s.Away {
			needs = append(needs, api.Alert{Code: string(reason.ClusterDegraded), Do: "afloat server doctor",
				Text: text + `; run "systemctl status afloat" on that machine; a server that was removed leaves this list after an hour`})
		}
	}
	return needs
}
