package attention

import (
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/base/reason"
)

// Findings is what OfFleet reads besides the overview.
type Findings struct {
	Rollouts []api.Rollout
	Debts    []api.RebootDebt
	Policies []api.StoredPolicy
	// Repaired has the reverted package rollouts whose versions no host lacks any more.
	Repaired map[string]bool
}

// OfFleet returns the alerts about the server, the rollouts and the hosts, and the rollouts that go on by themselves.
func OfFleet(n api.Overview, f Findings) (needs []api.Alert, running []api.Rollout) {
	needs = []api.Alert{}
	needs = append(needs, ofServer(n.Status)...)
	needs = append(needs, OfCluster(n.Status)...)
	needs = append(needs, OfShards(n.Shards)...)
	ofRollouts, running := f.rolloutNeeds(n.At)
	needs = append(needs, slices.Concat(ofRollouts, f.shortfallNeeds(n.Shortfalls), hostNeeds(n.Fleet))...)
	if late := overdue(f.Debts); len(late) > 0 {
		a := New(reason.RebootOverdue, "", hostsAre(len(late))+" overdue for a reboot into a fixed kernel")
		a.Lists.Hosts = api.HostIDs{late}
		needs = append(needs, a)
	}
	return needs, running
}

// hostNeeds returns the alerts for hosts that are quarantined, not reverted, drained, offline, or have had a kernel fault.
func hostNeeds(f api.FleetSummary) (alerts []api.Alert) {
	release := func(host string) string { return Command("afloat host release", host, " --reason repaired") }
	for _, q := range f.Quarantined {
		a := New(reason.Quarantined, "", fmt.Sprintf("%s is quarantined, so rollouts skip it: %s", q.Name, q.Why))
		a.Do, a.Host, a.Step, a.Lists.Cause.Hosts = release(q.Name), q.Name, api.StepRelease, api.HostIDs{{q.ID}}
		alerts = append(alerts, a)
	}
	add := func(code reason.Code, first, text string) *api.Alert {
		a := New(code, first, text)
		a.Host, a.Lists = first, api.AlertLists{Key: a.Code, Hosts: api.HostIDs{f.IDs[a.Code]}}
		alerts = append(alerts, a)
		return &alerts[len(alerts)-1]
	}
	list := func(names []string, total int) string { return humanize.List(names, len(names), total) }
	if more := f.IDs[string(reason.Quarantined)]; len(more) > 0 {
		add(reason.Quarantined, more[0], fmt.Sprintf("%d more %s quarantined", len(more), humanize.Plural(len(more), "host is", "hosts are"))).Host = ""
	}
	if f.RevertFailed > 0 {
		a := add(reason.RevertFailed, f.RevertFailedNames[0], fmt.Sprintf("a revert failed on %s; repair each host, then clear its failure", list(f.RevertFailedNames, f.RevertFailed)))
		a.Step, a.Or = api.StepRelease, []string{release(a.Host)}
	}
	if out := f.OutOfRotation; out.Count > 0 {
		add(reason.OutOfRotation, out.Names[0], fmt.Sprintf("%s drained and cannot return to rotation: %s", hostsAre(out.Count), list(out.Names, out.Count)))
	}
	if f.Silent > 0 {
		add(reason.HostOffline, f.Unheard[0], fmt.Sprintf("%s offline: %s", hostsAre(f.Silent), list(f.Unheard, f.Silent)))
	}
	if f.Harmed > 0 {
		add(reason.KernelOops, f.HarmedNames[0], fmt.Sprintf("%s had a kernel oops; reboot %s before patching again", list(f.HarmedNames, f.Harmed), humanize.Plural(f.Harmed, "it", "them")))
	}
	return alerts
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
