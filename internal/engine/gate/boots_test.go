package gate

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/fleet"
)

// One that goes down again and again counts once, however many hosts have done so before.
func TestBootsCountEachHostOnce(t *testing.T) {
	f := newBooting(1000, 300)
	for i := range 300 {
		f.boot(i, ArmFresh)
	}
	before, early := f.log(1000), len(f.Early)
	for range 20 {
		f.boot(299, ArmFresh)
	}
	if got := f.log(1000); got != before || len(f.Early) != early {
		t.Errorf("one host moves the evidence from %g to %g, and is %d early boots", before, got, len(f.Early)-early)
	}
}

// booting is a fleet whose hosts go down without a sign. The first few have the patch.
type booting struct {
	Boots
	now     time.Time
	last    []int64 // as the caller of Boots keeps it
	patched int
	hours   float64
	// left are the hosts with the patch and without it that this round has not compared.
	left  [2]int
	round [2]int64
}

func newBooting(hosts, patched int) *booting {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	return &booting{now: now, last: make([]int64, hosts), patched: patched, Boots: Boots{Since: now.Unix()}}
}

func (f *booting) boot(i int, arm Arm) {
	f.now = f.now.Add(time.Hour)
	f.fall(i, arm)
}

func (f *booting) fall(i int, arm Arm) {
	if round := [2]int64{f.Since, int64(f.patched)}; f.round != round {
		f.round, f.left = round, [2]int{}
		for j, last := range f.last {
			if last <= f.Since {
				f.left[min(1, j/f.patched)]++
			}
		}
	}
	b := Boot{Crash: Crash{Host: fleet.HostID(fmt.Sprint("h", i)), At: f.now}, Arm: arm, Known: f.now.Unix(), Last: f.last[i],
		AtRisk: AtRisk{Patched: f.left[0], Control: f.left[1]}, Exposed: f.patched, Fleet: len(f.last)}
	if arm == ArmPatched {
		b.After = time.Hour
	}
	if f.Observe(b) {
		f.last[i] = b.Known
		f.left[min(1, i/f.patched)]--
	}
}

// live lets hosts go down by chance for so many days: frail ones, one in ten, each day,
// others once in a month, and those with the patch by harm more often in a month.
func (f *booting) live(days, harm float64, rng *rand.Rand) Level {
	const usual, frail = 1 / 30.0, 1.0
	top, worst := frail+harm/30, LevelGo
	for left := days; worst != LevelRevert; {
		d := rng.ExpFloat64() / top / float64(len(f.last))
		if left -= d; left < 0 {
			break
		}
		f.now, f.hours = f.now.Add(time.Duration(d*24*float64(time.Hour))), f.hours+24*d*float64(f.patched)
		i, rate, arm := rng.IntN(len(f.last)), usual, ArmControl
		if i%10 == 7 {
			rate = frail
		}
		if i < f.patched {
			rate, arm = rate+harm/30, ArmPatched
		}
		if rng.Float64()*top > rate {
			continue
		}
		f.fall(i, arm)
		if found := boots(policy.Gate{Crashes: policy.Crashes{FalseRevert: 0.01}}, Facts{Boots: &f.Boots, Hours: f.hours}); found != nil && found.Level.severity() > worst.severity() {
			worst = found.Level
		}
	}
	return worst
}

// roll gives the patch to 1 %, 10 % and half of the hosts, each for so many days, and says
// what the boots said at their worst, and how many days it took.
func roll(hosts int, days, harm float64, seed uint64) (worst Level, took float64) {
	rng, f := rand.New(rand.NewPCG(uint64(hosts), seed)), newBooting(hosts, 0)
	start := f.now
	for _, share := range []int{100, 10, 2} {
		f.patched = hosts / share
		if level := f.live(days, harm, rng); level.severity() > worst.severity() {
			worst = level
		}
		if worst == LevelRevert {
			break
		}
	}
	return worst, f.now.Sub(start).Hours() / 24
}

// However large the fleet and however long its waves: what befalls hosts with the patch and
// without it alike takes off no good patch, and a bad one is found in its first waves.
func TestBootsAreComparedFairly(t *testing.T) {
	for _, tt := range []struct {
		hosts int
		days  float64
		runs  int
	}{{300, 14, 100}, {1000, 7, 30}, {3000, 3, 5}, {10000, 3, 1}} {
		reverted, held, missed := 0, 0, 0
		for seed := range tt.runs {
			switch level, _ := roll(tt.hosts, tt.days, 0, uint64(seed)); level {
			case LevelRevert:
				reverted++
			case LevelHold:
				held++
			}
			if level, took := roll(tt.hosts, tt.days, 30, uint64(seed)); level != LevelRevert || took > 2*tt.days {
				missed++
			}
		}
		t.Logf("%d hosts: %d of %d good patches reverted, %d held; %d bad ones missed", tt.hosts, reverted, tt.runs, held, missed)
		if reverted > 0 || held > tt.runs/10 || missed > tt.runs/20 {
			t.Errorf("%d hosts: %d of %d good patches reverted, %d held; %d bad ones missed", tt.hosts, reverted, tt.runs, held, missed)
		}
	}
}

// Two newcomers that lose their power take a live patch off a few others, not off a
// fleet that lives on with it.
func TestNewcomersTakeNoFixOff(t *testing.T) {
	for exposed, want := range map[int]Level{12: LevelRevert, 32: LevelHold} {
		var b Boots
		at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		for i := range 2 {
			at = at.Add(time.Hour)
			b.Observe(Boot{Crash: Crash{Host: fleet.HostID(fmt.Sprint("new", i)), At: at}, Arm: ArmFresh, After: time.Minute, Exposed: exposed})
		}
		g := policy.Gate{Crashes: policy.Crashes{FalseRevert: 0.01}}
		if f := earlyBoots(g, Facts{Boots: &b, Name: func(id fleet.HostID) string { return string(id) }}); f == nil || f.Level != want {
			t.Errorf("%d hosts have it: %+v, want %s", exposed, f, want)
		}
	}
}
