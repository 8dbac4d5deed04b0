package control

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/command"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/inventory"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	oneDay       = 24 * time.Hour
	followFeed   = "name: p\ntarget: {live: latest, feed: main}\nschedule: continuous\nunavailable: 1\n"
	shortWaves   = "waves: [{name: canary, size: 1, soak: 2m}, {size: 100%, soak: 1m}]\n"
	payDebt      = "debt: {reboot: within 1d, bootSample: 1 within 1m, kernel: installed}\n"
	exploitedCVE = "CVE-2026-9000"
	criticalCVE  = "CVE-2026-9001"
	criticalCVSS = "CVSS:3.1/AV:N/AC:L/PR:N/UI:N/S:U/C:H/I:H/A:H"
)

// feedLab is a fleet with a stored policy that follows a feed.
type feedLab struct {
	scheduled
	feed inventory.Feed
	// breaks is a bundle whose health check fails on every host.
	breaks bundle.Digest
	// ran are the hosts that were ever told to run each bundle, and mostOut the most hosts that were out at once.
	ran     map[bundle.Digest][]fleet.HostID
	mostOut int
}

func newFeedLab(t *testing.T, hosts int, rest string) *feedLab {
	l := &feedLab{scheduled: scheduled{lab: newRebootLab(t, hosts)}, ran: map[bundle.Digest][]fleet.HostID{}}
	l.feed.Expires = l.now.Add(100 * oneDay)
	l.refresh()
	l.change(state.PolicyChange{Kind: state.PolicyApply, Text: followFeed + rest, Due: true})
	return l
}

func (l *feedLab) refresh() { l.v.SetFeeds(map[string]inventory.Feed{"main": l.feed}) }

// publish adds the next bundle of a kernel. A CVE with the prefix "left " is left to a reboot.
func (l *feedLab) publish(k kernel.ID, cves ...string) bundle.Digest {
	n := len(l.feed.Bundles) + 1
	d, m := bundle.Digest(fmt.Sprintf("sha256:%02d%062d", n, 0)), bundle.Manifest{Name: fmt.Sprintf("patch-%d", n), Kernel: k, Created: l.now}
	for _, id := range cves {
		if left, ok := strings.CutPrefix(id, "left "); ok {
			m.Evidence.Notes = append(m.Evidence.Notes, bundle.LeftNote(left, "it changes a struct"))
		} else {
			m.CVEs = append(m.CVEs, id)
		}
	}
	l.v.Bundle(d, m, false)
	l.feed.Bundles = append(l.feed.Bundles, inventory.FeedBundle{Digest: d, FirstSeen: l.now})
	l.refresh()
	return d
}

// learn gives the server CVE data. All the CVEs are fixed in kernelFixed.
func (l *feedLab) learn(records ...cve.Record) {
	d := &cve.Data{Records: records}
	for i := range records {
		records[i].Spans = []cve.Span{"4.1:6.1.193:"}
	}
	for _, id := range []kernel.ID{kernelA, kernelB, kernelFixed} {
		d.AddKernel(&cve.Kernel{ID: id, Files: map[string][]string{"net/rds/a.c": {"rds"}, "mm/a.c": {cve.Vmlinux}}, Blockable: map[string][]string{"rds": nil}})
	}
	l.v.Learn(cve.NewLookup(d))
}

func exploitedIn(file string) cve.Record {
	return cve.Record{ID: exploitedCVE, Files: []string{file}, Exploited: "2026-11-20"}
}

// pass lets time pass with the scheduler at work.
func (l *feedLab) pass(d time.Duration) {
	l.t.Helper()
	for end := l.now.Add(d); l.now.Before(end); l.beat(max(30*time.Second, d/100)) {
		for rec := l.x.Next(l.s, l.v.Inventory, l.now); !rec.Empty(); rec = l.x.Next(l.s, l.v.Inventory, l.now) {
			l.commit(rec)
		}
		out := 0
		for id, g := range l.hosts {
			r := &g.report
			if live := l.s.Host(id).Live; !slices.Contains(l.ran[live], id) {
				l.ran[live] = append(l.ran[live], id)
			}
			if l.breaks != "" && inventory.Loaded(*r) == l.breaks {
				r.Live, r.Phase, r.Reason = nil, wire.PhaseFailed, "the agent reverted the live patch because a health check failed: 32-bit program"
			}
			if r.Pending.Kernel == r.Kernel.Release {
				r.Pending.Kernel = ""
			}
			if r.Out {
				out++
			}
		}
		l.mostOut = max(l.mostOut, out)
	}
}

