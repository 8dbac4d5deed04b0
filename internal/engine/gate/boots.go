package gate

import (
	"math"
	"slices"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// Boots is what the unexplained boots of a fleet have shown about one patch:
// hosts that went down with no sign of a crash. Their owner's reboot looks the
// same, and a power cut, so one of them says nothing. What says something is
// that they fall to hosts with the patch more often than chance allows, and that
// hosts with the patch go down again and again.
//
// Owners reboot whole fleets in one night, so a rate over time proves nothing.
// Fresh and Steady therefore ask of each boot only whom it befell of all who were
// there, which needs no rate (see ArmComparison). Early does, and so looks at the few
// minutes after apply alone. Relapses asks how often hosts go down
// a third time within a day, against what the fleet does at its worst.
type Boots struct {
	// Fresh compares hosts in their ApplyWindow with all others, Steady those
	// that have the patch for longer with those without.
	Fresh  ArmComparison `json:"fresh,omitzero"`
	Steady ArmComparison `json:"steady,omitzero"`
	// Relapses are hosts with the patch that went down a third time in a day, the
	// first 16 by name, and More how often others did, or the same on another day.
	Relapses []fleet.HostID `json:"relapses,omitempty"`
	More     int            `json:"more,omitempty"`
	// Relapsed is when a burst of them began, and Burst how many it has: a power
	// cut that no label names takes many at once.
	Relapsed time.Time `json:"relapsed,omitzero"`
	Burst    int       `json:"burst,omitempty"`
	// Normal is how many hosts do so per host and day without the patch.
	Normal float64 `json:"normal,omitempty"`
	// Since is when the present round of the comparison began, as Unix seconds. Each
	// host counts once in a round, with the patch or without it, and Compared did so.
	Since    int64 `json:"since,omitempty"`
	Compared int   `json:"compared,omitempty"`
	// Early are hosts that had only just got the patch, and Aside is when the last two
	// without it went down.
	Early []EarlyBoot `json:"early,omitempty"`
	Aside []time.Time `json:"aside,omitempty"`
	// Down are all that went down with the patch, whole racks too, at most 64.
	Down []fleet.HostID `json:"down,omitempty"`
	// Count is how many boots of hosts with the patch were counted.
	Count  int    `json:"count,omitempty"`
	Filter Filter `json:"filter,omitzero"`
}

// Boot is one unexplained boot.
type Boot struct {
	Crash Crash
	// Arm is that of the host when it went down.
	Arm Arm
	// After is how long it had the patch.
	After time.Duration
	// AtRisk has no hosts that were compared in this round before.
	AtRisk
	// Known is when it became known, and Last when a boot of the host was last compared,
	// as Unix seconds; Last is 0 if none ever was.
	Known, Last int64
	// Relapse: it is the third within a day, and Normal how common that is.
	Relapse bool
	Normal  float64
	// Exposed is how many hosts have had the patch, of all in Fleet.
	Exposed, Fleet int
}

// ReportsReach is how far back a report can reach: no Filter need remember more.
const ReportsReach = 24 * time.Hour

// shortestRound is how long a round takes at least, in seconds. It ends when half the
// fleet went down: after a night of reboots there would be nobody left to compare. One host
// counts no more often than most do.
const shortestRound = 24 * 60 * 60

// Observe counts a boot, and says whether it was compared: the caller keeps when that
// was, for each host. What a host does again in the same round is its own trouble: it is
// compared with nobody and hides no neighbour. As that goes for both arms alike, chance
// still befalls them by their size.
func (b *Boots) Observe(x Boot) (compared bool) {
	patched, again := x.Arm != ArmControl, x.Last > b.Since
	if patched && x.Relapse {
		b.relapse(x) // before the filter, which would hide nearly all of them in a big domain
	}
	if patched && len(b.Down) < mostLost && !slices.Contains(b.Down, x.Crash.Host) {
		b.Down = append(b.Down, x.Crash.Host)
	}
	if again {
		x.Crash.Domains = nil
	}
	if again && !patched || !b.Filter.Count(x.Crash) {
		return false
	}
	b.Filter.Forget(x.Crash.At.Add(-ReportsReach))
	if patched {
		b.Count++
	}
	b.early(x)
	if !again {
		b.compare(x)
	}
	return !again
}

func (b *Boots) compare(x Boot) {
	b.Fresh.add(x.Fresh, x.Patched+x.Control, x.Arm == ArmFresh)
	if x.Arm != ArmFresh {
		b.Steady.add(x.Patched, x.Control, x.Arm == ArmPatched)
	}
	if b.Compared++; 2*b.Compared > x.Fleet && x.Known-b.Since >= shortestRound {
		b.Since, b.Compared = x.Known, 0
	}
}

// Pardoned is b without what it has shown so far, at the time given as Unix seconds.
func (b Boots) Pardoned(at int64) Boots {
	b.Fresh, b.Steady = b.Fresh.pardoned(), b.Steady.pardoned()
	b.Relapses, b.More, b.Down, b.Early, b.Since, b.Compared = nil, 0, nil, nil, at, 0
	return b
}

// burstShare is the part of the hosts with the patch that may relapse in one
// burst and count: more are one power cut.
const burstShare = 0.01

func (b *Boots) relapse(x Boot) {
	if x.Crash.At.Sub(b.Relapsed).Abs() >= DomainQuiet {
		b.Relapsed, b.Burst = x.Crash.At, 0
	} else if float64(b.Burst+1) > burstShare*float64(x.Exposed) {
		return
	}
	b.Burst, b.Normal = b.Burst+1, max(b.Normal, x.Normal)
	if len(b.Relapses) < hostsNamed && !slices.Contains(b.Relapses, x.Crash.Host) {
		b.Relapses = append(b.Relapses, x.Crash.Host)
	} else {
		b.More++
	}
}

// log is the logarithm of the e-value of all three parts, after so many
// host-hours with the patch.
func (b *Boots) log(hours float64) float64 {
	r := steadyRatios()
	again := Tally{Crashes: len(b.Relapses) + b.More, Expected: policy.DefaultSpread * max(b.Normal, usualRelapses) * hours / 24}
	return logMeanExp([]float64{logMeanExp(b.Fresh.Logs[:]), logMeanExp(b.Steady.Logs[:]), again.log(r[:])})
}

// boots is what the unexplained boots say. One host alone never reverts a fleet.
func boots(g policy.Gate, f Facts) *Finding {
	if f.Boots == nil || f.Boots.Count == 0 {
		return nil
	}
	e := f.Boots.log(f.Hours)
	if e < math.Log(HoldAt) {
		return nil
	}
	level := LevelHold
	if e >= -math.Log(AllowanceOf(g).Boots) && len(f.Boots.Down) >= RevertHosts {
		level = LevelRevert
	}
	return &Finding{Level: level, Text: f.down() + ", which is more than normal for this fleet", Detail: chance(min(math.Exp(e), math.MaxFloat64))}
}

// down describes the hosts that went down with the patch and left no crash evidence.
func (f Facts) down() string {
	text := f.patchedHosts(f.Boots.Down) + " went down for an unknown reason"
	if len(f.Boots.Down) == mostLost {
		return "at least " + text
	}
	return text
}

// usualRelapses is how many hosts per host and day go down a third time within
// a day in a fleet of which nothing is known: somebody works on one in ten.
const usualRelapses = 0.1

// Normal is how many hosts of a fleet went down a third time within a day while
// no patch was on trial there, day by day. It is part of the durable state, and
// bounded. The zero value is a fleet of which nothing is known.
type Normal struct {
	Days []NormalDay `json:"days,omitempty"` // oldest first
}

// NormalDay is one day on which that happened.
type NormalDay struct {
	Day   int64 `json:"day"` // since 1970
	Hosts int   `json:"hosts"`
}

// normalDays is how long a fleet's habits are remembered.
const normalDays = 90

// Note counts one such host.
func (n *Normal) Note(at time.Time) {
	day := at.Unix() / (24 * 60 * 60)
	n.Days = slices.DeleteFunc(n.Days, func(d NormalDay) bool { return d.Day <= day-normalDays })
	if i := slices.IndexFunc(n.Days, func(d NormalDay) bool { return d.Day == day }); i >= 0 {
		n.Days[i].Hosts++
		return
	}
	n.Days = append(n.Days, NormalDay{day, 1})
}

// Rate is that of the worst day, per host of a fleet of so many.
func (n *Normal) Rate(fleet int) float64 {
	worst := 0
	for _, d := range n.Days {
		worst = max(worst, d.Hosts)
	}
	return float64(worst) / float64(max(1, fleet))
}
