package control

import (
	"strings"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/base/reason"
	"github.com/afloat-project/afloat/internal/engine/eligible"
	"github.com/afloat-project/afloat/internal/engine/explain"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/engine/rollout"
	"github.com/afloat-project/afloat/internal/engine/state"
	"github.com/afloat-project/afloat/internal/model/bundle"
	"github.com/afloat-project/afloat/internal/model/cve"
	"github.com/afloat-project/afloat/internal/model/fleet"
	"github.com/afloat-project/afloat/internal/model/kernel"
	"github.com/afloat-project/afloat/internal/model/shield"
	"github.com/afloat-project/afloat/internal/model/wire"
)

const (
	inRDS    = "CVE-2026-1000"
	byFriday = "name: f\ntarget: {cve: " + inRDS + "}\ndeadline: 2026-11-21T09:02\nunavailable: 5\n"
)

var kernelFixed = kernel.ID{Release: "6.1.0-57-amd64", Version: "#1 Debian 6.1.193-1", BuildID: "dd"}

// newCVELab has a live patch for h1. h2 has never used the module, h3 does, h4 does not say; h5 runs a fixed kernel.
func newCVELab(t *testing.T) *lab {
	l := newRebootLab(t, 5)
	d := &cve.Data{Records: []cve.Record{{ID: inRDS, Files: []string{"net/rds/a.c"}, Spans: []cve.Span{"4.1:6.1.193:"}}}}
	for _, id := range []kernel.ID{kernelA, kernelB, kernelFixed} {
		d.AddKernel(&cve.Kernel{ID: id, Files: map[string][]string{"net/rds/a.c": {"rds"}}, Blockable: map[string][]string{"rds": nil}})
	}
	l.v.Learn(cve.NewLookup(d))
	l.v.Bundle(digest('c'), bundle.Manifest{Name: "fix", Kernel: kernelA, CVEs: []string{inRDS}}, false)
	for id, k := range map[fleet.HostID]kernel.ID{"h2": kernelB, "h3": kernelB, "h4": kernelB, "h5": kernelFixed} {
		l.hosts[id].report.Kernel = k
	}
	l.hosts["h1"].report.Shield, l.hosts["h2"].report.Shield = &wire.Shield{Watched: 40}, &wire.Shield{Watched: 40}
	l.hosts["h3"].report.Shield = &wire.Shield{Watched: 40, Used: map[string]int{"rds": shield.Loaded}}
	l.tick(0)
	return l
}

// block is what a guest says after an order to block modules.
func (g *guest) block(text string) {
	g.report.Shield = &wire.Shield{Watched: 40}
	if o, _ := shield.ParseOrder(text); len(o.Modules) > 0 {
		g.report.Shield.Orders, g.report.Shield.Blocked = []string{text}, o.Modules
	}
}

func (l *lab) wantCovers(want ...state.Cover) {
	l.t.Helper()
	for i, id := range l.v.Hosts() {
		r := l.v.Host(id).Report
		if got := eligible.CoverOf(l.v.Inventory, l.v.CVEs.Case(inRDS, r.Kernel), r); got != want[i] {
			l.t.Errorf("%s: %s, want %s", id, got, want[i])
		}
	}
}

func TestEachHostGetsItsRemedy(t *testing.T) {
	l := newCVELab(t)
	id := l.begin(byFriday + "fallback: reboot\nfallbackKernel: 6.1.193-1")
	l.minutes(30)
	l.wantPhase(id, rollout.PhaseComplete)
	l.wantCovers(state.ByLive, state.ByShield, state.ByKernel, state.ByKernel, state.ByKernel)
	if l.s.Host("h5").Rollout != "" {
		t.Error("h5 is not left alone")
	}
	l.hosts["h2"].block("") // root has lifted it
	l.tick(time.Minute)
	l.wantCovers(state.ByLive, state.Exposed, state.ByKernel, state.ByKernel, state.ByKernel)
	if e := explain.Explain(l.s, l.v, "h2", l.now); e.Code != reason.ChangeLost {
		t.Errorf("h2: %s, want %s", e.Code, reason.ChangeLost)
	}
	l.checkReplay()
	data, err := l.s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	if l.s, err = state.Restore(data); err != nil || l.s.Tracking(inRDS).Deadline.IsZero() || len(l.s.Tracking(inRDS).Hosts) > 0 {
		t.Errorf("after a restart, the state must have the deadline and no periods: %v", err)
	}
}