func (l *feedLab) wantRunning(d bundle.Digest, hosts int) {
	l.t.Helper()
	if got := l.running(d); len(got) != hosts {
		l.t.Fatalf("%v run %s, want %d hosts; %d rollouts, outcome %+v", got, l.v.Catalog[d].Manifest.Name, hosts, l.s.Begun, l.s.Standing["p"].Outcome)
	}
}

func (l *feedLab) wantOutcome(rollouts int, code reason.Code, text string) {
	l.t.Helper()
	if got := l.s.Standing["p"].Outcome; l.s.Begun != rollouts || got.Code != code || !strings.Contains(got.Reason, text) {
		l.t.Fatalf("%d rollouts and %+v, want %d and %s %q", l.s.Begun, got, rollouts, code, text)
	}
}

func (l *feedLab) install(k kernel.ID) {
	for _, g := range l.hosts {
		g.report.Pending.Kernel = k.Release
	}
}

func (l *feedLab) oops(d bundle.Digest) {
	l.t.Helper()
	for i := 0; len(l.running(d)) == 0 && i < 20; i++ {
		l.pass(30 * time.Second)
	}
	for _, id := range l.running(d) {
		l.crash(id, wire.Crash{ID: "oops" + string(d), Kind: "oops", Boot: l.hosts[id].report.Boot, Live: d, Text: "BUG: unable to handle page fault"})
	}
}

func TestUnattendedStory(t *testing.T) {
	for name, breaks := range map[string]func(*feedLab, bundle.Digest){
		"oops":          (*feedLab).oops,
		"failing probe": func(l *feedLab, d bundle.Digest) { l.breaks = d },
	} {
		t.Run(name, func(t *testing.T) {
			l := newFeedLab(t, 3, shortWaves+payDebt)
			first := l.publish(kernelA, "CVE-2026-1001", "left CVE-2026-1002")
			l.pass(20 * time.Minute)
			l.wantRunning(first, 3)
			owed := explain.Ledger(l.s, l.v.Inventory)

			second := l.publish(kernelA, "CVE-2026-1001", "left CVE-2026-1002", "CVE-2026-1003")
			breaks(l, second)
			l.pass(3 * time.Hour)
			l.wantRunning(first, 3)
			l.wantOutcome(2, reason.AwaitingBundle, "waits for a bundle newer than patch-2, which was reverted by rollout r2")
			if len(l.ran[second]) != 1 {
				t.Errorf("%v got the faulty patch, want only the canary", l.ran[second])
			}

			l.restart(0)
			third := l.publish(kernelA, "CVE-2026-1001", "left CVE-2026-1002", "CVE-2026-1003")
			l.pass(20 * time.Minute)
			l.wantRunning(third, 3)
			l.wantOutcome(3, "", "")
			for i, d := range explain.Ledger(l.s, l.v.Inventory) {
				if !d.Due.Equal(owed[i].Due) || d.Due.Sub(d.Since) != oneDay || l.hosts[d.Host].deed.boots > 0 {
					t.Errorf("the debt is %+v, and was %+v", d, owed[i])
				}
			}

			l.install(kernelFixed)
			l.pass(time.Hour)
			if got, debt := l.onKernel(kernelFixed.Release), explain.Ledger(l.s, l.v.Inventory); len(got) != 3 || len(debt) != 0 || l.mostOut != 1 {
				t.Errorf("%v run the fixed kernel, %d were out at once, and the debt is %+v", got, l.mostOut, debt)
			}
			if short := explain.Shortfalls(l.s, l.v, l.now); len(short) > 0 {
				t.Errorf("status would list %+v", short)
			}

			fourth := l.publish(kernelFixed, "CVE-2026-1004")
			l.pass(3 * oneDay)
			l.wantRunning(fourth, 3)
			l.wantOutcome(5, "", "")
			l.checkReplay()
		})
	}
}

