package sim

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/base/humanize"
	"github.com/afloat-project/afloat/internal/engine/gate"
	"github.com/afloat-project/afloat/internal/engine/rollout"
)

// Drill is a rehearsal of one failure, with what must be true after it.
type Drill struct {
	Name   string
	Story  string
	Faults []string
	// Ends is how the rollout must end, MostExposed how many hosts may have had a
	// bad patch, or a batch more than had it when it did its first harm, and
	// MostCrashes how many it may crash (0: any).
	Ends        rollout.Phase
	MostExposed float64 // share of the fleet
	MostCrashes int
	// MostUnhealthy is how many hosts a bad package may break (0: any).
	MostUnhealthy int
	// Policy is what is rolled out. Default: a live patch.
	Policy string
	// Horizon is how long the drill may take. Default: two days.
	Horizon time.Duration
}

// Drills are the rehearsals; the same names are to run on the lab.
func Drills() []Drill {
	return append([]Drill{
		{Name: "monkey", Story: "one host loses power in the last wave and comes back", Faults: []string{"down:1host@130m+5m"}, Ends: rollout.PhaseComplete},
		{Name: "rack", Story: "a whole rack loses power for half an hour", Faults: []string{"down@40m+30m?rack=prod-r0"}, Ends: rollout.PhaseComplete},
		{Name: "zone", Story: "a third of the fleet is cut off for twenty minutes", Faults: []string{"cut@40m+20m?zone=z1"}, Ends: rollout.PhaseComplete},
		{Name: "control-plane", Story: "the server crashes during a wave, and a new leader takes over two minutes later", Faults: []string{"server-crash@31m+2m"}, Ends: rollout.PhaseComplete},
		{Name: "telemetry", Story: "30% of the messages are lost, and half of the reports arrive ten minutes late", Faults: []string{"lost:30%", "late:50%+10m"}, Ends: rollout.PhaseComplete},
		{Name: "bad-patch", Story: "the patch crashes 2% of the hosts", Faults: []string{"crash-on-apply:2%"}, Ends: rollout.PhaseReverted, MostExposed: 0.25, MostCrashes: 10},
		{Name: "bad-patch-blind", Story: "the patch crashes 2% of the hosts, while reports are late and messages are lost", Faults: []string{"crash-on-apply:2%", "late:50%+5m", "lost:10%"}, Ends: rollout.PhaseReverted, MostExposed: 0.25, MostCrashes: 10},
		{Name: "bad-on-one-class", Story: "the patch crashes only one type of hardware", Faults: []string{"crash-on-apply:20%?hardware=h2"}, Ends: rollout.PhaseReverted, MostExposed: 0.25, MostCrashes: 10},
		{Name: "slow-leak", Story: "patched hosts crash once in two days, starting after one hour", Faults: []string{"leak:0.02+1h"}, Ends: rollout.PhaseReverted, MostExposed: 1, MostCrashes: 10},
	}, slices.Concat(packageDrills(), needDrills(), vendorDrills(), []Drill{scheduleDrill()})...)
}

// DrillResult is how one drill went.
type DrillResult struct {
	Drill  string        `json:"drill"`
	Story  string        `json:"story"`
	Passed int           `json:"passed"`
	Runs   int           `json:"runs"`
	Ends   rollout.Phase `json:"ends"` // expected
	// Exposed, Crashes and Took are the worst of all runs.
	Exposed int           `json:"exposed"`
	Crashes int           `json:"crashes"`
	Took    time.Duration `json:"took_ns"`
	// Held is how many of the passed ended with a hold on a single crash.
	Held int `json:"held,omitempty"`
	// Failures say what went wrong, with the seed that plays it again.
	Failures []string `json:"failures,omitempty"`
}

// drillPolicy is what most drills roll out, in the waves that suit the fleet.
const drillPolicy = "name: drill\ntarget: {live: drill}\n"