func TestCVEWithoutRebootsAndBack(t *testing.T) {
	l := newCVELab(t)
	id := l.begin(byFriday)
	l.minutes(30)
	l.wantCovers(state.ByLive, state.ByShield, state.Exposed, state.Exposed, state.ByKernel)
	if why := explain.Explain(l.s, l.v, "h3", l.now).Reason; !strings.Contains(why, "rds is loaded") {
		t.Errorf("h3: %s", why)
	}
	if _, err := l.do(state.Command{Verb: state.Revert, Rollout: id, By: "op", Reason: "to see"}); err != nil {
		t.Fatal(err)
	}
	l.minutes(30)
	l.wantPhase(id, rollout.PhaseReverted)
	l.wantCovers(state.Exposed, state.Exposed, state.Exposed, state.Exposed, state.ByKernel)
}

func TestCVETakesNoFixAway(t *testing.T) {
	l := newCVELab(t)
	l.v.Bundle(digest('d'), bundle.Manifest{Name: "other", Kernel: kernelA, CVEs: []string{"CVE-2026-2000"}}, false)
	l.begin("name: o\ntarget: {live: other}")
	l.minutes(30)
	l.begin(byFriday)
	l.minutes(30)
	l.wantCovers(state.ByShield, state.ByShield, state.Exposed, state.Exposed, state.ByKernel)
	if len(l.running(digest('d'))) != 1 {
		t.Error("h1 has lost its live patch")
	}
}

func TestRefusedRemedies(t *testing.T) {
	l := newCVELab(t)
	for policy, why := range map[string]string{
		byFriday + "fallback: reboot\nfallbackKernel: 6.1.192-2":      "not known to fix CVE-2026-1000",
		byFriday + "fallback: reboot\nfallbackKernel: 6.1.0-99-amd64": "not known to fix CVE-2026-1000",
		byFriday + "fallback: reboot":                                 "needs a fallbackKernel",
		"name: f\ntarget: {cve: CVE-2026-9999}":                       "no usable bundle fixes it",
		"name: f\ntarget: {cve: " + inRDS + "}\ndeadline: Friday":     "expected a date such as",
		"name: s\ntarget: {shield: rds}":                              "h3: module rds is loaded",
		"name: s\ntarget: {shield: rds}\nselect: rack=r3":             "h4: the host has not reported which kernel modules",
		"name: s\ntarget: {shield: rds, unused: 41d}":                 "only 40d of module usage history",
		"name: s\ntarget: {shield: rds, unused: 5h}":                  "whole days",
		"name: s\ntarget: {shield: xfs}":                              "not a module that can be blocked",
	} {
		if _, err := l.do(state.Command{Verb: state.Start, By: "op", Policy: policy}); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%q: %v, want %q", policy, err, why)
		}
	}
}

func TestWhatLiftsABlock(t *testing.T) {
	l := newCVELab(t)
	for name, tc := range map[string]struct {
		wire.Report
		lifts bool
	}{
		"nothing":           {wire.Report{Kernel: kernelA}, false},
		"a fixed kernel":    {wire.Report{Kernel: kernelFixed}, true},
		"an unknown kernel": {wire.Report{Kernel: kernelNew}, false},
		"a proven fix":      {wire.Report{Kernel: kernelA, Live: []wire.LivePatch{{Enabled: true, Proven: true, Bundle: digest('c')}}}, true},
		"a fresh fix":       {wire.Report{Kernel: kernelA, Live: []wire.LivePatch{{Enabled: true, Bundle: digest('c')}}}, false},
		"a partial fix":     {wire.Report{Kernel: kernelA, Live: []wire.LivePatch{{Enabled: true, Proven: true, Partial: "acme", Bundle: digest('c')}}}, false},
		"another fix":       {wire.Report{Kernel: kernelA, Live: []wire.LivePatch{{Enabled: true, Proven: true, Bundle: digest('a')}}}, false},
	} {
		for _, until := range []string{inRDS, shield.UntilFixed, ""} {
			tc.Shield = &wire.Shield{Orders: []string{"r1/rds/30/" + until}}
			if got := eligible.Lift(l.s, l.v.Inventory, tc.Report); (got != nil) != (tc.lifts && until != "") {
				t.Errorf("%s, until %q: %+v", name, until, got)
			}
		}
	}
}

func TestBlockStaysWhileTheFaultMayBeInItsModule(t *testing.T) {
	l := newCVELab(t)
	for _, files := range [][]string{{"net/rds/new.c"}, {"net/rds/sub/new.c"}, {"net/rds/a.c", "include/net/sock.h"}, {"net/rds/a.c", "include/net/new.h"}} {
		d := &cve.Data{Records: []cve.Record{{ID: inRDS, Files: files, Spans: []cve.Span{"4.1:6.1.193:"}}}}
		d.AddKernel(&cve.Kernel{ID: kernelA, Files: map[string][]string{"net/rds/a.c": {"rds"}, "include/net/sock.h": {cve.Vmlinux, "rds"}}})
		l.v.Learn(cve.NewLookup(d))
		if got := eligible.Lift(l.s, l.v.Inventory, wire.Report{Kernel: kernelA, Shield: &wire.Shield{Orders: []string{"r1/rds/30/fixed"}}}); got != nil {
			t.Errorf("%v: %+v", files, got)
		}
	}
}

