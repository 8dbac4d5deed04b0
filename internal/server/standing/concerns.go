package standing

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/needs"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/server/attention"
)

// concerns returns an alert for each concern, with all hosts that share it.
func (r *report) concerns() (alerts []api.Alert) {
	var all []needs.Concern
	byConcern := map[needs.Concern]*api.Alert{}
	for _, g := range r.groups {
		for _, c := range g.Concerns() {
			a := byConcern[c]
			if a == nil {
				a = &api.Alert{Code: string(c.Code), Lists: api.AlertLists{Key: keyOf(string(c.Code), detailKey(c.Detail))}}
				byConcern[c], all = a, append(all, c)
			}
			addHosts(&a.Hosts, g.hosts)
			a.Lists.Hosts = append(a.Lists.Hosts, g.ids)
		}
	}
	slices.SortFunc(all, func(a, b needs.Concern) int {
		return cmp.Or(cmp.Compare(a.Code, b.Code), byConcern[b].Hosts.Count-byConcern[a].Hosts.Count, cmp.Compare(a.Detail, b.Detail))
	})
	byCode := map[reason.Code][]api.Alert{}
	for _, c := range all {
		a := byConcern[c]
		a.Host, a.Text = a.Hosts.Names[0], someHosts(a.Hosts)+": "+c.Detail
		a.Do = attention.Command("afloat host explain", a.Host, "")
		if c.Code == reason.EndOfLife || c.Code == reason.EndOfLifeSoon || c.Code == reason.PackageEndOfLife {
			a.Text, a.Or = a.Text+", or accept that", []string{attention.Command("afloat need accept", c.Name(), acceptFlags)}
		}
		if c.Code == reason.RuleUpdateSymptom || c.Code == reason.RuleUpdateHint {
			a.Rollout = c.Subject
		}
		if c.Code == reason.ShieldOrphaned {
			r.offerUnshield(a, c.Subject)
		}
		byCode[c.Code] = append(byCode[c.Code], *a)
	}
	for _, c := range slices.CompactFunc(all, func(a, b needs.Concern) bool { return a.Code == b.Code }) {
		alerts = append(alerts, limited(byCode[c.Code], maxItems, string(c.Code), "afloat status --json")...)
	}
	return alerts
}

// offerUnshield adds the step that removes the shield of a rollout.
func (r *report) offerUnshield(a *api.Alert, rollout string) {
	a.Or = []string{"afloat cve update --send"}
	if !r.rollouts[rollout] {
		a.Text += `; the rollout has retired, so only "afloat-agent unshield" on each host removes it`
		return
	}
	a.Rollout, a.Step, a.Do = rollout, api.StepRevert, "afloat rollout revert "+rollout+" --reason 'the CVE was rejected'"
}

// unofferedFixes returns an alert for the known fixes that no source offers.
func (r *report) unofferedFixes() (alerts []api.Alert) {
	for _, it := range r.collect(func(n *needs.Need) (string, bool) {
		return "", n.Code == reason.FixNotOffered && n.Attention && !n.Urgent()
	}) {
		text := fmt.Sprintf("%s cannot get known fixes of %s; on %s, %s", someHosts(it.hosts), it.names(), it.first, it.gravest.Detail)
		a := it.alert(reason.FixNotOffered, text, "afloat need list --kind update --state blocked")
		a.Lists.Needs = api.NeedQuery{Kind: api.NeedUpdate, State: api.NeedBlocked}
		alerts = append(alerts, a)
	}
	return alerts
}

// unofferedWarning says that a list of pending updates lacks such fixes. It returns none if there are none.
func (r *report) unofferedWarning() (warnings []api.Alert) {
	for _, it := range r.collect(func(n *needs.Need) (string, bool) { return "", n.Code == reason.FixNotOffered }) {
		warnings = append(warnings, api.Alert{Code: string(reason.FixNotOffered), Do: "afloat need list --kind update --state blocked",
			Text: fmt.Sprintf("known fixes of %s are not listed, because no source of %s offers them", it.names(), someHosts(it.hosts))})
	}
	return warnings
}

// blockedInstalled returns a cause for each blocked version that a group's hosts have.
func (g *group) blockedInstalled() (causes []api.Cause) {
	for release := range g.Installed.Releases() {
		bad, blocked := g.BlockOf(release, packages.Package{})
		if blocked && !bad.Ruling.Retries() && g.Acting == "" && eligible.OutsideKernel(release.Source()) {
			causes = append(causes, api.Cause{Code: string(reason.BadTarget), Text: fmt.Sprintf(
				`the host has %s, which is blocked %s; install another version on the host, or run "%s"`, release, bad.Origin(), g.Blocks.AllowCommand(bad.Rollout, release))})
		}
	}
	return causes
}