func TestFeedRunKeepsItsBundle(t *testing.T) {
	l := newFeedLab(t, 3, "waves: [{size: 1, soak: 1h}, {size: 100%, soak: 1h}]")
	first := l.publish(kernelA)
	l.pass(10 * time.Minute)
	second := l.publish(kernelA)
	l.pass(80 * time.Minute)
	l.wantRunning(first, 3)
	l.pass(3 * time.Hour)
	l.wantRunning(second, 3)

	l.join("h4", nil)
	l.pass(time.Hour)
	l.wantRunning(second, 4)
	l.wantOutcome(2, "", "")

	other := l.publish(kernelFixed)
	booted := &l.hosts["h1"].report
	booted.Boot, booted.Kernel, booted.Live, booted.Phase = "by hand", kernelFixed, nil, wire.PhaseIdle
	l.pass(5 * time.Minute)
	l.wantRunning(other, 1)
	l.wantRunning(second, 3)
}

func TestLateRevertRestoresThePreviousPatchOfAShieldedHost(t *testing.T) {
	l := newFeedLab(t, 1, shortWaves)
	l.hosts["h1"].report.Shield = &wire.Shield{Watched: 40}
	first := l.publish(kernelA)
	l.pass(10 * time.Minute)
	l.learn(exploitedIn("net/rds/a.c"))
	l.publish(kernelA, "left "+exploitedCVE)
	l.pass(30 * time.Minute)
	l.wantOutcome(3, "", "")
	l.mustDo(state.Revert, "r2")
	l.pass(10 * time.Minute)
	l.wantRunning(first, 1)
	l.wantOutcome(3, reason.AwaitingBundle, "newer than patch-2")
}

func TestDailyBundlesReachTheMinimumAge(t *testing.T) {
	l := newFeedLab(t, 2, shortWaves+"feed: {minAge: 2d}")
	l.v.Archive()
	var all []bundle.Digest
	for i := range 7 {
		all = append(all, l.publish(kernelA))
		if l.pass(oneDay); i >= 2 {
			l.wantRunning(all[i-2], 2)
		}
	}
	l.wantOutcome(5, reason.BundleTooNew, "when patch-6 reaches the minimum age")
	if n := len(l.s.RolloutIDs); n > 3 {
		t.Errorf("%d rollouts are kept", n)
	}
}

func TestExploitedFixOvertakes(t *testing.T) {
	l := newFeedLab(t, 3, "waves: [{size: 1, soak: 8h}, {size: 100%, soak: 8h}]\nfeed: {minAge: 1d, critical: {minAge: 1h}, exploited: {urgency: emergency}}")
	l.publish(kernelA, "CVE-2026-1001")
	l.pass(25 * time.Hour)
	l.learn(exploitedIn("mm/a.c"))
	urgent := l.publish(kernelA, "CVE-2026-1001", exploitedCVE)
	l.pass(10 * time.Minute)
	later := l.publish(kernelA, "CVE-2026-1001", exploitedCVE, "CVE-2026-1002")
	l.pass(40 * time.Minute)
	l.wantRunning(urgent, 0)
	l.pass(3 * time.Hour)
	l.wantRunning(urgent, 3)
	l.wantCode("r1", rollout.CodeSuperseded)
	if p := l.s.Rollout("r2").Policy; p.Urgency != policy.Emergency || p.Reason != "fixes "+exploitedCVE+" (exploited)" {
		t.Errorf("the run has urgency %s and reason %q", p.Urgency, p.Reason)
	}
	l.restart(0)
	l.join("h4", nil) // it lacks the exploited fix, which must not hurry the later bundle
	l.pass(12 * time.Hour)
	l.wantRunning(urgent, 4)
	l.pass(20 * time.Hour)
	l.wantRunning(later, 4)
	if got := l.s.Rollout("r3").Policy.Urgency; got != policy.Normal {
		t.Errorf("the later run has urgency %s", got)
	}
	l.checkReplay()
}