func TestRemediesDoNoHarm(t *testing.T) {
	l := newCVELab(t)
	later := kernel.ID{Release: "6.12.57-amd64", Version: "#1 Debian 6.12.57-1", BuildID: "ee"}
	l.hosts["h3"].report.Kernel = later
	l.v.Bundle(digest('d'), bundle.Manifest{Name: "no-cve", Kernel: kernelA, Sources: []bundle.Source{{SHA256: "1"}}}, false)
	l.begin("name: o\ntarget: {live: no-cve}")
	l.minutes(30)
	l.begin(byFriday + "fallback: reboot\nfallbackKernel: 6.1.193-1")
	l.minutes(30)
	if len(l.running(digest('d'))) != 1 || l.hosts["h3"].report.Kernel != later {
		t.Error("h1 has lost its live patch, or h3 its later kernel")
	}
}

func TestRecordHidesNoExposure(t *testing.T) {
	l := newCVELab(t)
	l.begin(byFriday)
	l.minutes(30)
	l.begin("name: g\ntarget: {cve: " + inRDS + "}\nselect: rack=r1\nunavailable: 5")
	if kept := l.s.Tracking(inRDS); kept.Select != "" || kept.Deadline.IsZero() {
		t.Errorf("after a second rollout: %+v", kept)
	}
	l.v.Learn(nil)
	l.minutes(1)
	l.wantCovers(state.ByLive, state.Exposed, state.Exposed, state.Exposed, state.Exposed)
}

func TestModuleLoadedInSpiteOfTheShieldIsNamed(t *testing.T) {
	l := newCVELab(t)
	l.begin("name: s\ntarget: {shield: rds}\nselect: rack=r1")
	l.minutes(30)
	if why := explain.Explain(l.s, l.v, "h2", l.now).Reason; strings.Contains(why, "despite") {
		t.Errorf("while it holds: %s", why)
	}
	l.hosts["h2"].report.Shield.Used = map[string]int{"rds": shield.Loaded} // by insmod
	l.tick(time.Minute)
	if why := explain.Explain(l.s, l.v, "h2", l.now).Reason; !strings.Contains(why, "rds is loaded despite the shield") {
		t.Errorf("h2: %s", why)
	}
}

func TestHostThatCannotRebootIsPromisedNoReboot(t *testing.T) {
	l := newCVELab(t)
	l.hosts["h3"].report.Abilities = []wire.Action{wire.ActionShield}
	l.tick(0)
	l.begin(byFriday + "fallback: reboot\nfallbackKernel: 6.1.193-1")
	l.minutes(30)
	if why := explain.Explain(l.s, l.v, "h3", l.now).Reason; !strings.Contains(why, "no shield (module rds is loaded), and the host's agent cannot reboot the host") {
		t.Errorf("h3: %s", why)
	}
}

func TestNoFixIsLostUnsaid(t *testing.T) {
	l := newCVELab(t)
	l.v.Bundle(digest('d'), bundle.Manifest{Name: "other", Kernel: kernelA, CVEs: []string{"CVE-2026-2000"}}, false)
	l.hosts["h1"].report.Shield = nil
	l.begin("name: o\ntarget: {live: other}")
	l.minutes(30)
	for set, warns := range map[string]bool{"fix": true, "other": false} {
		p := &policy.Policy{Target: policy.Target{Action: policy.Live, Name: set}}
		if got := strings.Join(explain.Unfixes(l.s, l.v.Inventory, p), ""); strings.Contains(got, "CVE-2026-2000") != warns {
			t.Errorf("a rollout of %s: %q", set, got)
		}
	}
	l.begin(byFriday + "fallback: reboot\nfallbackKernel: 6.1.193-1")
	l.minutes(30)
	if why := explain.Explain(l.s, l.v, "h1", l.now).Reason; len(l.running(digest('d'))) != 1 || !strings.Contains(why, "lose the live fix for CVE-2026-2000") {
		t.Errorf("h1 has rebooted out of its fix: %s", why)
	}
}

func TestShieldThatWouldLiftAtOnceIsRefused(t *testing.T) {
	l := newCVELab(t)
	d := &cve.Data{}
	d.AddKernel(&cve.Kernel{ID: kernelB, Blockable: map[string][]string{"rds": nil}})
	l.v.Learn(cve.NewLookup(d))
	_, err := l.do(state.Command{Verb: state.Start, By: "op", Policy: "name: s\ntarget: {shield: rds, until: fixed}\nselect: rack=r1"})
	if err == nil || !strings.Contains(err.Error(), "would be lifted immediately") {
		t.Error(err)
	}
}