// Play runs a drill so often on a generated fleet, each with another seed.
func (d Drill) Play(hosts, runs int, seed uint64) (DrillResult, error) {
	if runs < 1 || hosts < 1 {
		return DrillResult{}, fmt.Errorf("cannot run drill %s: --runs and --hosts must be at least 1", d.Name)
	}
	out := DrillResult{Drill: d.Name, Story: d.Story, Ends: d.Ends, Runs: runs}
	o := Options{Policy: cmp.Or(d.Policy, drillPolicy), Fleet: Generated(hosts), Check: hosts <= 2000, Horizon: cmp.Or(d.Horizon, 48*time.Hour)}
	for i := 0; d.Policy != "" && i < len(o.Fleet.Groups); i++ { // over days, unrelated crashes would decide some runs
		o.Fleet.Groups[i].CrashesPerYear = 0
	}
	for _, s := range d.Faults {
		f, err := ParseFault(s)
		if err != nil {
			return out, err
		}
		o.Faults = append(o.Faults, f)
	}
	for n := range runs {
		res, err := d.run(&o, seed+uint64(n), uint64(runs))
		if err != nil {
			return out, err
		}
		out.Exposed, out.Crashes, out.Took = max(out.Exposed, res.Exposed, res.Unhealthy), max(out.Crashes, res.Crashes), max(out.Took, res.Took)
		if why := d.wrong(res); why != "" {
			out.Failures = append(out.Failures, fmt.Sprintf(`seed %d: %s; reproduce with "afloat rollout drill %s --hosts %d --seed %d --runs 1"`, o.Seed, why, d.Name, hosts, o.Seed))
			continue
		}
		out.Passed++
		if res.Phase != d.Ends {
			out.Held++
		}
	}
	return out, nil
}

// run plays one rehearsal. A bad patch that happened to harm none of a few hosts
// rehearses nothing: then the next seed is played.
func (d Drill) run(o *Options, seed, step uint64) (res Result, err error) {
	const tries = 200
	for n := range uint64(tries) {
		o.Seed = seed + n*step
		if res, err = Run(*o); err != nil || d.Ends != rollout.PhaseReverted || res.Crashes+res.Unhealthy > 0 || len(res.Broken) > 0 {
			return res, err
		}
	}
	return res, fmt.Errorf("drill %s: the bad patch crashed no host in %d runs; use more --hosts", d.Name, tries)
}

// batch is the share of a fleet that may be on its way to a patch when it does
// its first harm.
const batch = 0.15

// wrong says what a run did not do as it must, "" if nothing.
func (d Drill) wrong(res Result) string {
	switch {
	case len(res.Broken) > 0:
		return res.Broken[0]
	case res.Phase != d.Ends && !d.held(res):
		return fmt.Sprintf("ended %s (%s; hold %q), expected %s", res.Phase, res.Reason, res.Hold, d.Ends)
	case len(res.Runs) > 0 && res.Runs[0].Phase != rollout.PhaseReverted:
		return fmt.Sprintf("the first run ended %s", res.Runs[0].Phase)
	case d.MostUnhealthy > 0 && res.Unhealthy > d.MostUnhealthy:
		return fmt.Sprintf("the bad package broke %d hosts (limit: %d)", res.Unhealthy, d.MostUnhealthy)
	case res.StillUnhealthy > 0:
		return fmt.Sprintf("the bad package is still on %s", humanize.Count(res.StillUnhealthy, "host"))
	case d.MostUnhealthy > 0 && res.Phase == rollout.PhaseComplete && res.Running < res.Hosts:
		return fmt.Sprintf("the good updates reached %d of %d hosts", res.Running, res.Hosts)
	case d.MostExposed > 0 && float64(res.Exposed) > max(d.MostExposed*float64(res.Hosts), float64(res.Before)+math.Ceil(batch*float64(res.Hosts))):
		return fmt.Sprintf("%d of %d hosts had the bad patch", res.Exposed, res.Hosts)
	case d.MostCrashes > 0 && res.Crashes > d.MostCrashes:
		return fmt.Sprintf("the bad patch crashed %d hosts (limit: %d)", res.Crashes, d.MostCrashes)
	case res.Phase == rollout.PhaseReverted && res.Running > 0:
		return fmt.Sprintf("the bad change is still on %s", humanize.Count(res.Running, "host"))
	}
	return ""
}

// held says that a bad patch was stopped on the first host it crashed. That may be a
// broken host, so it is not taken off: admissions hold until a person decides.
func (d Drill) held(res Result) bool {
	return d.Ends == rollout.PhaseReverted && res.Phase.Open() &&
		(res.Struck == 1 && (res.Hold.Rule == gate.RuleCap || res.Hold.Rule == gate.RuleEvidence) || res.Unhealthy == 1 && res.Hold.Rule == gate.RuleUnhealthy)
}
