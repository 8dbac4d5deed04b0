package main

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/afloat-project/afloat/internal/sim"
)

// change is a rollout of one kind.
type change struct {
	kind, target string
	// publish has the lines that make the target available.
	publish string
	// part and version are what it leaves on a host. For packages, version is the package's name.
	part    sim.Part
	version string
}

// changes returns a change of each kind. Those of place 1 are newer than those of place 0, or
// concern another package, module or unit.
func changes(place int) []change {
	of := func(first, second string) string { return []string{first, second}[place] }
	pkg, release, patch, level := of("openssl", "nginx"), of("6.1.70", "6.1.80"), of("fixes-1", "fixes-2"), of("1-1", "1-2")
	module, blocked, image := of("dm-acme", "nic"), of("sctp", "dccp"), of("image-2", "image-3")
	return []change{
		{"packages", "[" + pkg + "]", "publish " + pkg + " 1.1", "", pkg},
		{"kernel", release, "new-kernel " + release, sim.PartKernel, release},
		{"live", patch, fmt.Sprintf("cve CVE-2099-100%d\nlive-patch %s", place, patch), sim.PartLive, patch},
		{"vendor", "kpatch", "vendor kpatch " + level, sim.PartVendor, level},
		{"module", module + "-2, from: " + module + "-1", "", sim.PartModule, module + "-2"},
		{"shield", blocked, "", sim.PartShield, blocked},
		{"restart", of("app.service", "cache.service"), "", "", ""},
		{"reboot", "always", "", "", ""},
		{"replace", image + ", from: image-1", "", sim.PartImage, image},
	}
}

// transient reports whether a change leaves nothing to revert. Any boot does its work too.
func (c change) transient() bool { return c.version == "" }

// canCrash reports whether a change brings kernel code, and so is a suspect when a host panics.
func (c change) canCrash() bool { return c.part != "" && c.part != sim.PartShield }

func (c change) patchesLive() bool { return c.part == sim.PartLive || c.part == sim.PartVendor }

// Two changes are related in the following three ways, and in no other.

// samePart reports whether a host can have only one of two changes. The newer one then wins.
func samePart(a, b change) bool { return a.part == b.part && a.canCrash() && a.part != sim.PartModule }

// ends reports whether a, or its revert, takes b away: a new machine has no earlier change, and a new kernel no live patch.
func ends(a, b change) bool {
	return a.part != b.part && (a.part == sim.PartImage || a.part == sim.PartKernel && b.patchesLive())
}

// exclusive reports whether a host that has one of two changes refuses the other.
func exclusive(a, b change) bool { return a.patchesLive() && b.patchesLive() && a.part != b.part }

// stage is the state of the first rollout when the second starts.
type stage string

const (
	afterFinish  stage = "finished"
	betweenWaves stage = "between-waves"
	whileHeld    stage = "held"
	whilePaused  stage = "paused"
)

// trial is what happens to the two rollouts before the late hosts come.
type trial string

const (
	undisturbed   trial = "late" // both are reverted after the late hosts
	firstReverted trial = "revert"
	firstFails    trial = "blame"
	secondFails   trial = "innocence"
)

// pair is one run. In a control, one of its changes is the zero value.
type pair struct {
	changes [2]change
	stage   stage
	trial   trial
}

// possible reports whether the simulated hosts can fail as the trial needs. An agent watches an
// update only during its soak, which is over for the first rollout.
func (p pair) possible() bool {
	first, second := p.changes[0], p.changes[1]
	switch p.trial {
	case firstReverted:
		return !first.transient()
	case firstFails:
		return first.canCrash() && !samePart(first, second) && !ends(second, first)
	case secondFails:
		return second.kind == "packages" || second.canCrash() && !exclusive(first, second)
	}
	return true
}

// independent reports whether the change in a place must fare exactly as it does alone.
func (p pair) independent(place int, at checkpoint) bool {
	own, other := p.changes[place], p.changes[1-place]
	switch {
	case exclusive(own, other):
		return place == 0 && at <= afterTrial
	case place == 1 && at == afterSecond:
		return true
	case samePart(own, other):
		return place == 1
	}
	return !ends(other, own)
}