func TestUnusableFeedStartsAndRemovesNothing(t *testing.T) {
	for want, spoil := range map[string]func(*feedLab){
		"its publisher has stopped":  func(l *feedLab) { l.feed.Expires = l.now; l.refresh() },
		"was refused: bad signature": func(l *feedLab) { l.feed.Refused, l.feed.Error = true, "bad signature"; l.refresh() },
		"follows no feed named main": func(l *feedLab) { l.v.SetFeeds(nil) },
	} {
		l := newFeedLab(t, 2, shortWaves+payDebt)
		first := l.publish(kernelA)
		l.pass(20 * time.Minute)
		second, good := l.publish(kernelA), l.feed
		l.install(kernelFixed)
		spoil(l)
		l.pass(2 * time.Hour)
		l.wantRunning(first, 2)
		l.wantOutcome(1, reason.FeedUnusable, want)
		l.install(kernelA)
		l.feed, l.feed.Error = good, "connection refused" // unreachable, but not expired
		l.refresh()
		l.pass(20 * time.Minute)
		l.wantRunning(second, 2)
	}
}

func TestNoOlderBundleAfterRevertOrWithdrawal(t *testing.T) {
	l := newFeedLab(t, 2, shortWaves)
	skipped := l.publish(kernelA)
	l.now = l.now.Add(time.Second)
	l.breaks = l.publish(kernelA)
	l.pass(2 * time.Hour)
	l.wantOutcome(1, reason.AwaitingBundle, "newer than patch-2")
	withdrawn := l.publish(kernelA)
	l.v.Bundle(withdrawn, l.v.Catalog[withdrawn].Manifest, true)
	l.pass(time.Hour)
	l.wantOutcome(1, reason.AwaitingBundle, "newer than patch-3, which was withdrawn")
	if len(l.ran[skipped])+len(l.ran[withdrawn]) > 0 {
		t.Errorf("hosts were told to run %v", l.ran)
	}
}

func TestRevertBlocksOnlyTheFaultyKernel(t *testing.T) {
	l := newFeedLab(t, 4, "waves: [{size: 100%, soak: 10m}]")
	l.hosts["h3"].report.Kernel, l.hosts["h4"].report.Kernel = kernelB, kernelB
	l.tick(0)
	good, bad := l.publish(kernelA), l.publish(kernelB)
	l.pass(8 * time.Minute)
	l.oops(bad)
	l.pass(2 * time.Hour)
	l.wantPhase("r1", rollout.PhaseReverted)
	if !slices.Contains(l.s.Rollout("r1").Bundles, good) {
		t.Fatal("the reverted run has not tried the good bundle")
	}
	l.wantRunning(good, 2)
	l.wantOutcome(2, reason.AwaitingBundle, "kernel "+kernelB.Release)
	l.checkReplay()
}

func TestRebootsAndLivePatchesDoNotBlockEachOther(t *testing.T) {
	l := newFeedLab(t, 16, "waves: [{size: 100%, soak: 15m}]\n"+payDebt) // the soak outlasts a reboot
	l.publish(kernelA)
	next := l.publish(kernelFixed)
	l.pass(30 * time.Minute)
	l.install(kernelFixed)
	l.pass(25 * time.Minute)
	if got := l.running(next); len(got) < 2 {
		t.Errorf("during the reboots only %v run the new kernel's patch", got)
	}
	later := l.publish(kernelA)
	l.pass(50 * time.Minute)
	if len(l.ran[later]) == 0 {
		t.Error("the later patch waits for the reboots")
	}
	l.pass(time.Hour)
	l.wantRunning(next, 16)
	if l.mostOut != 1 || l.s.Begun > 6 {
		t.Errorf("%d hosts were out at once, in %d rollouts", l.mostOut, l.s.Begun)
	}
	l.checkReplay()
}

