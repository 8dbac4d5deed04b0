package needs

import (
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/history"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/packages"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const day = 24 * time.Hour

var (
	now    = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	libssl = packages.Package{Name: "libssl3", Arch: "amd64", Version: "1.1"}
)

func policies(suspended bool, texts ...string) []*Policy {
	var all Policies
	for _, text := range texts {
		all.stored = append(all.stored, state.StoredPolicy{Text: "{name: p, schedule: continuous, " + text + "}", Suspended: map[bool]string{true: "by test"}[suspended]})
	}
	return all.Parse()
}

// weekly returns a host that has needed a fix of openssl for two days, under a policy that installs it.
func weekly() Situation {
	l := &packages.List{Updates: []packages.Update{
		{Package: libssl, Source: "openssl", Installed: "1.0"},
		{Package: packages.Package{Name: "openssl", Arch: "amd64", Version: "1.1"}, Installed: "1.0"},
	}}
	return Situation{List: inventory.DatedList{List: l, NeededSince: []time.Time{now.Add(-2 * day), now.Add(-2 * day)}},
		Security: []bool{true, false}, Policies: policies(false, "target: {packages: security}"), Common: Common{Now: now}}
}

func TestCauses(t *testing.T) {
	const excluding = "target: {packages: security}, packages: {exclude: [openssl]}"
	old := func(s *Situation) {
		s.List.NeededSince[0] = now.Add(-31 * day)
		s.Waits = []history.Wait{waitFor("openssl", true, history.High, 31*day)}
	}
	blocked := func(s *Situation) {
		st := state.New()
		st.BadTargets["set x"] = state.Bad{Rollout: "r1", Set: &packages.Set{Packages: []packages.Package{libssl}}}
		s.Blocks = st.Blocks()
	}
	leftOut := func(code reason.Code) func(*Situation) {
		return func(s *Situation) { s.LeftOut = []packages.LeftOut{{Packages: []packages.Package{libssl}, Code: code}} }
	}
	aside := func(since time.Duration) func(*Situation) {
		return func(s *Situation) { s.Aside = &state.Aside{Code: reason.PackageNoSpace, Since: now.Add(-since)} }
	}
	under := func(suspended bool, texts ...string) func(*Situation) {
		return func(s *Situation) {
			if s.Policies = policies(suspended, texts...); len(s.Policies) != len(texts) {
				t.Fatalf("%q does not parse", texts)
			}
		}
	}
	observing := func(s *Situation) { s.Unable = Cause{Code: reason.ObserveMode, Attention: true} }
	noReboots := func(s *Situation) { s.NoReboots = true }
	type changes = []func(*Situation)
	for name, tc := range map[string]struct {
		changes   changes
		code      reason.Code
		attention bool
	}{
		"scheduled":                   {nil, "", false},
		"blocked":                     {changes{blocked}, reason.PackageBlocked, true},
		"blocked, no security update": {changes{blocked, func(s *Situation) { s.Security[0] = false }}, reason.PackageBlocked, false},
		"blocked, host offline":       {changes{blocked, func(s *Situation) { s.Offline = true }}, reason.PackageBlocked, false},
		"newer than the blocked one":  {changes{blocked, func(s *Situation) { s.List.Updates[0].Version = "1.2" }}, "", false},
		"excluded with its source":    {changes{old, blocked, under(false, excluding)}, reason.PackageExcluded, false},
		"excluded by one of two":      {changes{under(false, excluding, "target: {packages: all}")}, "", false},
		"failed before it joined":     {changes{leftOut(reason.PackageUnhealthy), func(s *Situation) { s.List.Updates[0].Held = true }}, reason.PackageUnhealthy, true},
		"held":                        {changes{old, blocked, func(s *Situation) { s.List.Updates[0].Held = true }}, reason.PackageHeld, false},
		"rejected": {changes{func(s *Situation) {
			s.Rejected = []state.Rejection{{Release: "openssl=1.1", Code: reason.PackageUnhealthy}}
		}}, reason.PackageUnhealthy, true},
		"left out":                      {changes{leftOut(reason.PackageRemoves)}, reason.PackageRemoves, true},
		"left out as not needed":        {changes{leftOut(reason.PackageNotNeeded)}, "", false},
		"set aside for the same reason": {changes{leftOut(reason.PackageNoSpace), aside(day)}, reason.HostSetAside, true},
		"set aside before the need":     {changes{aside(9 * day)}, "", false},
		"observe mode":                  {changes{observing}, reason.ObserveMode, true},
		"observe mode without a policy": {changes{observing, under(false)}, "", false},
		"no reboots, no kernel":         {changes{noReboots}, "", false},
		"no reboots, a kernel":          {changes{noReboots, func(s *Situation) { s.List.Updates[0].Name = "linux-image-amd64" }}, reason.PackageKernelUnsafe, true},
		"no reboots, then: reboot":      {changes{noReboots, under(false, "target: {packages: all}, packages: {then: reboot}")}, reason.PackageKernelUnsafe, true},
		"suspended":                     {changes{under(true, "target: {packages: security}")}, reason.PolicySuspended, true},
		"suspended, other packages":     {changes{under(true, "target: {packages: nginx}")}, "", false},
		"overdue":                       {changes{old}, reason.SecurityUpdateOverdue, false},
		"overdue without a policy":      {changes{old, under(false)}, reason.SecurityUpdateOverdue, false},
		"old image, new host":           {changes{old, func(s *Situation) { s.Waits[0].Since = now.Add(-time.Hour) }}, "", false},
	} {
		s := weekly()
		for _, change := range tc.changes {
			change(&s)
		}
		if _, got := Assess(s); got[0].Code != tc.code || got[0].Attention != tc.attention {
			t.Errorf("%s: got %+v, want code %q and attention %t", name, got, tc.code, tc.attention)
		}
	}
}

func TestUnknownLists(t *testing.T) {
	list := &packages.List{Format: packages.Deb}
	current := wire.Updates{Digest: list.Digest(), List: list}
	stale, empty := current, wire.Updates{Error: "no lists", Code: reason.EmptyUpdateList}
	stale.Error = "cannot refresh" // as released agents report it
	for name, tc := range map[string]struct {
		updates               wire.Updates
		joined, since, silent time.Duration
		code                  reason.Code
		lasting               bool
	}{
		"current":            {current, day, time.Hour, 0, "", false},
		"stale":              {stale, day, 0, 0, reason.StaleUpdateList, true},
		"stale, just joined": {stale, time.Minute, 0, 0, reason.StaleUpdateList, false},
		"empty":              {empty, day, time.Hour, 0, reason.EmptyUpdateList, true},
		"agent just started": {wire.Updates{}, day, time.Minute, 0, reason.NoUpdateList, false},
		"never listed":       {wire.Updates{}, day, time.Hour, 0, reason.NoUpdateList, true},
		"between heartbeats": {current, day, time.Hour, time.Minute, "", false},
		"offline":            {current, day, time.Hour, time.Hour, reason.HostOffline, false},
		"offline for days":   {current, 9 * day, 2 * day, 2 * day, reason.HostOffline, false},
	} {
		v := inventory.NewInventory()
		v.Enrol("h1", "web1", nil, fleet.ModeAct)
		v.Host("h1").Joined = now.Add(-tc.joined)
		for _, ago := range []time.Duration{tc.since, tc.silent} {
			v.Report(wire.Report{Host: "h1", Boot: "b", Updates: tc.updates}, now.Add(-ago))
		}
		if got := UnknownOf(v, v.Host("h1"), now); got.Code != tc.code || got.Lasting != tc.lasting {
			t.Errorf("%s: got %+v, want code %q and lasting %t", name, got, tc.code, tc.lasting)
		}
	}
}
