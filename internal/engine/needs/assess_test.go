package needs

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/packages"
)

func waitFor(subject string, inPackage bool, severity history.Severity, age time.Duration) history.Wait {
	return history.Wait{Fixes: history.NewNeeds(history.Fix{Subject: subject, Severity: severity, Package: inPackage}), Severity: severity, Since: now.Add(-age)}
}

func TestEachNeedHasOneStateAndAReasonUnlessItMoves(t *testing.T) {
	const id = "CVE-2099-1"
	type change = func(*Situation)
	late := func(s *Situation) { s.Waits = []history.Wait{waitFor("openssl", true, history.Critical, 8*day)} }
	noPolicy := func(s *Situation) { s.Policies = nil }
	offline := func(s *Situation) { s.Offline = true }
	accept := func(subject string) change {
		return func(s *Situation) {
			s.Acceptances = []*Acceptance{{Acceptance: state.Acceptance{Subject: subject, Until: now.Add(day)}}}
		}
	}
	rolling := func(halt reason.Code) change {
		return func(s *Situation) {
			s.Rollouts = []*Rollout{{ID: "r1", Target: policy.Target{Action: policy.Packages}, Halt: Cause{Code: halt}, sets: []packages.Set{{Packages: []packages.Package{libssl}}}}}
		}
	}
	current := func(s *Situation) { s.List, s.Policies = inventory.DatedList{List: &packages.List{}}, nil }
	exploited := func(s *Situation) {
		current(s)
		s.Waits, s.CVEs = []history.Wait{waitFor(id, false, history.Critical, day)}, cve.NewLookup(&cve.Data{Records: []cve.Record{{ID: id, Exploited: "2099-01-01"}}})
	}
	patch := func(unusable reason.Code) change {
		return func(s *Situation) {
			s.Patches = []*Patch{{Digest: "d", Manifest: bundle.Manifest{Name: "fixes", CVEs: []string{id}}, Feeds: []string{"f"}, Unusable: Cause{Code: unusable}}}
		}
	}
	offer := func(obstacle reason.Code) change {
		return func(s *Situation) { s.Offers = []Offer{{&Rollout{ID: "r2"}, "d", Cause{Code: obstacle}}} }
	}
	others := func(text string) change { return func(s *Situation) { s.Others = policies(false, text) } }
	feed := others("target: {live: latest, feed: f}")
	own := func(m bundle.Manifest) change {
		return func(s *Situation) {
			s.OwnPatch, s.Patches = "own", append(s.Patches, &Patch{Digest: "own", Manifest: m})
		}
	}
	reboot := func(s *Situation) { current(s); s.NeedsReboot, s.Pending = true, now.Add(-day) }
	kernel := func(s *Situation) { s.Waits = []history.Wait{waitFor("linux", true, history.Critical, 8*day)} }
	for name, tc := range map[string]struct {
		changes         []change
		state           State
		code            reason.Code
		overdue, urgent bool
	}{
		"weekly policy":          {nil, Scheduled, "", false, false},
		"late under a policy":    {[]change{late}, Scheduled, "", true, false},
		"feed would lose a fix":  {[]change{exploited, patch(""), feed, own(bundle.Manifest{CVEs: []string{"CVE-2099-2"}})}, Stuck, reason.NoRemedy, false, true},
		"newer than the feed":    {[]change{exploited, patch(""), feed, own(bundle.Manifest{Created: now})}, Stuck, reason.NoRemedy, false, true},
		"no policy":              {[]change{noPolicy}, Uncovered, reason.NoPolicy, false, false},
		"rollout":                {[]change{rolling("")}, InProgress, "", false, false},
		"held rollout":           {[]change{rolling(reason.RolloutHeld)}, Stuck, reason.RolloutHeld, false, false},
		"stuck policy":           {[]change{func(s *Situation) { s.Policies[0].Halt.Code = reason.PolicyStuck }}, Stuck, reason.PolicyStuck, false, false},
		"emergency stop":         {[]change{rolling(""), func(s *Situation) { s.Stopped = true }}, Stuck, reason.Stopped, false, false},
		"offline":                {[]change{late, offline}, Stuck, reason.HostOffline, true, false},
		"list lost":              {[]change{late, func(s *Situation) { s.List.List = nil }}, Stuck, reason.NoUpdateList, true, false},
		"accepted":               {[]change{late, noPolicy, accept("OpenSSL")}, Accepted, reason.NeedAccepted, false, false},
		"another is accepted":    {[]change{noPolicy, accept("curl")}, Uncovered, reason.NoPolicy, false, false},
		"held on the host":       {[]change{late, func(s *Situation) { s.List.Updates[0].Held = true }}, Accepted, reason.PackageHeld, false, false},
		"exploited, no bundle":   {[]change{exploited}, Uncovered, reason.NoBundle, false, true},
		"exploited, no rollout":  {[]change{exploited, patch("")}, Uncovered, reason.NoPolicy, false, true},
		"exploited, reverted":    {[]change{exploited, patch(reason.BadTarget), feed}, Stuck, reason.BadTarget, false, true},
		"exploited, feed":        {[]change{exploited, patch(""), feed}, Scheduled, "", false, false},
		"exploited, rollout":     {[]change{exploited, patch(""), offer("")}, InProgress, "", false, false},
		"exploited, host failed": {[]change{exploited, patch(""), feed, offer(reason.HostFailed)}, Stuck, reason.HostFailed, false, true},
		"exploited, accepted":    {[]change{exploited, accept(id)}, Accepted, reason.NeedAccepted, false, false},
		"reboot":                 {[]change{reboot}, Uncovered, reason.NoPolicy, false, false},
		"reboot for a kernel":    {[]change{reboot, kernel}, Uncovered, reason.NoPolicy, true, false},
		"reboot policy":          {[]change{reboot, others("target: {reboot: needed}")}, Scheduled, "", false, false},
		"reboots not enabled":    {[]change{reboot, others("target: {reboot: needed}"), func(s *Situation) { s.NoReboots = true }}, Stuck, reason.UnsupportedAction, false, false},
	} {
		s := weekly()
		for _, change := range tc.changes {
			change(&s)
		}
		all, _ := Assess(s)
		if len(all) != 1 {
			t.Errorf("%s: got %d needs, want 1", name, len(all))
		} else if n := all[0]; n.State != tc.state || n.Code != tc.code || n.Overdue != tc.overdue || n.Urgent() != tc.urgent {
			t.Errorf("%s: got %+v, want %s, code %q, overdue %t, urgent %t", name, n, tc.state, tc.code, tc.overdue, tc.urgent)
		}
	}
}

func TestOrdinaryUpdateIsANeedOnlyUnderAPolicy(t *testing.T) {
	s := weekly()
	s.Security[0] = false
	if all, _ := Assess(s); ConditionOf(Unknown{}, all) != UpToDate || ConditionOf(Unknown{Code: reason.HostOffline}, all) != Unseen {
		t.Errorf("under packages: security, got %+v", all)
	}
	s.Policies = policies(false, "target: {packages: all}")
	if all, _ := Assess(s); ConditionOf(Unknown{}, all) != InNeed || !all[0].Due.IsZero() {
		t.Errorf("under packages: all, got %+v", all)
	}
}