func TestKernelWithoutBundleGetsShieldOrDebt(t *testing.T) {
	l := newFeedLab(t, 3, shortWaves+payDebt+"feed: {exploited: {deadline: 2h}}")
	l.hosts["h1"].report.Shield, l.hosts["h2"].report.Shield = &wire.Shield{Watched: 40}, &wire.Shield{Watched: 40}
	l.hosts["h3"].report.Shield = &wire.Shield{Watched: 40, Used: map[string]int{"rds": -1}}
	l.tick(0)
	l.learn(exploitedIn("net/rds/a.c"))
	l.pass(time.Hour)
	debt := explain.Ledger(l.s, l.v.Inventory)
	if len(debt) != 1 || debt[0].Host != "h3" || debt[0].Due.Sub(debt[0].Since) != oneDay {
		t.Errorf("the debt is %+v, want that of the host which uses the module", debt)
	}
	for _, id := range []fleet.HostID{"h1", "h2"} {
		if got := l.hosts[id].report.Shield.Blocks(); !slices.Equal(got, []string{"rds"}) {
			t.Errorf("%s blocks %v", id, got)
		}
	}
	overdue := func() int { return len(l.s.Standing["p"].Overdue(l.now)) }
	early := overdue()
	l.restart(0)
	if l.pass(2 * time.Hour); early != 0 || overdue() != 1 {
		t.Errorf("%d CVEs are overdue before the deadline, and %d after it", early, overdue())
	}
	l.install(kernelFixed)
	l.pass(time.Hour)
	if got := l.onKernel(kernelFixed.Release); !slices.Equal(got, []fleet.HostID{"h3"}) || overdue() != 0 || len(explain.Ledger(l.s, l.v.Inventory)) != 0 || l.s.Begun != 2 {
		t.Errorf("%v were rebooted in %d rollouts, and %d CVEs are overdue", got, l.s.Begun, overdue())
	}
	l.checkReplay()
}

func TestShieldFollowsTheLivePatchAndIsNotRepeated(t *testing.T) {
	l := newFeedLab(t, 1, shortWaves)
	host := &l.hosts["h1"].report
	host.Shield = &wire.Shield{Watched: 40}
	l.tick(0)
	l.learn(cve.Record{ID: criticalCVE, Files: []string{"net/rds/a.c"}, Vector: criticalCVSS})
	patch := l.publish(kernelA, "CVE-2026-1001", "left "+criticalCVE)
	l.pass(30 * time.Minute)
	if got := host.Shield.Blocks(); len(got) != 1 || len(l.s.Standing["p"].Open) != 0 {
		t.Fatalf("the host blocks %v, and %v are open", got, l.s.Standing["p"].Open)
	}
	l.mustDo(state.Revert, "r2")
	l.pass(2 * time.Hour)
	l.wantRunning(patch, 1)
	if got := host.Shield.Blocks(); len(got) > 0 || l.s.Begun != 2 || len(l.s.Standing["p"].Open) != 1 {
		t.Errorf("after the revert the host blocks %v, there were %d rollouts, and %v are open", got, l.s.Begun, l.s.Standing["p"].Open)
	}
}

func TestFeedKeepsAnotherPatchsFixes(t *testing.T) {
	l := newFeedLab(t, 1, shortWaves)
	l.v.Bundle(digest('c'), bundle.Manifest{Name: "own", Kernel: kernelA, CVEs: []string{"CVE-2026-1001"}}, false)
	l.start("own", "waves: [{size: 100%}]")
	l.pass(5 * time.Minute)
	l.publish(kernelA, "CVE-2026-1002")
	l.pass(10 * time.Minute)
	l.wantOutcome(1, reason.HostsNotReady, "would remove the host's fix for CVE-2026-1001")
	l.publish(kernelA, "CVE-2026-1001", "CVE-2026-1002")
	l.pass(10 * time.Minute)
	excluded := l.publish(kernelA, "left CVE-2026-1001", "CVE-2026-1002") // the publisher may drop its own
	l.pass(10 * time.Minute)
	l.wantRunning(excluded, 1)
}

func TestPlanOfAFeed(t *testing.T) {
	l := newFeedLab(t, 2, shortWaves)
	l.learn(exploitedIn("mm/a.c"))
	l.publish(kernelA, exploitedCVE)
	l.now = l.now.Add(time.Hour)
	l.publish(kernelA, exploitedCVE, "CVE-2026-1001")
	p, err := command.ParseStored(followFeed + "feed: {minAge: 2d, exploited: {minAge: 0s}}")
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join(explain.FeedNotes(l.s, l.v.Inventory, p, l.now), "\n")
	for _, want := range []string{"kernel 6.1.0-55-amd64 (2 hosts): bundle patch-1 (", "adds " + exploitedCVE + " (exploited)", "when patch-2 reaches the minimum age"} {
		if !strings.Contains(got, want) {
			t.Errorf("the plan lacks %q:\n%s", want, got)
		}
	}
}