// TestPairs checks for each ordered pair of kinds that an unrelated rollout changes neither the blame,
// the revert nor the late hosts of the other. A failure prints its script.
func TestPairs(t *testing.T) {
	t.Parallel()
	var controls sync.Map // of func() pairResult, by pair
	alone := func(p pair, place int) pairResult {
		p = p.only(place)
		result, _ := controls.LoadOrStore(p, sync.OnceValue(func() pairResult { return playPair(t.Context(), p) }))
		return result.(func() pairResult)()
	}
	for _, p := range pairCases(os.Getenv("AFLOAT_PAIRS") == "all") {
		t.Run(fmt.Sprintf("%s,%s,%s,%s", p.changes[0].kind, p.changes[1].kind, p.stage, p.trial), func(t *testing.T) {
			t.Parallel()
			both, solo := playPair(t.Context(), p), [2]pairResult{alone(p, 0), alone(p, 1)}
			for _, r := range []pairResult{solo[0], solo[1], both} {
				if r.err != nil {
					t.Fatalf("%v\n%s", r.err, r.script)
				}
			}
			for at := range checkpoint(len(both.seen)) {
				for place := range p.changes {
					p.checkControl(t, place, at, solo[place].seen[at])
				}
				p.compare(t, at, both.seen[at], [2]observation{solo[0].seen[at], solo[1].seen[at]})
				if t.Failed() {
					t.Fatalf("script:\n%s", both.script)
				}
			}
		})
	}
}

// only returns the control for the change in a place. It drops what cannot matter without the other
// change, so that many pairs share one control.
func (p pair) only(place int) pair {
	p.changes[1-place] = change{}
	if concernsSecond := p.trial == secondFails; concernsSecond != (place == 1) {
		p.trial = undisturbed
	}
	if place == 1 && p.stage != whileHeld {
		p.stage = afterFinish
	}
	return p
}

// pairCases gives each pair of kinds every stage and every trial. With full, it has all combinations
// of the two; otherwise they rotate from pair to pair.
func pairCases(full bool) (all []pair) {
	for i, first := range changes(0) {
		for j, second := range changes(1) {
			for k, s := range []stage{afterFinish, betweenWaves, whileHeld, whilePaused} {
				var cases []pair
				for _, tr := range []trial{undisturbed, firstReverted, firstFails, secondFails} {
					if p := (pair{[2]change{first, second}, s, tr}); p.possible() {
						cases = append(cases, p)
					}
				}
				if full {
					all = append(all, cases...)
				} else {
					all = append(all, cases[(i+j+k)%len(cases)])
				}
			}
		}
	}
	return all
}

// checkControl checks that a change arrives and leaves when it is alone, so that equal outcomes mean something.
func (p pair) checkControl(t *testing.T, place int, at checkpoint, seen observation) {
	c, want := p.changes[place], seen.online
	undone := at == afterReverts || p.trial == secondFails
	if place == 0 {
		undone = at == afterReverts || at > afterSecond && (p.trial == firstReverted || p.trial == firstFails)
	}
	switch {
	case c.transient() && at >= afterLateHosts:
		return
	case undone:
		want = nil
	case place == 0 && p.stage != afterFinish && at < afterLateHosts:
		want = slices.DeleteFunc(slices.Clone(want), func(name string) bool { return !sim.Match("canary-*", name) })
	}
	if got := seen.hosts[place]; !slices.Equal(got, want) {
		t.Errorf("%s: alone, %s is on %v, want %v", at, c.kind, got, want)
	}
}

func (p pair) compare(t *testing.T, at checkpoint, got observation, solo [2]observation) {
	for place, c := range p.changes {
		if !p.independent(place, at) {
			continue
		}
		has, want := got.hosts[place], solo[place].hosts[place]
		missing := slices.ContainsFunc(want, func(name string) bool { return !slices.Contains(has, name) })
		if missing || len(has) > len(want) && !c.transient() {
			t.Errorf("%s: %s (%s) is on %v, but alone on %v", at, rolloutNames[place], c.kind, has, want)
		}
		if got.reverted[place] != solo[place].reverted[place] {
			t.Errorf("%s: %s (%s) is reverted: %v, unlike alone", at, rolloutNames[place], c.kind, got.reverted[place])
		}
	}
	for _, name := range got.online {
		if exclusive(p.changes[0], p.changes[1]) && slices.Contains(got.hosts[0], name) && slices.Contains(got.hosts[1], name) {
			t.Errorf("%s: %s has both live patches", at, name)
		}
		most := 0
		for place, c := range p.changes {
			if c.transient() { // it takes a late host only while a wave is open
				most++
			} else {
				most += solo[place].drains[name]
			}
		}
		if p.trial == undisturbed && got.drains[name] > most {
			t.Errorf("%s: %s was drained %d times, but the changes need only %d", at, name, got.drains[name], most)
		}
	}
}
